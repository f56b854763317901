import type { Clock } from "@quorate/base";

/** Interval between two reports about the same group, in milliseconds. */
const REPORT_MS = 1_000;

/** Maximum number of groups for which the time of the last report is stored. */
const GROUPS_MAX = 65_536;

/** Reports messages for groups that are not open on this node. */
export class UnknownGroups {
  readonly #clock: Clock;
  readonly #report: (group: number, from: number) => void;
  readonly #reportedMs = new Map<number, number>();

  constructor(clock: Clock, report: (group: number, from: number) => void) {
    this.#clock = clock;
    this.#report = report;
  }

  /** Reports that `from` sent a message for `group`, at most once per second and group. */
  heard(group: number, from: number): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - (this.#reportedMs.get(group) ?? -Infinity) < REPORT_MS) return;
    if (this.#reportedMs.size >= GROUPS_MAX) this.#reportedMs.clear();
    this.#reportedMs.set(group, nowMs);
    this.#report(group, from);
  }
}
