import {
  argument,
  checkState,
  contentsOf,
  isObject,
  prepareState,
  QuorateError,
  refuseAsync,
  tagAsMap,
} from "@quorate/base";
import { findMisspeltMember } from "../contract/members.ts";
import { findHandlerFlaw } from "./check-handlers.ts";
import { type AnyReducer, type GivenReducer, joinHandlers } from "./named-handlers.ts";
import { isSloppyFunction } from "./sloppy-mode.ts";

const { anything, callback, optional } = argument;
const mayBeFunction = optional(callback);
const number: argument.ArgumentRule = (value) => (typeof value === "number" ? "" : "a number");
const byName: argument.ArgumentRule = (value) => (isObject(value) && !isInstance(value) ? "" : "a plain object");

const MEMBERS: Readonly<Record<keyof GivenReducer, argument.ArgumentRule>> = {
  name: argument.text(),
  version: number,
  versionMin: optional(number),
  versionFor: mayBeFunction,
  initial: anything,
  commands: optional(byName),
  queries: optional(byName),
  input: optional(byName),
  commandsSince: optional(byName),
  apply: mayBeFunction,
  query: mayBeFunction,
  checkCommand: mayBeFunction,
  upgrade: mayBeFunction,
  sessionEnded: mayBeFunction,
  sessionEndedSince: anything,
  dates: anything,
  effects: anything,
  timer: optional(members({ dueMs: mayBeFunction, dueDateMs: mayBeFunction, fire: callback })),
};
const ARGUMENTS = { definition: members(MEMBERS) };

function isInstance(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  return prototype !== null && Object.getPrototypeOf(prototype) !== null;
}

/** An object literal has only the known members. An instance of a class, or a module, may have its own too. */
function members(rules: argument.Signature): argument.ArgumentRule {
  const [names, hasValid, hasOnlyKnown] = [Object.keys(rules), argument.fields(rules), argument.knownFields(rules)];
  return (value) => {
    if (typeof value !== "object" || value === null) return "an object";
    if (Object.getPrototypeOf(value) === null || isInstance(value)) {
      const misspelt = findMisspeltMember(value, names);
      return misspelt === "" ? hasValid(value) : `an object with known members, but it ${misspelt}`;
    }
    const expected = hasOnlyKnown(value);
    if (expected === hasValid(value)) return expected;
    return `${expected}. Move a member of your own out of the object, or pass an instance of a class`;
  };
}

/** The initial states of all machines share one entry of the log, which has at most 4 MiB by default. */
const INITIAL_MAP_BYTES_MAX = 1 << 20;

const sloppyDefinitions = new WeakSet<object>();

/**
 * Checks the argument of `fromReducer`, and throws the errors that `fromReducer` lists. Returns the reducer that the nodes run.
 *
 * @param isCallerSloppy - whether the code that defines the machine is outside of strict mode.
 * @param values - all arguments of the call.
 */
export function checkDefinition(
  definition: GivenReducer,
  isCallerSloppy: boolean,
  values: ArrayLike<unknown>,
): AnyReducer {
  argument.checkArguments("fromReducer", ARGUMENTS, values);
  const { name, initial, apply, sessionEnded, timer } = definition;
  if (!("initial" in definition)) throw badField(name, `it needs "initial", the state of a new log`);
  const flaw = findHandlerFlaw(definition);
  if (flaw !== "") throw badField(name, flaw);
  if (timer !== undefined && (timer.dueMs ?? timer.dueDateMs) === undefined)
    throw badField(name, `its timer would never fire. Give it "dueMs" or "dueDateMs"`);
  refuseAsync(name, definition, ["apply", "query", "sessionEnded", "upgrade", "checkCommand", "versionFor"]);
  if (timer !== undefined) refuseAsync(name, timer, ["dueMs", "dueDateMs", "fire"]);
  for (const field of ["dates", "effects"] as const)
    if (typeof (definition[field] ?? false) !== "boolean") throw badField(name, `"${field}" must be true or false`);
  // This also freezes `initial`. A reducer may use it as a default, and must not change it either.
  checkState(initial, new WeakMap());
  checkInitialMaps(name, initial);
  checkSessionEndedSince(definition);
  const reducer = joinHandlers(definition);
  const steps = [apply, sessionEnded, timer?.fire, ...Object.values(definition.commands ?? {})];
  if (isCallerSloppy || steps.some(isSloppyFunction)) sloppyDefinitions.add(reducer);
  return reducer;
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
function checkSessionEndedSince({
  name,
  version,
  versionMin = version,
  sessionEnded,
  sessionEndedSince = versionMin < version ? undefined : version,
}: GivenReducer): void {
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
  return new QuorateError("BAD_OPTION", `Defining machine "${name}": ${what}.`, { outcome: "not-applied" });
}
