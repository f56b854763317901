import { type Clock, type Code, QuorateError } from "@quorate/base";
import { limitWait, type RangeRouter } from "@quorate/client";
import {
  type Claimant,
  COMMIT_ADDRESS,
  commitRequests,
  HOLD_MS_MAX,
  type MachineAccess,
  PARTS_MAX,
  rangesResults,
  turnRequests,
  WEAK_MARK,
} from "@quorate/keyed";
import type { CallOptions } from "@quorate/machine";
import { intersect } from "@quorate/ranges";
import { throwNotApplied } from "./errors.ts";
import type { Lobby } from "./lobby.ts";

/** A claim lasts a second. */
const RENEW_MS = 250;
const CALL_TIMEOUT_MS = 1_000;
/** A function keeps its claim for at most this long. */
const RUN_MS_MAX = 60_000;

/**
 * A transaction tries these in order, as far as the nodes refuse them. `weak` is for a token that may not write what
 * the transaction reads.
 */
const MODES = ["queued", "weak", "none"] as const;
type Mode = (typeof MODES)[number];
const REFUSALS: ReadonlySet<Code> = new Set<Code>(["DENIED", "UNKNOWN_MACHINE", "TOO_LARGE"]);

/** The place of one transaction among those that compete for its keys (rule 38). */
export class Claim {
  /** The groups that may have the claim. */
  readonly groups: Set<number> = new Set();
  readonly #router: RangeRouter;
  readonly #clock: Clock;
  readonly #lobby: Lobby;
  readonly #remaining: () => CallOptions;
  readonly #id: string;
  #sinceMs: number;
  #mode: Mode = "queued";
  #isNeeded = false;
  #longestRunMs = 0;
  /** The longest time for which a run has blocked the event loop, and so the renewals. */
  #longestStallMs = 0;

  constructor(router: RangeRouter, clock: Clock, lobby: Lobby, remaining: () => CallOptions, id: string) {
    this.#router = router;
    this.#clock = clock;
    this.#lobby = lobby;
    this.#remaining = remaining;
    this.#id = id;
    this.#sinceMs = Math.max(0, clock.wallMs());
  }

  /** Null before the first turn, and if the token may not claim. */
  get claimant(): Claimant | null {
    if (!this.#isNeeded || this.#mode === "none") return null;
    return { id: this.#mode === "weak" ? WEAK_MARK + this.#id : this.#id, sinceMs: this.#sinceMs };
  }

  get mode(): Mode {
    return this.#mode;
  }

  /** Whether `takeTurn` waits for the holders of the keys. */
  get isQueued(): boolean {
    return this.#mode !== "none";
  }

  /** Claims the keys of the next try, and waits until no intent and no older request holds them. */
  async takeTurn(accesses: readonly MachineAccess[], onlyWaits: boolean): Promise<void> {
    this.#isNeeded = true;
    if (onlyWaits) {
      await this.#ask(accesses, true);
      return;
    }
    const { admitted, leave } = this.#lobby.enter({ id: this.#id, sinceMs: this.#sinceMs }, accesses);
    try {
      const { timeoutMs = 0, signal } = this.#remaining();
      await limitWait(
        this.#clock,
        timeoutMs,
        signal,
        admitted,
        (code, why) =>
          new QuorateError(code, `The transaction gave up waiting for its turn: ${why}.`, { outcome: "not-applied" }),
      );
      // A weak claim holds only while it is young.
      if (this.#mode === "weak") this.#sinceMs = Math.max(0, this.#clock.wallMs());
      // While one group kept it waiting, its claims in the others may have expired.
      if ((await this.#ask(accesses, false)) > RENEW_MS) await this.#ask(accesses, false);
    } finally {
      leave();
    }
  }

  /** Like `takeTurn`, for a key that the running function is about to read. */
  async extend(access: MachineAccess): Promise<void> {
    await this.#ask([access], false);
  }

  /** Must be called when the function, which began at `startMs`, gives the event loop back for the first time. */
  noteBlockingRun(startMs: number): void {
    const runMs = this.#clock.nowMs() - startMs;
    this.#longestStallMs = Math.max(this.#longestStallMs, runMs - RENEW_MS);
    this.#longestRunMs = Math.max(this.#longestRunMs, runMs);
  }

  /**
   * Renews the claim while the function runs, but only for twice as long as its longest run so far, so that a
   * function that hangs frees its keys. Returns the function that must be called at the end of the run.
   */
  keepDuringRun(startMs: number): () => void {
    const clock = this.#clock;
    let tickMs = startMs;
    const measure = (): number => {
      const nowMs = clock.nowMs();
      this.#longestStallMs = Math.max(this.#longestStallMs, nowMs - tickMs - RENEW_MS);
      return (tickMs = nowMs) - startMs;
    };
    const tick = (): void => {
      const runMs = measure();
      const { claimant } = this;
      if (claimant !== null && runMs < 2 * this.#longestRunMs + RENEW_MS)
        this.#tell(commitRequests.encode({ kind: "claim", claimant, spans: [] }));
      if (runMs < RUN_MS_MAX) cancel = clock.after(RENEW_MS, tick, true);
    };
    let cancel = clock.after(Math.max(0, startMs + RENEW_MS - clock.nowMs()), tick, true);
    return () => {
      cancel();
      this.#longestRunMs = Math.max(this.#longestRunMs, measure());
    };
  }

  /** Goes on to the next mode if `error` has refused a request of `mode`. Returns false for any other error. */
  fallBack(error: unknown, mode: Mode): boolean {
    if (!(error instanceof QuorateError) || !REFUSALS.has(error.code)) return false;
    if (this.#mode !== mode) return true;
    this.#release();
    this.#mode = MODES[MODES.indexOf(mode) + 1]!;
    if (this.#mode === "weak") this.#sinceMs = Math.max(0, this.#clock.wallMs());
    return true;
  }

  /** Gives up the claim, without waiting. */
  end(): void {
    this.#release();
    this.#mode = "none";
  }

  /** Returns the milliseconds since the first group has given the transaction its turn. */
  async #ask(accesses: readonly MachineAccess[], onlyWaits: boolean): Promise<number> {
    const byGroup = await this.#divide(accesses);
    for (let mode = this.#mode; mode !== "none" && byGroup.size > 0; mode = this.#mode) {
      try {
        const grantedMs = await Promise.all(
          [...byGroup].map(([group, own]) => this.#askGroup(group, own.slice(0, PARTS_MAX), onlyWaits)),
        );
        if (this.#mode === mode) return this.#clock.nowMs() - Math.min(...grantedMs);
      } catch (error) {
        if (!this.fallBack(error, mode)) throwNotApplied(error);
      }
    }
    return 0;
  }

  async #askGroup(group: number, accesses: readonly MachineAccess[], onlyWaits: boolean): Promise<number> {
    const [caller, claimant, mode] = [this.#router.callerOf(group), this.claimant!, this.#mode];
    if (!onlyWaits) this.groups.add(group);
    const holdMs = this.#longestStallMs > RENEW_MS ? Math.min(HOLD_MS_MAX, Math.ceil(2 * this.#longestStallMs)) : 0;
    const request = turnRequests.encode({ claimant, accesses, onlyWaits, holdMs });
    for (let isOver = false; !isOver;) {
      const { bytes } = await caller.read(COMMIT_ADDRESS, request, { ...this.#remaining(), level: "linearizable" });
      isOver = this.#mode !== mode || rangesResults.decode(bytes).kind === "done";
    }
    return this.#clock.nowMs();
  }

  async #divide(accesses: readonly MachineAccess[]): Promise<Map<number, MachineAccess[]>> {
    const byGroup = new Map<number, MachineAccess[]>();
    for (const access of accesses)
      for (const range of await this.#router.owners(access.machine, access.span, this.#remaining())) {
        byGroup.getOrInsert(range.group, []).push({ ...access, span: intersect(range, access.span) });
      }
    return byGroup;
  }

  #release(): void {
    const { claimant } = this;
    if (claimant !== null && this.groups.size > 0)
      this.#tell(commitRequests.encode({ kind: "unclaim", id: claimant.id }));
    this.groups.clear();
  }

  #tell(request: Uint8Array): void {
    for (const group of this.groups) {
      // If this fails, the claim expires.
      this.#router
        .callerOf(group)
        .call(COMMIT_ADDRESS, request, { timeoutMs: CALL_TIMEOUT_MS })
        .catch(() => undefined);
    }
  }
}
