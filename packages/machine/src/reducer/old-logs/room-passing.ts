/**
 * Decides which functions of a reducer get `room` in a log without the rule `alwaysPassesRoom`. The releases that wrote
 * such logs read that from the source of each function, and a further argument can change a result.
 */
import { isFirstWarning, isResourceFailure, QuorateError, warn } from "@quorate/base";
import type { LogServices } from "../../contract/extensions.ts";
import { rulesOf } from "../../contract/log-rules.ts";
import type { At, MachineContext } from "../../contract/state-machine.ts";
import type { RoomFunctions } from "../definition.ts";
import { readRoomParameter, type RoomParameter } from "./room-parameter.ts";

const ROOM_INDEX = { apply: 3, sessionEnded: 3, fire: 2, query: 2 } as const;
/** The parameters before `room`. */
const PARAMETERS = {
  apply: "state, command, at",
  sessionEnded: "state, session, at",
  fire: "state, at",
  query: "state, query",
} as const;

type Name = keyof typeof ROOM_INDEX;
type Call = (...all: unknown[]) => unknown;
type Log = Pick<MachineContext, "logVersion"> & Pick<LogServices, "replay">;

interface Reducer {
  readonly name: string;
  readonly version: number;
  readonly timer?: object | undefined;
}

/** A function of a reducer. `call` is bound. */
function findFunction(reducer: Reducer, name: Name): { call: Call; parameter: RoomParameter } | null {
  const owner = (name === "fire" ? reducer.timer : reducer) as Partial<Record<Name, Call>> | undefined;
  const fn = owner?.[name];
  if (typeof fn !== "function") return null;
  return { call: fn.bind(owner), parameter: readRoomParameter(fn, ROOM_INDEX[name]) };
}

/** Returns the functions of a reducer. Each drops its argument `room` if the log version in force did not pass it. */
export function withOldArguments<State, Command, Result, Query, Answer>(
  reducer: Reducer & RoomFunctions<State, Command, Result, Query, Answer>,
  log: Log,
): RoomFunctions<State, Command, Result, Query, Answer> {
  return {
    apply: passingRoom(reducer, "apply", log),
    sessionEnded: passingRoom(reducer, "sessionEnded", log),
    query: passingRoom(reducer, "query", log),
    timer: { fire: passingRoom(reducer, "fire", log) },
  };
}

function passingRoom<Fn>(reducer: Reducer, name: Name, log: Log): Fn {
  const found = findFunction(reducer, name);
  if (found === null || found.parameter === "unused") return found?.call as Fn;
  const { call, parameter } = found;
  const index = ROOM_INDEX[name];
  const passing: Call = (...all) => {
    const { passesRoom, passesRoomOverDefaults } = rulesOf(log.logVersion);
    if (passesRoomOverDefaults || (passesRoom && parameter !== "own")) return call(...all);
    if (parameter !== "room") return call(...all.slice(0, index));
    if (name === "query") return call(...all);
    try {
      return call(...all.slice(0, index));
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
      // The code of an older version of the machine has not needed the room.
      if ((all[index - 1] as At).version < reducer.version) return call(...all);
      // Release 0.1.0 has failed here too, but only if it ran this code. Commit db6003e8 passed the room.
      if (log.replay?.isInherited === true && succeeds(() => call(...all)))
        log.replay.refusal ??= needsRoom(reducer, name);
      throw error;
    }
  };
  return passing as Fn;
}

/**
 * Call this before a reducer joins a log. It warns of a function that the upgrade of the log will give another argument.
 *
 * @throws QuorateError `LOG_OLDER` if the source of a function does not show which arguments the old entries had.
 */
export function checkRoomParameters(reducer: Reducer, { logVersion }: Log): void {
  const { passesRoom, alwaysPassesRoom } = rulesOf(logVersion);
  if (alwaysPassesRoom) return;
  for (const name of Object.keys(ROOM_INDEX) as Name[]) {
    const parameter = findFunction(reducer, name)?.parameter ?? "unused";
    if (parameter === "unused" || parameter === "room") continue;
    const list = PARAMETERS[name];
    const subject = `"${name}" of machine "${reducer.name}"`;
    const position = `argument ${ROOM_INDEX[name] + 1}`;
    const wrapper = `${name}: (${list}) => yourFunction(${list})`;
    if (parameter === "own") {
      const words = `${subject} has an optional parameter of its own as ${position}. Once the upgrade of Quorate is complete, it gets the room there instead of its default. Wrap it now: ${wrapper}`;
      warnOnce("QUORATE_OWN_PARAMETER", words);
      continue;
    }
    const words =
      `${subject} can see ${position}, in which this release passes the room, and 0.1.0 passed nothing. ` +
      `If it wants the room, declare it as (${list}, room). Otherwise wrap it: ${wrapper}`;
    if (!passesRoom || parameter === "constant") throw refusal(reducer, words);
    warnOnce("QUORATE_UNCLEAR_PARAMETER", words);
  }
}

function warnOnce(code: string, words: string): void {
  if (isFirstWarning(words)) warn(Object.assign(new Error(words), { name: "QuorateWarning", code }));
}

function succeeds(call: () => unknown): boolean {
  try {
    call();
    return true;
  } catch (error) {
    if (isResourceFailure(error)) throw error;
    return false;
  }
}

function needsRoom(reducer: Reducer, name: Name): QuorateError {
  const { version } = reducer;
  return refusal(
    reducer,
    `"${name}" of machine "${reducer.name}" needs its room for an entry in the format of 0.1.0, and the log does not say whether that call had one. ` +
      `Set "version: ${version + 1}", with "versionMin" and "versionFor". The function then gets the room. While at.version is ${version}, it must do what it did then: throw, if the call failed`,
  );
}

function refusal({ name }: Reducer, why: string): QuorateError {
  return new QuorateError("LOG_OLDER", `This program cannot go on: ${why}.`, {
    outcome: "not-applied",
    detail: { machine: name },
  });
}
