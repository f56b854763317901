/** Runs bundles in this process. There is no sandbox. */
import { compileFunction } from "node:vm";
import type { AppCode } from "@quorate/app";
import { resourceFailure } from "@quorate/base";
import { findRefusal, findUnreadiness } from "@quorate/machine";
import { BUNDLE_NAME, framesOf, nameFirstPlace } from "./source-places.ts";

/** A step of an old log must fail at the same count as it did. */
const ITERATIONS_MAX = 1_000_000;

/** Bundles that were made for steps call `count` and `checkLocal`. */
export interface Guards {
  /** Called for each iteration of a loop, and each call of a function. */
  count(): void;
  /** Gets each object whose member may depend on the time zone or language of the node, and returns it. */
  checkLocal(target: unknown, member: string): unknown;
  /** Runs the top level, or one call. */
  around<T>(run: () => T): T;
}

/** Errors of the code get their file and line. */
export function loadCode(code: string, guards: Guards = guardsOfSteps()): AppCode {
  const guard = <T>(run: () => T): T => {
    try {
      return guards.around(run);
    } catch (error) {
      throw addSourceLine(code, error);
    }
  };
  const start = compileFunction(code, ["$quorateLoop", "$quorateAsync", "$quorateLocal"], { filename: BUNDLE_NAME });
  const app = guard(() => start(guards.count, refuseAsync, guards.checkLocal) as AppCode);
  return {
    manifest: app.manifest,
    takesChunks: app.takesChunks === true,
    call: (stored, method, input, host) => guard(() => app.call(stored, method, input, host)),
    query: (stored, name, input, host) => guard(() => app.query(stored, name, input, host)),
    present: (stored, key, shown) => guard(() => app.present(stored, key, shown)),
  };
}

/** In a step, an endless loop ends like a lack of stack (deploy rule 5). */
function guardsOfSteps(): Guards {
  let left = ITERATIONS_MAX;
  let tooLong: Error | null = null;
  const count = (): void => {
    if (--left >= 0) return;
    tooLong ??= resourceFailure(`a call ran more than ${ITERATIONS_MAX} loop iterations and functions`);
    throw tooLong;
  };
  const around = <T>(run: () => T): T => {
    left = ITERATIONS_MAX;
    tooLong = null;
    try {
      const result = run();
      // The code may have caught the error.
      if (left < 0) count();
      return result;
    } catch (error) {
      throw tooLong ?? error;
    }
  };
  return { count, around, checkLocal: refuseLocal };
}

function refuseAsync(): never {
  throw new TypeError("a room cannot call an async function. Add a job for such work");
}

function refuseLocal(target: unknown, member: string): unknown {
  if (/locale/iu.test(member))
    throw new TypeError(`a room cannot use ${member}: the nodes may have different languages`);
  if (!(target instanceof Date)) return target;
  throw new TypeError(`a room cannot use ${member}: the nodes may be in different time zones. Use the methods for UTC`);
}

/** Only messages change, which replicas do not compare. */
function addSourceLine(code: string, error: unknown): unknown {
  if (!(error instanceof Error) || findRefusal(error) !== null || findUnreadiness(error) !== null) return error;
  const place = nameFirstPlace(code, framesOf(String(error.stack)));
  // The code may throw one object again and again, or a frozen one.
  if (!String(error.message).endsWith(place)) Reflect.set(error, "message", error.message + place);
  return error;
}
