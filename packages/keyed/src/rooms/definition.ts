import { type Check, type Codec, QuorateError } from "@quorate/base";
import type { RoomLogic } from "./room-logic.ts";
import type { KeyMemory, MachineContext, MachineDefinition, ReducerDefinition } from "@quorate/machine";
import type { AnswerPiece, PieceRequest } from "./answer-pieces.ts";

/** Maximum length of a key, in UTF-16 code units. The minimum is 1. */
export const KEY_LENGTH_MAX = 512;
/** Maximum number of keys in one answer to a {@link KeyedPageQuery}. */
export const KEY_LIST_MAX = 1_000;

/** A query to the state machine of one key. */
export interface KeyedAskQuery<Query> {
  readonly kind: "ask";
  readonly key: string;
  readonly query: Query;
}

/** What a strong read of a room throws while its leader has a timer to fire. See `ignoresTimer`. */
export const TIMER_DUE: QuorateError = new QuorateError("OVERLOADED", "the timer of the room is due", {
  outcome: "not-applied",
});

/** Like {@link KeyedAskQuery}, for `transact`. The answer also says whether the key is stored. */
export interface KeyedPeekQuery<Query> {
  readonly kind: "peek";
  readonly key: string;
  readonly query: Query;
}

/**
 * Asks for one page of the stored keys at `positions`, which the group must own, in ascending order of their UTF-16
 * code units. A key is stored once a command has changed its state.
 */
export interface KeyedPageQuery<Query> {
  readonly kind: "page";
  readonly positions: readonly (readonly [from: number, end: number])[];
  readonly prefix: string;
  /** The page begins after this key. With an empty string, it begins with the first key. */
  readonly after: string;
  /** Maximum number of keys in the page: 1 to `KEY_LIST_MAX`. */
  readonly limit: number;
  /** What the page has for each key: nothing more, its state, a record for an export, or the answer to a query. */
  readonly content: "keys" | "states" | "records" | { readonly query: Query };
}

/** Asks how many keys each version has, and for one page of the keys that are not in the version in force. */
export interface KeyedOutdatedQuery {
  readonly kind: "outdated";
  /** As in {@link KeyedPageQuery}, but `limit` may be 0. */
  readonly after: string;
  readonly limit: number;
}

export interface KeyedOutdatedAnswer {
  readonly kind: "outdated";
  /** The version in force. */
  readonly version: number;
  readonly counts: readonly (readonly [version: number, keys: number])[];
  readonly keys: readonly string[];
  /** The `after` of the next page; null if this is the last one. A page may be empty. */
  readonly next: string | null;
}

/**
 * Stores up to `KEY_LIST_MAX` keys in the version in force. Its result lists those for which `upgrade`
 * threw. It has the empty key, which no other command can have.
 */
export type KeyedConvertCommand = readonly [key: "", command: { readonly convert: readonly string[] }];

/** Lists the keys whose timer is off although their state has a due time, as after `fire` has thrown. */
export interface StoppedTimersQuery extends Omit<KeyedOutdatedQuery, "kind"> {
  readonly kind: "stopped";
}

export interface StoppedTimersAnswer extends Pick<KeyedOutdatedAnswer, "keys" | "next"> {
  readonly kind: "stopped";
}

/** Starts such timers. It is sent with the empty key. Its result lists the keys that a transaction has reserved. */
export interface RestartTimers {
  readonly restartTimers: readonly string[];
}

/** The message types of a machine made by `keyed`. */
export interface KeyedShape<State, Command, Result, Query, Answer> {
  command: readonly [key: string, command: Command];
  result: Result;
  query: KeyedAskQuery<Query>;
  answer: { readonly kind: "ask"; readonly answer: Answer };
  /** The key to watch. */
  watch: string;
  event: State;
}

/** Adds the queries that only Quorate sends. They are not public, so that they can grow without breaking a program. */
export interface FullKeyedShape<State, Command, Result, Query, Answer> extends Omit<
  KeyedShape<State, Command, Result, Query, Answer>,
  "query" | "answer"
> {
  query:
    | KeyedShape<State, Command, Result, Query, Answer>["query"]
    | KeyedOutdatedQuery
    | StoppedTimersQuery
    | KeyedPeekQuery<Query>
    | KeyedPageQuery<Query>
    | ((KeyedAskQuery<Query> | KeyedPeekQuery<Query>) & { readonly ignoresTimer: true })
    /** Asks for one piece of an answer that is too large. */
    | ((KeyedAskQuery<Query> | KeyedPeekQuery<Query> | KeyedPageQuery<Query>) & { readonly piece: PieceRequest })
    /** For the live page: the changes since a revision, and the sizes of some keys after `after`. */
    | { readonly kind: "ranking"; readonly after: string; readonly afterRevision: number };
  answer:
    | KeyedShape<State, Command, Result, Query, Answer>["answer"]
    | KeyedOutdatedAnswer
    | StoppedTimersAnswer
    | AnswerPiece
    | {
        readonly kind: "ranking";
        readonly rooms: number;
        readonly busiest: readonly (readonly [key: string, changes: number])[];
        readonly largest: readonly (readonly [key: string, bytes: number])[];
        /** The next `after`; empty after the last key. */
        readonly next: string;
      }
    | { readonly kind: "peek"; readonly answer: Answer; readonly isStored: boolean }
    /** `next` is the `after` of the next page; null if this is the last one. A page may be empty. */
    | {
        readonly kind: "page";
        readonly keys: readonly string[];
        readonly values: readonly (State | Answer)[];
        readonly next: string | null;
      };
}

/** Options of `keyed`. */
export interface KeyedOptions {
  /**
   * Whether a room may move to another group while clients that have called it are alive. Its
   * `sessionEnded` is then called for each of them, with `at.isMove` set, and they must join again. By
   * default, such a room stays where it is. Without `sessionEnded`, rooms can always move.
   */
  readonly endsSessionsOnMove?: boolean;
}

/** Describes one kind of rooms to `keyedBy`. */
export interface RoomKind<State, Command, Result, Query, Answer> {
  readonly name: string;
  readonly version: number;
  readonly versionMin?: number;
  readonly hasUpgrade: boolean;
  readonly endsSessionsOnMove: boolean;
  /** Whether the leader may upload a large run record in pieces. */
  readonly takesRunRecordPieces: boolean;
  /** Whether its messages may hold a `PersistentMap`. */
  readonly takesMaps?: boolean;
  readonly checkCommand: Check<Command>;
  readonly checkQuery: Check<Query>;
  readonly codecs: { readonly result: Codec<Result>; readonly event: Codec<State> };
  versionFor?(command: Command): number;
  logVersionFor?(command: Command): number;
  /** Called for each log, and again when its version has risen. */
  logicOf(log: MachineContext): RoomLogic<State, Command, Result, Query, Answer>;
}

/** Many small state machines of one kind, one for each key. Made by `keyed`. */
export interface KeyedMachineDefinition<State, Command, Result, Query = null, Answer = State> extends MachineDefinition<
  KeyedShape<State, Command, Result, Query, Answer>
> {
  /** The reducer that each key runs. */
  readonly reducer: ReducerDefinition<State, Command, Result, Query, Answer>;
  /** For the nodes that run this machine. */
  readonly keyMemory?: KeyMemory;
}

export type FullKeyedDefinition<State, Command, Result, Query, Answer> = MachineDefinition<
  FullKeyedShape<State, Command, Result, Query, Answer>
> &
  Pick<KeyedMachineDefinition<State, Command, Result, Query, Answer>, "keyMemory">;

/** What a client needs of a keyed machine. Deployed rooms have no reducer. */
export interface RoomsDefinition<State, Command, Result, Query, Answer> extends MachineDefinition<
  KeyedShape<State, Command, Result, Query, Answer>
> {
  readonly reducer?: ReducerDefinition<State, Command, Result, Query, Answer>;
}

export function withAllQueries<State, Command, Result, Query, Answer>(
  definition: RoomsDefinition<State, Command, Result, Query, Answer>,
): FullKeyedDefinition<State, Command, Result, Query, Answer> {
  return definition as never;
}

/** The part of a `RoomKind` that defines its messages. */
export type RoomMessages<State, Command, Result, Query> = Pick<
  RoomKind<State, Command, Result, Query, unknown>,
  "takesRunRecordPieces" | "takesMaps" | "checkCommand" | "checkQuery" | "codecs"
>;
