import { type Check, checkNull, guards, ignoreRejection, mistakeOfReducer } from "@quorate/base";
import type { ReducerFunctions } from "./definition.ts";
import type { ChecksQueries } from "./named-handlers.ts";

/**
 * Returns the function that checks the commands of clients: `checkCommand`, or one that accepts
 * everything.
 */
export function createCommandCheck<State, Command, Result, Query, Answer>({
  checkCommand,
}: ReducerFunctions<State, Command, Result, Query, Answer>): Check<Command> {
  if (checkCommand === undefined) return (value) => value as Command;
  return (value) => {
    const command = ignoreRejection(checkCommand(value));
    // `apply` could store the missing command as the state. Only the logs that refuse this guard their calls.
    if (command === undefined && value !== undefined && guards.time !== null)
      throw mistakeOfReducer(`"checkCommand" returned nothing. Return the command that it has accepted.`);
    return command;
  };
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
