import { intersect, isOneKey, type Span, spanOfKey } from "@quorate/ranges";
import { type Access, type At, KEY_RESERVED, type LogRanges, wrongGroup } from "@quorate/machine";
import { Claims } from "./claims.ts";
import type { Claimant, HalfTransaction } from "./commands.ts";
import { Ownership } from "./ownership.ts";
import type { Closing, KeptOutcome, KeptSlice, OpenIntent, OwnedPositions } from "./queries.ts";
import { CommitReceipts } from "./receipts.ts";
import { type MachineAccess, SpanIndex } from "./span-index.ts";

export interface MachineChanges {
  readonly machine: string;
  readonly bytes: Uint8Array;
}

export interface Intent extends OpenIntent {
  readonly logTimeMs: number;
  /** The id of the claim that ends with the commit; empty if there is none. */
  readonly claim: string;
  readonly accesses: readonly MachineAccess[];
  readonly changes: readonly MachineChanges[];
}

export interface SliceCopy extends KeptSlice {
  readonly exported: Uint8Array;
}

export interface Upload {
  readonly untilMs: number;
  readonly pieces: readonly Uint8Array[];
}

/** The state of `quorate.ranges`, and what it means for the commands and queries of other machines. */
export class RangesState implements LogRanges {
  readonly ownership: Ownership;
  readonly intents: SpanIndex<Intent> = new SpanIndex<Intent>();
  readonly outcomes: Map<string, KeptOutcome> = new Map();
  readonly claims: Claims = new Claims();
  readonly uploads: Map<string, Upload> = new Map();
  readonly receipts: CommitReceipts = new CommitReceipts();
  /** They overlap neither each other nor what the group owns. */
  readonly keptSlices: Map<string, SliceCopy> = new Map();
  readonly halves: Map<string, HalfTransaction> = new Map();
  /** The log time at which each pause expires. */
  readonly pauses: Map<string, number> = new Map();
  /** An attempt that began at a lower revision can no longer commit here (rule 35). */
  attemptsFrom = 0;
  /** A read of a lower revision may show a lost write, or a room that stored no revision (rule 37). */
  readsFrom = 0;
  closing: Closing | null = null;
  isEntangled = false;
  /** The revision of the log in the image that this state was read from. */
  imageRevision = 0;
  /** Not replicated: the `waitsUpTo` of the running `Composite.query`. */
  readWaitsUpTo = 0;
  /** The spans of the present command. */
  #admitted: readonly Access[] = [];

  constructor(initial: OwnedPositions) {
    this.ownership = new Ownership(initial);
  }

  /** Whether the positions with which the log began decide alone about a message. */
  get isPlain(): boolean {
    return this.ownership.moved.size === 0 && !this.hasReserved && this.claims.size === 0;
  }

  get isClosed(): boolean {
    return this.closing !== null;
  }

  /** A second loss before the repair does not make the data newer. */
  close(closing: Closing): void {
    const first = this.closing ?? closing;
    this.closing = {
      at: closing.at,
      lastRevision: first.lastRevision,
      mayLackEntries: first.mayLackEntries || closing.mayLackEntries,
      mayLackReceipts: first.mayLackReceipts || closing.mayLackReceipts,
    };
  }

  /** Must be called after a failover in which the standby did not have all that it had confirmed. */
  noteMissingReceipts(): void {
    if (this.closing !== null) this.close({ ...this.closing, mayLackReceipts: true });
  }

  /** Whether the leader has something to clean up. */
  get hasUnfinished(): boolean {
    return this.intents.size + this.outcomes.size + this.keptSlices.size + this.receipts.partners.size > 0;
  }

  get hasReserved(): boolean {
    return this.intents.size > 0 || this.isClosed;
  }

  /** Must be called when the log was read from an image. Only a restore raises the revision of an image. */
  noteRestored(revision: number): void {
    if (revision === this.imageRevision || this.imageRevision === 0) return;
    this.readsFrom = revision;
    this.pauses.clear();
  }

  isReserved(machine: string, key: string): boolean {
    return this.isClosed || (this.intents.size > 0 && this.intents.conflicts(machine, spanOfKey(key), true).length > 0);
  }

  claimedSinceMs(machine: string, key: string): number {
    if (this.claims.size === 0) return Infinity;
    return this.claims.oldestTransactionMs([{ machine, span: spanOfKey(key), writes: true }]);
  }

  /** Whether an intent or a repair excludes one of the accesses (rule 30). */
  blocks(accesses: readonly MachineAccess[]): boolean {
    return (
      this.isClosed ||
      accesses.some(({ machine, span, writes }) => this.intents.conflicts(machine, span, writes).length > 0)
    );
  }

  /** Decides about a command outside of transactions. */
  admit(
    machine: string,
    spans: readonly Access[],
    session: number,
    logTimeMs: number,
  ): "admitted" | "moved" | "blocked" {
    this.#admitted = spans;
    if (this.isClosed) return "blocked";
    for (const { span } of spans) if (span.from < span.end && !this.ownership.owns(machine, span)) return "moved";
    if (this.intents.size === 0 && this.claims.size === 0) return "admitted";
    const accesses = accessesOf(machine, spans);
    if (accesses.length === 0) return "admitted";
    // The machine decides whether a timer yields to a claim (deploy rule 29).
    if (session === 0) return this.blocks(accesses) ? "blocked" : "admitted";
    return this.claims.admitCall(session, accesses, this.blocks(accesses), logTimeMs) ? "admitted" : "blocked";
  }

  /** The call competes with all its keys at once. With a second claim, it could wait for a rival that waits for it. */
  requireAdmitted(machine: string, further: readonly Access[], { session, logTimeMs }: At): void {
    if (this.intents.size + this.claims.size === 0) return;
    const accesses = accessesOf(machine, [...this.#admitted, ...further]);
    const isReserved = this.blocks(accesses);
    if (session === 0 ? isReserved : !this.claims.admitAgain(session, accesses, isReserved, logTimeMs))
      throw KEY_RESERVED;
  }

  isLeaving(machine: string, span: Span): boolean {
    return this.intents.conflicts(machine, span, true).some(({ holder }) => holder.slice !== null);
  }

  owns(machine: string, span: Span): boolean {
    return this.ownership.owns(machine, span);
  }

  requireOwned(machine: string, span: Span): void {
    if (this.isClosed) throw KEY_RESERVED;
    if (span.from < span.end && !this.ownership.owns(machine, span)) throw wrongGroup(machine);
  }

  /** @param isAlone - whether the query reads no other span. */
  requireReadable(machine: string, span: Span, isAlone: boolean = true): void {
    this.requireOwned(machine, span);
    if (this.readWaitsUpTo === 0 || this.intents.size === 0) return;
    // A transaction that reserved the key after the read arrived may be ordered after the read. Several
    // keys may have changed since, and after a move the key changes in another group.
    const mayPassLater = isAlone && isOneKey(span);
    for (const { holder } of this.intents.conflicts(machine, span, false))
      if (!mayPassLater || holder.slice !== null || holder.revision <= this.readWaitsUpTo) throw KEY_RESERVED;
  }

  requireResolved(machine: string, span: Span, revision: number): void {
    if (this.intents.conflicts(machine, span, false).some(({ holder }) => holder.revision <= revision))
      throw KEY_RESERVED;
  }

  /** See the query `free`. */
  requireFree(claimant: Claimant | null, accesses: readonly MachineAccess[]): void {
    const waitsUpTo = claimant === null ? this.readWaitsUpTo : Infinity;
    const isReserved = accesses.some(({ machine, span, writes }) =>
      this.intents.conflicts(machine, span, writes).some(({ holder }) => holder.revision <= waitsUpTo),
    );
    if (this.isClosed || isReserved || (claimant !== null && this.claims.outrank(claimant, accesses)))
      throw KEY_RESERVED;
  }

  clipToReadable(machine: string, span: Span, descending: boolean): Span {
    if (this.isClosed) throw KEY_RESERVED;
    if (span.from >= span.end) return span;
    const owned = this.ownership
      .of(machine)
      .overlapping(span)
      .at(descending ? -1 : 0);
    if (owned?.value !== null || (descending ? owned.end < span.end : owned.from > span.from))
      throw wrongGroup(machine);
    const wanted = intersect(owned, span);
    let { from, end } = wanted;
    for (const blocked of this.listBlocked(machine, wanted)) {
      if (descending && blocked.end > from) from = blocked.end;
      if (!descending && blocked.from < end) end = blocked.from;
    }
    if (from < end) return { from, end };
    // The page is a read of its first key alone.
    if (descending && !wanted.end.endsWith("\0")) throw KEY_RESERVED;
    const first = spanOfKey(descending ? wanted.end.slice(0, -1) : wanted.from);
    this.requireReadable(machine, first);
    return first;
  }

  listBlocked(machine: string, span: Span): readonly Span[] {
    this.requireOwned(machine, span);
    return this.readWaitsUpTo === 0 ? [] : this.intents.conflicts(machine, span, false).map((entry) => entry.span);
  }

  dueMs(): number {
    if (this.claims.size + this.pauses.size + this.uploads.size === 0) return Infinity;
    let dueMs = this.claims.dueMs();
    for (const untilMs of this.pauses.values()) dueMs = Math.min(dueMs, untilMs);
    for (const { untilMs } of this.uploads.values()) dueMs = Math.min(dueMs, untilMs);
    return dueMs;
  }

  expire(logTimeMs: number): void {
    this.claims.expire(logTimeMs);
    for (const [id, untilMs] of this.pauses) if (untilMs <= logTimeMs) this.pauses.delete(id);
    for (const [id, { untilMs }] of this.uploads) if (untilMs <= logTimeMs) this.uploads.delete(id);
  }
}

/** Leaves out empty spans. */
export function accessesOf(machine: string, spans: readonly Access[]): MachineAccess[] {
  return spans.filter(({ span }) => span.from < span.end).map(({ span, writes }) => ({ machine, span, writes }));
}
