import type { Shape } from "./shape.ts";

/** A machine into which an operator can import encoded states. */
export interface ImportTarget<S extends Shape = Shape> {
  /** See `Composite.countImportedValues`. */
  countImportedValues(command: S["command"], session: number): number;
}

/** Rules out most encoded commands by their first bytes: those that are no pair, and pairs that begin with a key. */
export function mayHaveEmptyKey(command: Uint8Array): boolean {
  const head = command[0] ?? 0;
  const next = command[1] ?? 0;
  if (head !== 0x82) return head >= 0x98 && head >> 5 !== 5;
  return next === 0x78 ? command[2] === 0 : next <= 0x60 || next > 0x78;
}
