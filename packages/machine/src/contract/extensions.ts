/**
 * What a log and Quorate's own machines offer each other beyond the public contract. Each addition is optional, so a
 * user's machine or context has these types too.
 */
import type { EntryTime, QuorateError } from "@quorate/base";
import type { Span } from "@quorate/ranges";
import type { Shape } from "./shape.ts";
import type { Access, OwnedRanges } from "./shardable.ts";
import type { MachineDefinition } from "./state-machine.ts";

export interface ExtendedDefinition<S extends Shape = Shape> extends MachineDefinition<S> {
  /** Set by `fromReducer` and `keyed`. */
  readonly reducer?: ReducerNeeds;
  /** Set for rooms that have no reducer. */
  readonly roomNeeds?: MachineNeeds;
  /** Whether the leader may send this command without a session. It must be safe to apply twice. */
  needsNoSession?(command: S["command"]): boolean;
  /** The command takes at least this revision. */
  revisionMinOf?(command: S["command"]): number;
}

/** The fields of a reducer that say what it needs from its log. */
export interface ReducerNeeds {
  readonly name: string;
  readonly dates?: boolean;
  readonly effects?: boolean;
  readonly timer?: { readonly fire: unknown; readonly dueDateMs?: unknown };
  readonly sessionEnded?: unknown;
  readonly query?: unknown;
}

export type MachineNeeds = Readonly<Record<"dates" | "datedQueries" | "effects" | "timedEffects", boolean>>;

/** Whether the machine replaces its states instead of changing them, as reducers and rooms do. */
export function hasImmutableStates({ reducer, roomNeeds }: ExtendedDefinition): boolean {
  return reducer !== undefined || roomNeeds !== undefined;
}

/** What a log offers besides `MachineContext`. A service is null until the log has its system machine. */
export interface LogServices {
  readonly date?: LogDate | null;
  readonly outbox?: EffectOutbox | null;
  readonly ranges?: (OwnedRanges & Partial<LogRanges>) | null;
  readonly replay?: Replay;
  /** What the clocks show within a reducer: the time of the present batch, or else of the last. */
  readonly entryTime?: EntryTime;
}

/** What the machines know and say about the batch that is being applied. */
export interface Replay {
  /** See `BatchPlace.isInherited`. */
  isInherited: boolean;
  /** Set by a machine that cannot tell which result an inherited batch had. It stops the replica. */
  refusal: QuorateError | null;
}

/** The date of a log (rule 45). */
export interface LogDate {
  /** Milliseconds since 1970 at the present step; null until a leader has set the date. */
  readonly nowMs: number | null;
  /** The latest date that a majority of the clocks is known to have reached; null if they were never compared. */
  readonly reachedMs?: number | null;
  /** `nowMs` for a later step, unless the date is set again. Only leaders ask. */
  dateAt?(logTimeMs: number): number | null;
  /** Returns the log time at which the date reaches `dateMs`, unless it is set again. */
  logTimeOf(dateMs: number): number;
  /** From now on, the date is at least `dateMs`. */
  raiseTo(dateMs: number): void;
}

export interface Effect {
  /** The route as text. The effects of one channel are delivered in order. */
  readonly channel: string;
  /** The encoded command or job. */
  readonly bytes: Uint8Array;
}

/** Where a log keeps effects until they are delivered. */
export interface EffectOutbox {
  /** Whether the present command is an effect. */
  readonly isDelivering: boolean;
  isFull(effects: readonly Effect[], isTimer: boolean): boolean;
  /** Returns the function that takes them back, within the same step. */
  add(effects: readonly Effect[], revision: number): () => void;
  /** Returns what must move with the rooms of a span (rule 49). */
  pack(machine: string, span: Span): Uint8Array;
  unpack(luggage: Uint8Array, revision: number): void;
  /** Called after a loss of entries. Ids may run ahead of the revision, so its jump alone could reuse them (rule 73). */
  skipLostIds(): void;
}

/** Which keys a log owns, and which of them transactions and moves have reserved. */
export interface LogRanges extends OwnedRanges {
  /** Whether the positions with which the log began decide alone about a message. */
  readonly isPlain: boolean;
  /** Whether the leader has something to clean up. */
  readonly hasUnfinished: boolean;
  /** A read of a lower revision may have seen what a restore or a failover has lost (rule 37). */
  readonly readsFrom: number;
  /** The backups for which the group stands still. */
  readonly pauses: ReadonlyMap<string, number>;
  /** Whether the state depends on that of other groups, so that a backup needs a pause (rule 43). */
  isEntangled: boolean;
  /** The `waitsUpTo` of the present query. */
  readWaitsUpTo: number;
  /** Returns when the oldest transaction with a full claim on a routing key began; Infinity if there is none. */
  claimedSinceMs(machine: string, key: string): number;
  /** Decides about a command outside of transactions. */
  admit(
    machine: string,
    spans: readonly Access[],
    session: number,
    logTimeMs: number,
  ): "admitted" | "moved" | "blocked";
  requireReadable(machine: string, span: Span, isAlone?: boolean): void;
  /** Throws `KEY_RESERVED` while a transaction or a move that had reserved a part of `span` by `revision` is open. */
  requireResolved(machine: string, span: Span, revision: number): void;
  noteRestored(revision: number): void;
  noteMissingReceipts(): void;
}
