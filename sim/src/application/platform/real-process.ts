/** What a simulation uses of the real process, between its runs. */

export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

export function printToStderr(text: string): void {
  console.error(text);
}
