import { type Soon, TimedReducer } from "@quorate/machine";
import type { DeployedCode, RoomLogic, RoomTimers } from "./room-logic.ts";

/** The rooms of `keyed`: each replica runs the user's reducer. */
export class ReducerLogic<State, Command, Result, Query, Answer>
  extends TimedReducer<State, Command, Result, Query, Answer>
  implements RoomLogic<State, Command, Result, Query, Answer>
{
  readonly timers: RoomTimers<State> = this;
  readonly retryMs: number = Infinity;
  readonly code: DeployedCode<State> | null = null;

  ask(state: State, query: Query, key: string): Soon<Answer> {
    return this.query(state, query, key);
  }

  present(state: State, _key: string): Soon<unknown> {
    return state;
  }
}
