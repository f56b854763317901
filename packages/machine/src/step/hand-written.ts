/**
 * Gives a hand-written machine the guards that a reducer has, under the log rule `fixesSurroundings`.
 *
 * Such a machine changes its state in place, so a failure after its call would come too late. A random source therefore
 * throws at once, and its value never reaches the state. All replicas stop at the same point.
 */
import { guardCall, isMistakeOfReducer, type Method, runUniformly } from "@quorate/base";
import { type ExtendedDefinition, hasImmutableStates, type LogServices } from "../contract/extensions.ts";
import type { Restore, Shape, StateMachine } from "../contract/state-machine.ts";
import { belongsToApplication } from "../stops/stop-table.ts";

type GuardedLog = Required<Pick<LogServices, "entryTime">>;
type Members = Record<string | symbol, unknown>;

/** All replicas must get the same from these. */
const STEP_METHODS = [
  "apply",
  "undo",
  "dueMs",
  "advance",
  "dueMsFor",
  "advanceFor",
  "sessionEnded",
  "entriesLost",
  "upgrade",
];
/** These may use the real clock and random numbers, but must read the state in the zone and locale of the steps. */
const OTHER_METHODS = ["query", "forgetUndo", "needsMemory", "freesSpace", "coordinates", "upgradeInput"];

/** Returns what the log calls in place of `machine`. Any machine that is not hand-written stays as it is. */
export function guardMachine<S extends Shape, M extends StateMachine<S>>(
  definition: ExtendedDefinition<S>,
  machine: M,
  log: GuardedLog,
): M {
  if (!isHandWritten(definition)) return machine;
  const members = machine as unknown as Members;
  const guarded: Members = {};
  const define = (name: string, wrap: (method: Method) => Method): void => {
    const call: Method = (...values) => Reflect.apply(members[name] as Method, machine, values);
    guarded[name] = members[name] === undefined ? undefined : wrap(call);
  };
  for (const name of STEP_METHODS) define(name, (method) => guardStep(name, method, machine, log));
  for (const name of OTHER_METHODS) define(name, (method) => uniformly(method, log));
  define("image", (method) => withUniformResult(method, ["next", "release"], log));
  define("watch", (method) => withUniformResult(method, ["pull", "close"], log));
  // Private fields need the machine itself as `this`.
  const get = (_target: object, key: string | symbol): unknown => {
    const member = members[key];
    return typeof member === "function" ? member.bind(machine) : member;
  };
  return Object.setPrototypeOf(guarded, new Proxy({}, { get })) as M;
}

/** A restore may rebuild an index, which must be sorted as the steps have sorted it. */
export function beginRestore<S extends Shape>(
  definition: ExtendedDefinition<S>,
  log: GuardedLog,
  begin: () => Restore<StateMachine<S>>,
): Restore<StateMachine<S>> {
  if (!isHandWritten(definition)) return begin();
  return withUniformResult(begin, ["push", "end"], log)() as Restore<StateMachine<S>>;
}

export function isHandWritten<S extends Shape>(definition: ExtendedDefinition<S>): boolean {
  return belongsToApplication(definition.name) && !hasImmutableStates(definition as ExtendedDefinition);
}

function guardStep(name: string, method: Method, machine: { undo?(): void }, log: GuardedLog): Method {
  return (...values) => {
    const { dateMs, logTimeMs, isUniform } = log.entryTime;
    if (isUniform !== true) return method(...values);
    let hasReturned = false;
    try {
      return guardCall(name, { dateMs, logTimeMs, isUniform, changesInPlace: true }, () => {
        const result = method(...values);
        hasReturned = true;
        return result;
      });
    } catch (error) {
      // The machine has caught the error of a guard, and has completed a command that fails.
      if (hasReturned && name === "apply" && isMistakeOfReducer(error)) runUniformly(() => machine.undo?.());
      throw error;
    }
  };
}

function uniformly(method: Method, log: GuardedLog): Method {
  return (...values) => (log.entryTime.isUniform === true ? runUniformly(() => method(...values)) : method(...values));
}

/** Like `uniformly`, also for these methods of the object that `method` returns. */
function withUniformResult(method: Method, names: readonly string[], log: GuardedLog): Method {
  const create = uniformly(method, log);
  return (...values) => {
    const object = create(...values) as Readonly<Record<string, Method>>;
    return Object.fromEntries(names.map((name) => [name, uniformly((...given) => object[name]!(...given), log)]));
  };
}
