import { Knob } from "@quorate/base";
import type { Claimant, MachineSpan } from "./commands.ts";
import { type MachineAccess, SpanIndex } from "./span-index.ts";
import { isWeak } from "./turn-requests.ts";

const CLAIM_MS = new Knob("transactions.claimMs", 1_000);
/** Beyond these limits, requests just compete without a claim. */
const CLAIMS_MAX = new Knob("transactions.claimsMax", 4_096);
const CLAIMED_SPANS_MAX = new Knob("transactions.claimedSpansMax", 2_000);
/** Begins the id of a plain call's claim, which so ranks behind transactions of the same age. */
export const CALL_MARK = "~";

export interface Claim extends Claimant {
  readonly accesses: readonly MachineAccess[];
  readonly untilMs: number;
}

/** Lets the oldest of the requests that compete for a key win (rule 38). Safety never depends on claims. */
export class Claims {
  /** In the order of their expiry, because each change moves a claim to the end. */
  readonly #index = new SpanIndex<Claim>();
  /** The claim that the call of the last `admitCall` had. */
  #ofLastCall: Claim | undefined;

  get size(): number {
    return this.#index.size;
  }

  values(): IterableIterator<Claim> {
    return this.#index.values();
  }

  restore(claim: Claim): void {
    this.#index.set(claim.id, claim);
  }

  /** Adds spans to the claim of `claimant`, and renews it. */
  add({ id, sinceMs }: Claimant, added: readonly MachineAccess[], logTimeMs: number): void {
    const known = this.#index.get(id);
    if (known === undefined && this.size >= CLAIMS_MAX.value) return;
    const all = [...added, ...(known?.accesses ?? [])];
    const distinct = new Map(
      all.map((each) => [JSON.stringify([each.machine, each.span.from, each.span.end, each.writes]), each]),
    );
    const accesses = [...distinct.values()].slice(0, CLAIMED_SPANS_MAX.value);
    this.#index.set(id, { id, sinceMs, accesses, untilMs: logTimeMs + CLAIM_MS.value });
  }

  delete(id: string): void {
    this.#index.delete(id);
  }

  /** The calls are retried in another group, so their claims would block the keys if these soon came back. */
  deleteCallsIn(slice: MachineSpan): void {
    for (const { id } of this.#rivals([{ ...slice, writes: true }])) if (id.startsWith(CALL_MARK)) this.delete(id);
  }

  /** Whether a transaction or a move must give way. */
  outrank(claimant: Claimant | null, accesses: readonly MachineAccess[]): boolean {
    if (this.size === 0) return false;
    return this.#rivals(accesses).some(
      (rival) => claimant === null || (rival.id !== claimant.id && isOlder(rival, claimant)),
    );
  }

  /** Returns the `sinceMs` of the oldest claim on these spans; Infinity if there is none. */
  oldestMs(accesses: readonly MachineAccess[]): number {
    return this.#rivals(accesses).reduce((oldest, { sinceMs }) => Math.min(oldest, sinceMs), Infinity);
  }

  /** Like `oldestMs`, without weak claims and those of plain calls. */
  oldestTransactionMs(accesses: readonly MachineAccess[]): number {
    const claims = this.#rivals(accesses).filter((claim) => !claim.id.startsWith(CALL_MARK) && !isWeak(claim));
    return Math.min(...claims.map(({ sinceMs }) => sinceMs));
  }

  /**
   * Returns whether a plain call may run. If not, it gets a claim behind those that it has met, for the
   * next call of its session to the same key. So a client that only retries gets its turn.
   */
  admitCall(session: number, accesses: readonly MachineAccess[], isReserved: boolean, logTimeMs: number): boolean {
    this.#ofLastCall = this.#index.get(idOfCall(session, accesses));
    return this.admitAgain(session, accesses, isReserved, logTimeMs);
  }

  /** Like `admitCall`, for the call that it has just admitted, with further keys. The call keeps its place. */
  admitAgain(session: number, accesses: readonly MachineAccess[], isReserved: boolean, logTimeMs: number): boolean {
    const [id, own] = [idOfCall(session, accesses), this.#ofLastCall];
    const rivals = this.#rivals(accesses).filter((rival) => !rival.id.startsWith(CALL_MARK));
    if (!isReserved && rivals.every((rival) => own !== undefined && isOlder(own, rival))) {
      this.delete(id);
      return true;
    }
    const sinceMs = own?.sinceMs ?? rivals.reduce((latest, rival) => Math.max(latest, rival.sinceMs), 0);
    this.add({ id, sinceMs }, accesses, logTimeMs);
    return false;
  }

  /** Predicts `outrank` or `admitCall` after some claims have ended and others have come. It changes nothing. */
  wouldRefuse(
    request: { readonly claimant: Claimant | null } | { readonly session: number },
    accesses: readonly MachineAccess[],
    { ending, coming }: { readonly ending: readonly string[]; readonly coming: readonly Claimant[] },
  ): boolean {
    const isCall = "session" in request;
    const own = isCall ? (this.#index.get(idOfCall(request.session, accesses)) ?? null) : request.claimant;
    return [...this.#rivals(accesses), ...coming]
      .filter(({ id }) => id !== own?.id && !ending.includes(id) && !(isCall && id.startsWith(CALL_MARK)))
      .some((other) => own === null || isOlder(other, own));
  }

  dueMs(): number {
    for (const { untilMs } of this.values()) return untilMs;
    return Infinity;
  }

  expire(logTimeMs: number): void {
    for (const { id, untilMs } of this.values()) {
      if (untilMs > logTimeMs) return;
      this.delete(id);
    }
  }

  #rivals(accesses: readonly MachineAccess[]): Claim[] {
    return accesses.flatMap(({ machine, span, writes }) =>
      this.#index.conflicts(machine, span, writes).map(({ holder }) => holder),
    );
  }
}

function idOfCall(session: number, accesses: readonly MachineAccess[]): string {
  return `${CALL_MARK}${session}/${accesses[0]!.span.from}`;
}

export function isOlder(one: Claimant, other: Claimant): boolean {
  return one.sinceMs < other.sinceMs || (one.sinceMs === other.sinceMs && one.id < other.id);
}
