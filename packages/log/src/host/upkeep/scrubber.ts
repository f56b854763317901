import { type Clock, Knob } from "@quorate/base";
import type { GroupReplica } from "../../replica/group-replica.ts";

/** Each snapshot is read once in this time: a week. */
export const SCRUB_PERIOD_MS: Knob = new Knob("rows.scrubMs", 7 * 24 * 3_600_000);
/** A node that is restarted every day checks a snapshot all the same, and rounds of many groups do not drift. */
const PAUSE_MS_MAX = 6 * 3_600_000;

/** Finds damage in blocks that nobody reads, while the peers still have intact copies (rule 58). */
export class Scrubber {
  readonly #clock: Clock;
  readonly #replicas: ReadonlyMap<number, GroupReplica>;
  #turn: number;
  #lastMs: number;
  #isReading = false;

  /** @param seed - decides which group is first. */
  constructor(clock: Clock, replicas: ReadonlyMap<number, GroupReplica>, seed: number) {
    this.#clock = clock;
    this.#replicas = replicas;
    this.#turn = seed;
    this.#lastMs = clock.nowMs();
  }

  /** Call at each tick. */
  tick(): void {
    const replica = this.#isReading ? undefined : this.#takeNext();
    if (replica?.isServing !== true) return;
    this.#isReading = true;
    replica.store.scrub(() => (this.#isReading = false));
  }

  #takeNext(): GroupReplica | undefined {
    const { size } = this.#replicas;
    const nowMs = this.#clock.nowMs();
    if (size === 0 || nowMs - this.#lastMs < Math.min(PAUSE_MS_MAX, SCRUB_PERIOD_MS.value / size)) return undefined;
    this.#lastMs = nowMs;
    return [...this.#replicas.values()][this.#turn++ % size];
  }
}
