import type { Check, LiteralHint, Uninferred } from "@quorate/base";
import type { At, MachineDefinition } from "../contract/state-machine.ts";
import type { DELETE_STATE } from "./delete-state.ts";

/**
 * The message types of a machine made by `fromReducer`. Without a `query` function, its only query
 * returns the whole state. Its only watch sends the whole state after each change.
 */
export interface ReducerShape<State, Command, Result, Query = null, Answer = State> {
  command: Command;
  result: Result;
  query: Query;
  answer: Answer;
  watch: null;
  event: State;
}

/** A state machine made by `fromReducer`. */
export interface ReducerMachineDefinition<
  State,
  Command,
  Result,
  Query = null,
  Answer = State,
> extends MachineDefinition<ReducerShape<State, Command, Result, Query, Answer>> {
  /** The argument of `fromReducer`. If its timer is a `ReducerDateTimer`, it has no `dueMs`, despite this type. */
  readonly reducer: ReducerDefinition<State, Command, Result, Query, Answer>;
}

/** The last argument of `query`. The object is reused between calls. */
export interface RoomView {
  /** The key of the room; empty if the machine is not keyed. */
  readonly key: string;
  /** The version of the machine that is in force. The state is in its format. */
  readonly version: number;
  /**
   * The date of this step, in milliseconds since 1970. It is the same on all replicas, and never goes
   * back. Needs `dates: true`. Except in a query, `Date.now()` shows the same date.
   */
  readonly dateMs: number;
}

/**
 * The last argument of `apply`, `fire` and `sessionEnded`. Its effects need `effects: true`. They are
 * stored with the new state, or not at all, and then delivered exactly once, in order for each target.
 */
export interface Room extends RoomView {
  /**
   * Sends a command of up to 32 KiB to a room, which gets it with `at.session` 0.
   *
   * @param target - a machine made by `keyed`, or its name.
   */
  send<Command>(target: RoomTarget<Command> | string, key: string, command: Uninferred<Command>): void;
  /** Adds a job of up to 32 KiB of JSON to the queue that `jobQueue` returns for this name. */
  addJob(queue: string, data: unknown, options?: RoomJobOptions): void;
  /** Appends a value of up to 32 KiB to the log that `q.log` returns for this name. */
  append(log: string, value: unknown): void;
}

/** A machine made by `keyed`. */
export interface RoomTarget<Command> {
  readonly name: string;
  readonly positions?: unknown;
  readonly codecs: { readonly command: { decode(bytes: Uint8Array): readonly [key: string, command: Command] } };
}

/** Options of `Room.addJob`. */
export interface RoomJobOptions {
  /** No worker starts the job before this date, in milliseconds since 1970. */
  readonly dueDateMs?: number;
}

/**
 * The argument of `fromReducer`. All functions must be pure and synchronous.
 *
 * Commands, results and states are immutable values that `encodeCbor` supports: texts, numbers,
 * arrays, plain objects, `Map`, `Set`, `Date` and so on. They may also hold a `PersistentMap`. If `apply` returns anything else, the
 * command fails with `MACHINE_FAULT` and changes nothing.
 *
 * A function that changes the state in place fails, and the state stays as it was. So does one that draws
 * a random number, or returns no state. The clock shows the same time on all replicas.
 *
 * @typeParam Timer - `ReducerDateTimer<State>` for a timer without `dueMs`.
 * @typeParam Next - what the functions may return as the next state.
 */
export type ReducerDefinition<
  State,
  Command,
  Result,
  Query = null,
  Answer = State,
  Timer = ReducerTimer<State>,
  Next = State,
> = ReducerFunctions<State, Command, Result, Query, Answer, Timer, Next> & ReducerVersions<Command>;

/** What the functions of `fromReducer` may return as the next state. `DELETE_STATE` deletes a room. */
export type NextState<State> = State | typeof DELETE_STATE | LiteralHint<State>;

/** A definition with either kind of timer. */
export type AnyReducerDefinition<State, Command, Result, Query, Answer> = ReducerDefinition<
  State,
  Command,
  Result,
  Query,
  Answer,
  ReducerTimer<State> | ReducerDateTimer<State>
>;

/** The functions of a reducer whose last argument is the room. */
export interface RoomFunctions<State, Command, Result, Query, Answer> extends Pick<
  ReducerFunctions<State, Command, Result, Query, Answer>,
  "apply" | "sessionEnded" | "query"
> {
  readonly timer?: Pick<ReducerTimer<State>, "fire">;
}

/** The versions that a reducer supports. */
export type ReducerVersions<Command> =
  | {
      /**
       * The version of this code; 1 in the first release. Raise it with every change to the
       * commands, to the state or to what `apply` does.
       */
      readonly version: number;
      readonly versionMin?: undefined;
      readonly versionFor?: undefined;
    }
  | {
      /**
       * The newest version that `apply` supports. The version in force may be older: `apply` must
       * behave as version `at.version` does. So must `sessionEnded` and the timer.
       */
      readonly version: number;
      /** The oldest version that `apply` still supports. Raise it once no log uses that version. */
      readonly versionMin: number;
      /**
       * Returns the lowest version that understands `command`. Until that version is in force, the
       * log refuses the command with `NOT_ACTIVE`, outcome `not-applied`.
       */
      versionFor(command: Command): number;
    };

/**
 * The name, initial state and functions of a reducer. The functions get exactly one `room`. It is declared
 * as a rest parameter so that a test can call them without it.
 */
export interface ReducerFunctions<
  State,
  Command,
  Result,
  Query = null,
  Answer = State,
  Timer = ReducerTimer<State>,
  Next = State,
> {
  /** The name of the machine: 1 to 48 characters, without "@". */
  readonly name: string;
  /** The state of a new log, in the format of `version`. */
  readonly initial: State;
  /**
   * Returns the next state and the result. It must not change `state`. If it throws, the command
   * fails with `MACHINE_FAULT` and changes nothing. The error of the caller ends with the message.
   */
  apply(state: State, command: Command, at: At, ...room: Room[]): readonly [State, Result] | readonly [Next, Result];
  /** Whether the functions may read `room.dateMs`. By default, only if the timer has `dueDateMs`. */
  readonly dates?: boolean;
  /** Whether the functions may call `room.send`, `room.addJob` and `room.append`. The default is false. */
  readonly effects?: boolean;
  /** Changes the state at a certain log time or date, without a command. By default, there is no timer. */
  readonly timer?: Timer;
  /**
   * Answers a query from the state. Without this function, the only query is null, which returns
   * the whole state.
   */
  query?(state: State, query: Query, ...room: RoomView[]): Answer;
  /**
   * Returns the state after `session` was closed or has expired. By default, the state stays the
   * same.
   */
  sessionEnded?(state: State, session: number, at: At, ...room: Room[]): State | Next;
  /**
   * The first version that has `sessionEnded`; 1 if the machine has always had it. While an older
   * version is in force, `sessionEnded` is not called. Required together with `sessionEnded` if
   * `versionMin` is below `version`: otherwise, replicas of different releases could diverge.
   */
  readonly sessionEndedSince?: number;
  /**
   * Checks a command that a client sent. If it throws, the command is refused with `BAD_COMMAND`.
   * Without this function, `apply` must handle any value.
   *
   * Each replica checks each command, and the check does not know the version in force. So it must
   * accept every command that older releases accept. To refuse more commands, let `apply` return a
   * result that says so, from a new version on. A new version may accept more.
   */
  readonly checkCommand?: Check<Command>;
  /**
   * Converts a state from the previous version to `version`, when `version` comes into force. It
   * gets a copy of the state, and may change it. By default, the state stays as it is.
   *
   * The leader calls it once more beforehand. If it throws, the leader logs `UPGRADE_FAILED`, and the old version stays in
   * force until the nodes run a corrected release. A keyed machine converts each room when it is next used; if it throws then,
   * the commands of that room fail with `MACHINE_FAULT`.
   */
  upgrade?(state: State, version: number): State | NonNullable<Next>;
}

/**
 * The timer of a reducer. It runs on log time (`at.logTimeMs`) or on the date (`room.dateMs`).
 */
export interface ReducerTimer<State, Next = State> {
  /**
   * Returns the log time in milliseconds at which `fire` is called next; Infinity for never. Called
   * again after each change of the state, but not if the new state is undefined: then the timer is
   * off. A step that makes it return a date, such as `Date.now() + 300`, fails.
   *
   * @param at - contains the version in force. `dueMs` must behave as that version does. If an older
   * version had no timer, return Infinity for it.
   */
  dueMs(state: State, at: Pick<At, "version">): number;
  /**
   * Like `dueMs`, but returns a date, in milliseconds since 1970. If a timer has both functions, one of
   * them must return Infinity for each state. A step that makes it return a log time fails. 0 means at once.
   */
  dueDateMs?(state: State, at: Pick<At, "version">): number;
  /**
   * Returns the state after the timer has fired. While that state is due, `fire` is called again, so
   * it may handle one deadline at a time, and a late tick catches up. If `fire` throws, or never moves
   * the due time, the timer is off until the next command or the end of a session.
   */
  fire(state: State, at: At, ...room: Room[]): State | Next;
}

/** A timer that runs only on the date. See {@link ReducerTimer}. */
export interface ReducerDateTimer<State, Next = State> {
  readonly dueMs?: undefined;
  dueDateMs(state: State, at: Pick<At, "version">): number;
  fire(state: State, at: At, ...room: Room[]): State | Next;
}
