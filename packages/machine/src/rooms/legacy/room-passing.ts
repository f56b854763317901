import { isFirstWarning, isResourceFailure, QuorateError, warn } from "@quorate/base";
import type { LogServices } from "../../contract/extensions.ts";
import { rulesOf } from "../../contract/log-rules.ts";
import type { At, MachineContext } from "../../contract/state-machine.ts";
import { readRoomParameter, type RoomParameter } from "./room-parameter.ts";

const ROOM_INDEX = { apply: 3, sessionEnded: 3, fire: 2, query: 2 } as const;

type Name = keyof typeof ROOM_INDEX;
type Call = (...all: unknown[]) => unknown;
type Log = Pick<MachineContext, "logVersion"> & Pick<LogServices, "replay">;

interface Reducer {
  readonly name: string;
  readonly version: number;
  readonly timer?: object;
}

/** A function of a reducer. `call` is bound. */
function findFunction(reducer: Reducer, name: Name): { call: Call; parameter: RoomParameter } | null {
  const owner = (name === "fire" ? reducer.timer : reducer) as Partial<Record<Name, Call>> | undefined;
  const fn = owner?.[name];
  if (typeof fn !== "function") return null;
  return { call: fn.bind(owner), parameter: readRoomParameter(fn, ROOM_INDEX[name]) };
}

/**
 * Returns function `name` of a reducer. Its callers always pass `room`. The function gets it only where
 * the log version in force says so, because a further argument can change a result.
 */
export function passingRoom<Fn>(reducer: Reducer, name: Name, log: Log): Fn {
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
 * Call this before a reducer joins a log.
 *
 * @throws QuorateError `LOG_OLDER` if a function could change its results once the log passes `room`, or in
 * another build.
 */
export function checkRoomParameters(reducer: Reducer, { logVersion }: Log): void {
  for (const name of Object.keys(ROOM_INDEX) as Name[]) {
    const parameter = findFunction(reducer, name)?.parameter;
    if (parameter !== "unclear" && parameter !== "constant") continue;
    const parameters = { apply: "state, command, at", sessionEnded: "state, session, at", fire: "state, at" };
    const list = name === "query" ? "state, query" : parameters[name];
    const words =
      `"${name}" of machine "${reducer.name}" can see argument ${ROOM_INDEX[name] + 1}, in which this release passes the room, and 0.1.0 passed nothing. ` +
      `If it wants the room, declare it as (${list}, room). Otherwise wrap it: ${name}: (${list}) => yourFunction(${list})`;
    if (!rulesOf(logVersion).passesRoom || parameter === "constant") throw refusal(reducer, words);
    if (isFirstWarning(words))
      warn(Object.assign(new Error(words), { name: "QuorateWarning", code: "QUORATE_UNCLEAR_PARAMETER" }));
  }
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
  return new QuorateError("LOG_OLDER", "not-applied", `This program cannot go on: ${why}.`, { machine: name });
}
