import type { EntryTime } from "@quorate/base";
import type { At, Soon, TimedState, TimedStates } from "@quorate/machine";

/**
 * All that a keyed machine knows about the behaviour of its rooms. No method changes a state that it gets, and a next
 * state of undefined deletes the room.
 */
export interface RoomLogic<State, Command, Result, Query, Answer> extends TimedStates<State> {
  /** Null if the leader fires the timers, and not the clock step. */
  readonly timers: RoomTimers<State> | null;
  /** Null unless the code of the rooms is state of the log, and so can change at any step. */
  readonly code: DeployedCode<State> | null;
  initialState(): State;
  /** @param dueMs - the due time that is stored with `state`. */
  apply(state: State, command: Command, at: At, key: string, dueMs?: number): readonly [TimedState<State>, Result];
  /** Returns the sign of the change in size that a command causes. Without this method, the command is tried. */
  growthOf?(command: Command): number;
  ask(state: State, query: Query, key: string, version: number): Soon<Answer>;
  /** Returns what watches and lists show in place of a state. */
  present(state: State, key: string): Soon<unknown>;
  /** Whether the timer of a room yields to the claim of a transaction that began at `sinceMs`. */
  timerYieldsTo?(state: State, sinceMs: number): boolean;
  /** Whether `key` is that of a `SideRow`. */
  isSideRow?(key: string): boolean;
  handlesSessionEnd(version: number): boolean;
  sessionEnded(state: State, session: number, at: At, key: string): TimedState<State>;
  /** Converts a state from the previous version to `version`. The clocks show `time`, or else that of the entry. */
  upgrade(state: State, version: number, time?: EntryTime): TimedState<State>;
  /** Returns the part of a state that an import stores and compares. By default, that is all of it. */
  toImport?(state: State): State;
}

export interface RoomTimers<State> {
  /** A timer that throws or is skipped fires again after this time. */
  readonly retryMs: number;
  fire(state: State, at: At, key: string): TimedState<State>;
}

export interface DeployedCode<State> {
  /** Identifies the code in force. It moves with the rooms. */
  id(): number;
  /** Calls `notReady` unless this log may take rooms or calls that come from code `id`. */
  require(id: number): void;
  /** Called within a step when a room gets a timer. It must only set a flag. */
  noteTimer(dateMs: number): void;
  /** Returns the keys of the side rows that a command reads. The command is not checked yet. */
  sideRowsOf(command: unknown): readonly string[];
  /** Returns a state without what only the logs of this cluster may know. */
  toExport(state: State): State;
}
