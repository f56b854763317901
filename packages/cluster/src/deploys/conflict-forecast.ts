/**
 * Predicts whether the log will turn a command away without using the run records of its calls (deploy rule 31).
 *
 * It reads the applied intents and claims, and corrects them by the `resolve` and `claim` commands in flight. A wrong
 * prediction costs only a needless run of a method, or a further entry in the log.
 */
import { APP_MACHINE } from "@quorate/app";
import { type Claimant, type MachineAccess, SpanIndex } from "@quorate/keyed";
import { roomOfRoutingKey, routingKeyOfRoom, spanOfKey } from "@quorate/ranges";
import type { Calls, LockChange } from "./find-calls.ts";
import type { Guess } from "./guesses.ts";
import type { Leadership } from "./leadership.ts";

/** No session has this id. */
const WITHOUT_CLAIM = 0;

export class ConflictForecast {
  /** By the id of the attempt: whether it commits. */
  readonly #resolves = new Map<string, boolean>();
  readonly #claims = new SpanIndex<Claimant & { readonly accesses: readonly MachineAccess[] }>();

  /** Returns the function to call when the log has answered the command. */
  noteSubmitted(change: LockChange): () => void {
    if (change.kind === "resolve") {
      this.#resolves.set(change.id, change.committedAt > 0);
      return () => void this.#resolves.delete(change.id);
    }
    const { claimant, spans } = change;
    this.#claims.set(claimant.id, { ...claimant, accesses: spans.map((each) => ({ ...each, writes: false })) });
    return () => this.#claims.delete(claimant.id);
  }

  /** Must be called when a command begins to run. The claim of a session admits only one call, which deletes it. */
  noteRun({ transaction }: Calls, session: number, { ranges }: Leadership, [guess]: readonly Guess[]): void {
    if (transaction === undefined && ranges !== null && ranges.claims.size > 0)
      (guess!.spentClaims ??= new Set()).add(session);
  }

  /** @param guesses - one for each call. */
  isBlocked(
    { calls, transaction }: Calls,
    session: number,
    { ranges }: Leadership,
    guesses: readonly Guess[],
  ): boolean {
    if (ranges === null || ranges.intents.size + ranges.claims.size + this.#claims.size === 0) return false;
    const accesses = calls.map(({ key }) => ({
      machine: APP_MACHINE,
      span: spanOfKey(routingKeyOfRoom(key)),
      writes: true,
    }));
    // Whether the runner has the states that the commits in flight will produce.
    const hasGuesses = guesses.every((guess) => guess.runner !== null);
    const ending: string[] = [];
    const coming: Claimant[] = [];
    for (const { span } of accesses) {
      for (const { holder, writes } of ranges.intents.conflicts(APP_MACHINE, span, true)) {
        const commits = this.#resolves.get(holder.attempt.id);
        if (commits === undefined || (commits && writes && !hasGuesses)) return true;
        if (commits) ending.push(holder.claim);
      }
      for (const { holder } of this.#claims.conflicts(APP_MACHINE, span, true)) coming.push(holder);
    }
    const call = { session: guesses[0]!.spentClaims?.has(session) === true ? WITHOUT_CLAIM : session };
    return ranges.claims.wouldRefuse(transaction ?? call, accesses, { ending, coming });
  }
}

/** Whether a transaction has read a room that has changed since. */
export function hasOutdatedRead({ transaction }: Calls, { rooms }: Leadership): boolean {
  return transaction?.reads.some(({ key, revision }) => rooms.revisionInMemory(key) > revision) === true;
}

/** Whether the log has a result for the idempotency key of a call. */
export function isRepetition({ resultKeys }: Calls, { rooms }: Leadership): boolean {
  return resultKeys?.some((key) => rooms.revisionInMemory(key) > 0) === true;
}

/** Returns the rooms whose reserved changes `change` discards. */
export function findAbortedRooms(change: LockChange, { ranges }: Leadership): readonly string[] {
  if (change.kind !== "resolve" || change.committedAt > 0) return [];
  const intent = ranges?.intents.get(change.id);
  if (intent === undefined || intent.slice !== null) return [];
  const written = intent.accesses.filter(({ machine, writes }) => machine === APP_MACHINE && writes);
  return written.map(({ span }) => roomOfRoutingKey(span.from));
}

/** Returns the rooms that `change` claims. */
export function findClaimedRooms(change: LockChange): readonly string[] {
  if (change.kind !== "claim") return [];
  return change.spans.filter(({ machine }) => machine === APP_MACHINE).map(({ span }) => roomOfRoutingKey(span.from));
}
