/**
 * Records the faults of one run, and ends each in time. Scheduled, aimed and scripted faults differ only in who chooses
 * the target and the moment, so they share this ledger and the effects in `effects.ts`.
 *
 * Invariants:
 * - Every fault that strikes has one record. Reports are made from the records, and no code reads a fact back from a text.
 * - The effect of a fault is undone once.
 * - When the invariants of a run begin, only faults that the user's code has caused can be active.
 */
import { must } from "@quorate/paxos";
import type { VirtualTime } from "../world/virtual-time.ts";
import type { Undo } from "./strike.ts";

/** Who has chosen a fault: the schedule, the aim at a step of the user's code, or that code itself. */
export type Cause = "scheduled" | "aimed" | "scripted";

export interface FaultRecord {
  readonly cause: Cause;
  /** Such as `kill`. */
  readonly kind: string;
  /** The client or process that it has hit; empty for a fault of the cluster. */
  readonly target: string;
  readonly atMs: number;
  /** What happens. In a report, it follows the target. */
  readonly text: string;
  /** The place in the user's code at which it has struck. */
  readonly line?: string;
  /** Its index in the schedule, if it has one. */
  readonly index?: number;
}

export class Ledger {
  /** Learns of each record at once. */
  onRecord: (record: FaultRecord) => void = () => undefined;
  readonly #time: VirtualTime;
  readonly #records: FaultRecord[] = [];
  /** By the function that ends each. */
  readonly #active = new Map<Undo, Cause>();

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  get records(): readonly FaultRecord[] {
    return this.#records;
  }

  get hasActiveFaults(): boolean {
    return this.#active.size > 0;
  }

  record(fault: Omit<FaultRecord, "atMs">): void {
    const record = { ...fault, atMs: this.#time.nowMs };
    this.#records.push(record);
    this.onRecord(record);
  }

  /**
   * Counts a fault as active for `ms`, and then calls `undo`. Returns the function that ends the fault early.
   *
   * @param ms - `Infinity` for a fault that only `endAll` or that function ends.
   */
  keepActive(ms: number, undo?: Undo, cause: Cause = "aimed"): Undo {
    const end = (): void => {
      if (this.#active.delete(end)) undo?.();
    };
    this.#active.set(end, cause);
    if (ms < Infinity) this.#time.after(ms, end);
    return end;
  }

  /** Ends the active faults of one cause, the oldest first. */
  endAll(cause: Cause): void {
    for (const [end, each] of [...this.#active]) if (each === cause) end();
  }

  assertCalm(): void {
    must(
      this.#active.values().every((cause) => cause === "scripted"),
      "only scripted faults are active when the invariants begin",
    );
  }
}
