/** The address at which an operator queries a stopped machine. No name has an `@`, and no version is a word. */
const SUFFIX = "@stopped";

export function stoppedAddress(machine: string): string {
  return machine + SUFFIX;
}

/** Returns the machine of an address from `stoppedAddress`; null for any other address. */
export function machineOfStoppedAddress(address: string): string | null {
  return address.endsWith(SUFFIX) ? address.slice(0, -SUFFIX.length) : null;
}
