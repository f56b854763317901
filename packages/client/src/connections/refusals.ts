import type { Clock, Code } from "@quorate/base";
import type { ErrorFrame } from "./dial.ts";
import { parseCode } from "../retry/final-codes.ts";
import { choosePauseMs } from "../keyed-random.ts";
import { type ClientLimits, REPORT_DELAY_MS } from "../limits.ts";
import type { Link } from "./link.ts";

/**
 * While a group has no leader, a pause is at most this part of the time since the first refusal. So
 * the client finds the new leader soon after the election, but asks rarely during a long outage.
 */
const NO_LEADER_PAUSE_SHARE = 0.2;

/** Why a replica refused a request, and on which connection. */
interface Reason {
  readonly why: string;
  readonly openedMs: number;
}

/**
 * Counts the refused requests to one group. After a refused call, the client sends no calls to this
 * group for a while. This pause grows with the number of refusals since the last reply.
 */
export class Refusals {
  readonly #clock: Clock;
  readonly #seed: number;
  readonly #limits: ClientLimits;
  readonly #reasons = new WeakMap<Link, Reason>();
  /**
   * Number of refused calls since the last reply. Calls that were sent together are refused
   * together, and count once.
   */
  count = 0;
  /** Time of the first refusal since the last reply. */
  #firstMs = 0;
  #lastMs = 0;
  /** Code of the last refused call; null if a reply has arrived since. */
  lastCode: Code | null = null;
  /** No calls are sent before this time. */
  pausedToMs = 0;

  constructor(clock: Clock, seed: number, limits: ClientLimits) {
    this.#clock = clock;
    this.#seed = seed;
    this.#limits = limits;
  }

  get isPaused(): boolean {
    return this.#clock.nowMs() < this.pausedToMs;
  }

  /**
   * Whether the client has already reacted to a replica that cannot serve it, and now pauses. False
   * in a pause after `OVERLOADED`, because the client stays at that replica. A full replica without a
   * leader may start such a pause at every attempt, so its other refusals must still count.
   */
  get isPausedAfterFailure(): boolean {
    return this.isPaused && this.lastCode !== "OVERLOADED";
  }

  /** The milliseconds since the first refusal after the last reply; 0 if there was none. */
  get lastedMs(): number {
    return this.count === 0 ? 0 : this.#clock.nowMs() - this.#firstMs;
  }

  /**
   * Whether the refusals stem from an election that has ended. A busy leader may hold a retry for long, so no reply
   * has ended them.
   */
  areOfPastElection(links: readonly Link[], group: number): boolean {
    if (this.lastCode !== "NO_LEADER" || this.#clock.nowMs() - this.#lastMs < REPORT_DELAY_MS) return false;
    return links.some((link) => link.isUsable && link.leaders?.get(group) === link.node);
  }

  /** Counts a refused call. */
  add({ code }: ErrorFrame): void {
    this.#lastMs = this.#clock.nowMs();
    if (this.count === 0) this.#firstMs = this.#lastMs;
    this.count += 1;
    this.lastCode = parseCode(code);
  }

  /** Starts the pause after a refused call. */
  pause(): void {
    const { retryMsMin, retryMsMax } = this.#limits;
    const limitMs = this.lastCode === "NO_LEADER" ? this.lastedMs * NO_LEADER_PAUSE_SHARE : Infinity;
    const pauseMsMax = Math.min(retryMsMax, Math.max(retryMsMin, limitMs));
    this.pausedToMs = this.#clock.nowMs() + choosePauseMs(retryMsMin, pauseMsMax, this.count - 1, this.#seed, 1);
  }

  /** Handles the refusal of a replica that may serve again soon. The client stays there, but pauses. */
  pauseAt(link: Link, refusal: ErrorFrame): void {
    this.setReason(link, describeRefusal(refusal));
    if (this.isPaused) return;
    this.add(refusal);
    this.pause();
  }

  /** Notes that a session command waits for disk space, so that a call that times out meanwhile says so. */
  noteFullDisk(link: Link, refusal: ErrorFrame): void {
    this.setReason(link, describeRefusal(refusal));
    this.lastCode = "DISK_FULL";
  }

  /** Forgets all refused calls, because the replica at `link` has answered one. */
  end(link: Link): void {
    this.count = 0;
    this.lastCode = null;
    this.#reasons.delete(link);
  }

  setReason(link: Link, why: string): void {
    this.#reasons.set(link, { why, openedMs: link.openedMs });
  }

  /**
   * Returns why the replica at `link` has refused a request on its present connection; empty if
   * not.
   */
  reasonOf(link: Link): string {
    const reason = this.#reasons.get(link);
    return reason?.openedMs === link.openedMs ? reason.why : "";
  }
}

/** Describes the refusal of a call for error messages. */
export function describeRefusal({ code, leader, message }: ErrorFrame): string {
  if (code !== "NO_LEADER") return message;
  return leader === 0 ? "knows no leader" : `says that node ${leader} leads`;
}
