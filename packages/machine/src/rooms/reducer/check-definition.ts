import { argument, checkState, contentsOf, prepareState, QuorateError, refuseAsync, tagAsMap } from "@quorate/base";
import type { ReducerDefinition } from "./definition.ts";
import { isSloppyFunction } from "./sloppy-mode.ts";

const { anything, knownFields, optional } = argument;
const timerNames = optional(knownFields({ dueMs: anything, dueDateMs: anything, fire: anything }));

/** A misspelt function would never be called. The values have checks of their own. */
const NAMES: Readonly<Record<keyof ReducerDefinition<unknown, unknown, unknown>, argument.ArgumentRule>> = {
  name: anything,
  version: anything,
  versionMin: anything,
  versionFor: anything,
  initial: anything,
  apply: anything,
  query: anything,
  checkCommand: anything,
  upgrade: anything,
  sessionEnded: anything,
  sessionEndedSince: anything,
  dates: anything,
  effects: anything,
  timer: timerNames,
};
const ARGUMENTS = { definition: knownFields(NAMES) };

/** The initial states of all machines share one entry of the log, which has at most 4 MiB by default. */
const INITIAL_MAP_BYTES_MAX = 1 << 20;

const sloppyDefinitions = new WeakSet<object>();

/**
 * Checks the argument of `fromReducer`, and throws the errors that `fromReducer` lists.
 *
 * @param isCallerSloppy - whether the code that defines the machine is outside of strict mode.
 */
export function checkDefinition<State, Command, Result, Query, Answer>(
  definition: ReducerDefinition<State, Command, Result, Query, Answer>,
  isCallerSloppy: boolean,
): void {
  argument.checkArguments("fromReducer", ARGUMENTS, [definition]);
  const { name, initial, apply, sessionEnded, timer } = definition;
  refuseAsync(name, definition, ["apply", "query", "sessionEnded", "upgrade", "checkCommand", "versionFor"]);
  if (timer !== undefined) refuseAsync(name, timer, ["dueMs", "dueDateMs", "fire"]);
  for (const field of ["dates", "effects"] as const)
    if (typeof (definition[field] ?? false) !== "boolean") throw badField(name, `"${field}" must be true or false`);
  // This also freezes `initial`. A reducer may use it as a default, and must not change it either.
  checkState(initial, new WeakMap());
  checkInitialMaps(name, initial);
  checkSessionEndedSince(definition);
  if (isCallerSloppy || [apply, sessionEnded, timer?.fire].some(isSloppyFunction)) sloppyDefinitions.add(definition);
}

/** Whether an assignment to a frozen state may be ignored in the functions of `definition`. */
export function isSloppy(definition: object): boolean {
  return sloppyDefinitions.has(definition);
}

function checkInitialMaps(name: string, initial: unknown): void {
  let bytes = 0;
  prepareState(initial, new WeakMap(), (map) => {
    bytes += contentsOf(map).bytes;
    if (bytes > INITIAL_MAP_BYTES_MAX) {
      throw badField(
        name,
        `the maps in "initial" have more than ${INITIAL_MAP_BYTES_MAX} bytes, but "initial" must fit into one entry of the log. Begin with empty maps, and fill them by commands of about a thousand entries`,
      );
    }
    return tagAsMap(new Uint8Array(0));
  });
}

/**
 * Checks the field `sessionEndedSince`. A release that supports several versions must have it. An
 * older release may lack `sessionEnded`, and the replicas of both releases must do the same.
 *
 * @throws QuorateError `BAD_OPTION` if the field is missing or invalid.
 */
function checkSessionEndedSince<State, Command, Result, Query, Answer>({
  name,
  version,
  versionMin = version,
  sessionEnded,
  sessionEndedSince = versionMin < version ? undefined : version,
}: ReducerDefinition<State, Command, Result, Query, Answer>): void {
  if (sessionEnded === undefined) return;
  if (sessionEndedSince === undefined) {
    throw badField(
      name,
      `it supports versions ${versionMin} to ${version}, and does not say which of them have "sessionEnded". Set "sessionEndedSince" to the first version that has it, or to 1 if the machine has always had it`,
    );
  }
  if (!Number.isSafeInteger(sessionEndedSince) || sessionEndedSince < 1 || sessionEndedSince > version)
    throw badField(name, `"sessionEndedSince" is ${sessionEndedSince}. Set it to an integer from 1 to ${version}`);
}

function badField(name: string, what: string): QuorateError {
  return new QuorateError("BAD_OPTION", "not-applied", `Defining machine "${name}": ${what}.`);
}
