import { type At, refuse, rulesOf, type Soon, TimedReducer, type TimedState } from "@quorate/machine";
import type { DeployedCode, RoomLogic, RoomTimers } from "./room-logic.ts";
import { REDUCER_RESULTS } from "./result-rows.ts";

/** The rooms of `keyed`: each replica runs the user's reducer. */
export class ReducerLogic<State, Command, Result, Query, Answer>
  extends TimedReducer<State, Command, Result, Query, Answer>
  implements RoomLogic<State, Command, Result, Query, Answer>
{
  protected override readonly isRoom: boolean = true;
  readonly timers: RoomTimers<State> = this;
  readonly retryMs: number = Infinity;
  readonly code: DeployedCode<State> | null = null;

  override apply(
    state: State,
    command: Command,
    at: At,
    key: string,
    dueMs?: number,
  ): readonly [TimedState<State>, Result] {
    if (key.startsWith(REDUCER_RESULTS.prefix) && rulesOf(this.log.logVersion).takesIdempotencyKeys)
      refuse(`keys that begin with ${JSON.stringify(REDUCER_RESULTS.prefix)} are reserved. Use another key`);
    return super.apply(state, command, at, key, dueMs);
  }

  ask(state: State, query: Query, key: string, version: number): Soon<Answer> {
    return this.query(state, query, key, version);
  }

  present(state: State, _key: string): Soon<unknown> {
    return state;
  }
}
