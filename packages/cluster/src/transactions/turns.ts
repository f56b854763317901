import { type Clock, QuorateError, reasonOf } from "@quorate/base";
import { pause } from "@quorate/client";
import type { Done, Replica } from "@quorate/log";
import {
  type Claimant,
  isOlder,
  isWeak,
  type MachineAccess,
  RANGES_MACHINE,
  rangesQueries,
  rangesResults,
  SpanIndex,
  type TurnRequest,
  turnRequests,
} from "@quorate/keyed";
import { KEY_RESERVED, type Reply } from "@quorate/machine";
import type { Bugs } from "../runtime/bugs.ts";
import type { AttemptCalls } from "./attempt-calls.ts";

const DUTY = "queue of transactions";
/** A request waits this long for those before it. The client then asks again, which shows that it is alive. */
const POLL_MS = 400;
/** A waiter loses its place if it does not ask again within this time. */
const PLACE_MS = 1_000;
/** A weak claim counts as at most this old, and as at most `WEAK_AHEAD_MS` in the future. */
const WEAK_AGE_MS = 4_000;
const WEAK_AHEAD_MS = 1_000;

interface Waiter extends Claimant {
  readonly accesses: readonly MachineAccess[];
  /** Resolves when the waiter has left the queue. */
  readonly left: Promise<boolean>;
  readonly wake: () => void;
  readonly cancelExpiry: () => void;
}

/**
 * Queues the transactions that compete for keys of one group, at its leader (rule 38). Only the first of a queue has
 * a claim in the log, so waiting writes nothing. Safety does not depend on this, and a new leader begins with no queue.
 */
export class Turns {
  readonly #clock: Clock;
  readonly #bugs: Bugs;
  readonly #calls: AttemptCalls;
  readonly #replica: Replica;
  readonly #queue = new SpanIndex<Waiter>();
  /** The requests that wait, or whose claim is being renewed. */
  readonly #active = new Set<TurnRequest>();

  constructor({ clock, bugs }: { clock: Clock; bugs: Bugs }, calls: AttemptCalls, replica: Replica) {
    this.#clock = clock;
    this.#bugs = bugs;
    this.#calls = calls;
    this.#replica = replica;
  }

  /** Answers an encoded `TurnRequest`. */
  answer(bytes: Uint8Array, done: Done<Reply>): void {
    this.#bugs.guard(
      DUTY,
      async () => {
        const request = this.#admit(bytes);
        this.#active.add(request);
        const isGranted = await this.#wait(request).finally(() => this.#active.delete(request));
        done(null, {
          bytes: rangesResults.encode({ kind: isGranted ? "done" : "declined" }),
          revision: 0,
          logTimeMs: 0,
        });
        if (isGranted && request.holdMs > 0) this.#bugs.guard(DUTY, () => this.#hold(request));
      },
      (error) => done(error, undefined as never),
    );
  }

  /** Must be called when a client gives up its claim. */
  cancel(id: string): void {
    for (const request of this.#active) if (request.claimant.id === id) this.#active.delete(request);
    this.#leave(id);
  }

  #admit(bytes: Uint8Array): TurnRequest {
    const { openBallot, leader, group } = this.#replica.state();
    if (openBallot === 0)
      throw new QuorateError("NO_LEADER", `this node does not lead group ${group}`, {
        outcome: "not-applied",
        detail: { group, leader },
      });
    try {
      return limitWeakClaim(turnRequests.decode(bytes), this.#clock);
    } catch (cause) {
      throw new QuorateError("BAD_COMMAND", `this is not a request for a turn: ${reasonOf(cause)}`, {
        outcome: "not-applied",
      });
    }
  }

  /** Returns whether it is the claimant's turn. */
  async #wait(request: TurnRequest): Promise<boolean> {
    const { claimant, accesses, onlyWaits } = request;
    // An intent may last as long as an outage. Who waits for it must not hold up the users of its other keys.
    if (!(await this.#awaitFree(null, accesses, 0)) || !this.#active.has(request)) return false;
    if (onlyWaits) {
      // Without a claim, the keys may never be free.
      await this.#limit(this.#awaitFree(claimant, accesses, 0), POLL_MS);
      return true;
    }
    this.#enter(claimant, accesses);
    const endMs = this.#clock.nowMs() + POLL_MS;
    for (let ahead = this.#findAhead(request); ahead !== null; ahead = this.#findAhead(request))
      if (!(await this.#limit(ahead.left, endMs - this.#clock.nowMs())) || !this.#active.has(request)) return false;
    const leftMs = endMs - this.#clock.nowMs();
    // If the log takes no claim, the attempt will find out why.
    const revision = await this.#claim(request, accesses);
    if (!(await this.#limit(this.#awaitFree(claimant, accesses, revision ?? 0), leftMs))) return false;
    this.#leave(claimant.id);
    return true;
  }

  async #hold(request: TurnRequest): Promise<void> {
    const endMs = this.#clock.nowMs() + request.holdMs;
    this.#active.add(request);
    do await pause(this.#clock, POLL_MS);
    while (this.#active.has(request) && (await this.#claim(request, [])) !== null && this.#clock.nowMs() < endMs);
    this.#active.delete(request);
  }

  /** Returns the revision of the claim; null if the log has not taken it. */
  async #claim(request: TurnRequest, spans: readonly MachineAccess[]): Promise<number | null> {
    const [{ group }, { claimant }] = [this.#replica, request];
    const revision = await this.#calls.tryClaim(group, { kind: "claim", claimant, spans });
    // The client's `unclaim` may have overtaken it.
    if (!this.#active.has(request)) await this.#calls.tryClaim(group, { kind: "unclaim", id: claimant.id });
    return revision;
  }

  /** Returns the youngest of the older waiters whose keys conflict, so that each departure wakes one successor. */
  #findAhead({ claimant, accesses }: TurnRequest): Waiter | null {
    let ahead: Waiter | null = null;
    for (const { machine, span, writes } of accesses)
      for (const { holder } of this.#queue.conflicts(machine, span, writes))
        if (holder.id !== claimant.id && isOlder(holder, claimant) && (ahead === null || isOlder(ahead, holder)))
          ahead = holder;
    return ahead;
  }

  #enter({ id, sinceMs }: Claimant, accesses: readonly MachineAccess[]): void {
    const known = this.#queue.get(id);
    known?.cancelExpiry();
    let wake = known?.wake;
    const left = known?.left ?? new Promise<boolean>((resolve) => (wake = () => resolve(true)));
    const cancelExpiry = this.#clock.after(PLACE_MS, () => this.#leave(id), true);
    this.#queue.set(id, { id, sinceMs, accesses, left, wake: wake!, cancelExpiry });
  }

  #leave(id: string): void {
    const waiter = this.#queue.get(id);
    this.#queue.delete(id);
    waiter?.cancelExpiry();
    waiter?.wake();
  }

  /** Returns false if the replica has ended the wait. See the query `free`. */
  #awaitFree(claimant: Claimant | null, accesses: readonly MachineAccess[], minRevision: number): Promise<boolean> {
    const query = rangesQueries.encode({ kind: "free", claimant, accesses });
    return new Promise((resolve, reject) =>
      this.#replica.read("session", minRevision, RANGES_MACHINE, query, (error) =>
        error === null || error === KEY_RESERVED ? resolve(error === null) : reject(error),
      ),
    );
  }

  #limit(waiting: Promise<boolean>, ms: number): Promise<boolean> {
    return new Promise((resolve, reject) => {
      waiting.finally(this.#clock.after(Math.max(1, ms), () => resolve(false))).then(resolve, reject);
    });
  }
}

/**
 * Limits the age of a weak claim. A writer's age is fixed, so it outranks the claim after some seconds, however often
 * that is renewed. Thus a token that may only read can delay writers, but not stop them.
 */
export function limitWeakClaim<R extends { readonly claimant: Claimant | null }>(request: R, clock: Clock): R {
  const { claimant } = request;
  if (claimant === null || !isWeak(claimant)) return request;
  const nowMs = clock.wallMs();
  const sinceMs = Math.max(0, nowMs - WEAK_AGE_MS, Math.min(claimant.sinceMs, nowMs + WEAK_AHEAD_MS));
  return { ...request, claimant: { id: claimant.id, sinceMs } };
}
