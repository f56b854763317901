import type { Clock } from "@quorate/base";
import type { KeptSlice, RangesCommand, Releasable } from "@quorate/keyed";
import { MAIN_GROUP } from "@quorate/ranges";
import type { StandbyCheck } from "../standby/standby-check.ts";
import type { AttemptCalls } from "./attempt-calls.ts";

const ROUND_MS = 1_000;
/** A round writes to each group, so a coordinator with many partners has fewer. */
const ROUND_MS_PER_GROUP = 100;

/** Deletes receipts and kept slices once the standby has what they stand for (standby rules 13 and 14). */
export class Releases {
  readonly #clock: Clock;
  readonly #calls: AttemptCalls;
  readonly #check: StandbyCheck;
  /** By group: when its next round may begin; Infinity while one runs. */
  readonly #nextMs = new Map<number, number>();

  constructor(clock: Clock, calls: AttemptCalls, check: StandbyCheck) {
    this.#clock = clock;
    this.#calls = calls;
    this.#check = check;
  }

  /** The leader of `group` must call this regularly while there is something to release. */
  async tryRound(group: number, releasable: Releasable | null, slices: readonly KeptSlice[]): Promise<void> {
    if (this.#clock.nowMs() < (this.#nextMs.get(group) ?? -Infinity)) return;
    this.#nextMs.set(group, Infinity);
    try {
      await Promise.all([
        releasable !== null && this.#releaseReceipts(group, releasable),
        ...slices.map(({ id, target }) => this.releaseSlice(id, group, target)),
      ]);
    } finally {
      this.#nextMs.set(group, this.#clock.nowMs() + ROUND_MS + ROUND_MS_PER_GROUP * (releasable?.groups.length ?? 0));
    }
  }

  /** The source must have resolved the move. */
  async releaseSlice(id: string, source: number, target: number): Promise<void> {
    if (await this.#check.isStored([source, target])) await this.#send(source, { kind: "release-slice", id });
  }

  async #releaseReceipts(coordinator: number, { upTo, groups }: Releasable): Promise<void> {
    // A repair ignores a group that the catalog has lost.
    if (!(await this.#check.isStored([MAIN_GROUP, coordinator, ...groups]))) return;
    const release = { kind: "release", coordinator, upTo } as const;
    const released = await Promise.all(groups.map((group) => this.#send(group, release)));
    // The coordinator then forgets its partners, so it comes last.
    if (released.every(Boolean)) await this.#send(coordinator, release);
  }

  async #send(group: number, command: RangesCommand): Promise<boolean> {
    return (await this.#calls.tryCall(group, command))?.kind === "done";
  }
}
