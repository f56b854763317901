import type { Output } from "@quorate/paxos";
import { Histogram } from "./histogram.ts";

/**
 * Number of slots whose times are kept. This is enough, because a leader never has that many
 * undecided slots.
 */
const SLOTS_TRACKED = 4_096;

/**
 * Measures the stages of writes on the leader, once per batch: the wait until a batch is proposed,
 * the time until a quorum has it on disk, and the time until it is applied here.
 */
export class WriteStages {
  readonly queue: Histogram = new Histogram();
  readonly replicate: Histogram = new Histogram();
  readonly apply: Histogram = new Histogram();
  /** Arrival time of the oldest command that is in no batch yet; 0 if there is none. */
  #waitingSinceMs = 0;
  /**
   * `#slots[i]` is the slot to which the time `#timesMs[i]` belongs; 0 if that time has no meaning.
   * The index of a slot is `slot % SLOTS_TRACKED`.
   */
  readonly #slots = new Float64Array(SLOTS_TRACKED);
  /**
   * For each slot in `#slots`, the time when its entry was proposed. Once the entry is chosen, this
   * is the time when it was chosen.
   */
  readonly #timesMs = new Float64Array(SLOTS_TRACKED);

  submitted(nowMs: number): void {
    if (this.#waitingSinceMs === 0) this.#waitingSinceMs = nowMs;
  }

  recordOutput({ openBallot, records, chosen }: Output): void {
    if (openBallot === 0) {
      this.#waitingSinceMs = 0;
      return;
    }
    if (records.length === 0 && chosen.length === 0) return;
    const nowMs = performance.now();
    for (const record of records) {
      if (record.kind !== "accepted" || record.entry.origin !== openBallot || record.entry.kind !== "batch") continue;
      const { slot } = record.entry;
      this.#slots[slot % SLOTS_TRACKED] = slot;
      this.#timesMs[slot % SLOTS_TRACKED] = nowMs;
      if (this.#waitingSinceMs === 0) continue;
      this.queue.add(nowMs - this.#waitingSinceMs);
      this.#waitingSinceMs = 0;
    }
    for (const { slot } of chosen) {
      if (this.#slots[slot % SLOTS_TRACKED] !== slot) continue;
      this.replicate.add(nowMs - this.#timesMs[slot % SLOTS_TRACKED]!);
      this.#timesMs[slot % SLOTS_TRACKED] = nowMs;
    }
  }

  applied(slot: number): void {
    if (this.#slots[slot % SLOTS_TRACKED] !== slot) return;
    this.#slots[slot % SLOTS_TRACKED] = 0;
    this.apply.add(performance.now() - this.#timesMs[slot % SLOTS_TRACKED]!);
  }
}
