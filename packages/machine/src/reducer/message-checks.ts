import { type Check, checkNull, ignoreRejection } from "@quorate/base";
import type { ReducerFunctions } from "./definition.ts";
import type { ChecksQueries } from "./named-handlers.ts";

/**
 * Returns the function that checks the commands of clients: `checkCommand`, or one that accepts
 * everything.
 */
export function createCommandCheck<State, Command, Result, Query, Answer>({
  checkCommand,
}: ReducerFunctions<State, Command, Result, Query, Answer>): Check<Command> {
  return checkCommand === undefined ? (value) => value as Command : (value) => ignoreRejection(checkCommand(value));
}

/**
 * Returns the function that checks the queries of clients. Without a `query` function, only null is
 * a valid query.
 */
export function createQueryCheck<State, Command, Result, Query, Answer>({
  query,
  checkQuery,
}: ReducerFunctions<State, Command, Result, Query, Answer> & ChecksQueries): Check<Query> {
  if (checkQuery !== undefined) return checkQuery as Check<Query>;
  return query === undefined ? (value) => checkNull(value) as Query : (value) => value as Query;
}
