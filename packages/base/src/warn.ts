/** What Node and browsers offer. Some bundlers define a `process` in browsers that cannot emit warnings. */
interface Platform {
  readonly process?: { emitWarning?(error: Error): void };
  readonly console: { warn(error: Error): void };
}

/** A program that makes up names must not fill the memory, or its log. */
const WARNINGS_MAX = 1_000;
const warnedTopics = new Set<string>();

/**
 * Reports an error that no caller waits for, with `process.emitWarning`, or with `console.warn` in
 * a browser.
 */
export function warn(error: Error): void {
  const platform = globalThis as unknown as Platform;
  if (platform.process?.emitWarning === undefined) platform.console.warn(error);
  else platform.process.emitWarning(error);
}

/** Returns true the first time that this process asks about `topic`. */
export function isFirstWarning(topic: string): boolean {
  if (warnedTopics.size >= WARNINGS_MAX || warnedTopics.has(topic)) return false;
  warnedTopics.add(topic);
  return true;
}
