import type { Composite } from "@quorate/machine";
import type { Mark, Results } from "../context/results.ts";
import { checksumState } from "./state-checksum.ts";

const NO_MACHINES: readonly string[] = [];

/** Compares one replay of a log with the results that its entries have had before. */
export class ReplayComparison {
  readonly expected: Results;
  /** The replay has passed all of `expected` after this slot. */
  readonly slotTo: number;
  /** The machines whose tally or state has differed so far. */
  readonly machines: Set<string> = new Set();
  hasOtherDigest = false;
  readonly #slots: ReadonlySet<number>;

  constructor(expected: Results) {
    this.expected = expected;
    this.#slots = new Set([expected.slot, ...expected.marks.map(([, , slot]) => slot)]);
    this.slotTo = Math.max(...this.#slots);
  }

  /** Must be called after each entry. Returns the machines that differ at this slot. */
  entryApplied(slot: number, composite: Composite): readonly string[] {
    if (!this.#slots.has(slot)) return NO_MACHINES;
    this.hasOtherDigest ||= slot === this.expected.slot && composite.digest !== this.expected.digest;
    const differing = new Set<string>();
    for (const mark of this.expected.marks) if (mark[2] === slot && differs(mark, composite)) differing.add(mark[1]);
    for (const machine of differing) this.machines.add(machine);
    return [...differing];
  }
}

function differs([kind, machine, , expected]: Mark, composite: Composite): boolean {
  if (kind === "tally")
    return (composite.stops?.listTallies().find(([name]) => name === machine)?.[1] ?? 0) !== expected;
  // As in an audit, a machine that cannot encode its state is not compared.
  return (checksumState(composite, machine, Infinity).checksum ?? expected) !== expected;
}
