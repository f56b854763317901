/** Runs bundles in this process. There is no sandbox: the guards are against mistakes. */
import { compileFunction } from "node:vm";
import { type AppCode, ASYNC_GUARD } from "@quorate/app";
import { resourceFailure } from "@quorate/base";
import { findRefusal, findUnreadiness } from "@quorate/machine";

/** Each loop of a bundle calls this function once per iteration, and each function once per call. */
export const LOOP_GUARD = "$quorateLoop";
/** Gets each object whose member may depend on the time zone or language of the node, and the name of that member. */
export const LOCAL_GUARD = "$quorateLocal";
/** The last line of a bundle begins with this, and goes on with its `SourceLines` as JSON. */
export const LINES_MARK = "//# lines=";
/**
 * A node that hangs could take no corrected deploy, and a time limit of `vm` costs more than a call. An endless loop
 * that keeps what it creates must end before the memory does.
 */
const ITERATIONS_MAX = 1_000_000;
const FILE_NAME = "quorate-bundle";
const FRAME = new RegExp(`${FILE_NAME}:(\\d+):`, "gu");

/** For each file of the application: its lines, by the line of the bundle. Libraries are left out. */
export type SourceLines = Readonly<Record<string, Readonly<Record<number, number>>>>;

/** Errors of the code get their file and line. An endless loop ends like a lack of stack (deploy rule 5). */
export function loadCode(code: string): AppCode {
  let left = ITERATIONS_MAX;
  let tooLong: Error | null = null;
  const countIteration = (): void => {
    if (--left >= 0) return;
    tooLong ??= resourceFailure(`a call ran more than ${ITERATIONS_MAX} loop iterations and functions`);
    throw tooLong;
  };
  const guard = <T>(run: () => T): T => {
    left = ITERATIONS_MAX;
    tooLong = null;
    try {
      const result = run();
      // The code may have caught the error.
      if (left < 0) countIteration();
      return result;
    } catch (error) {
      throw addSourceLine(code, tooLong ?? error);
    }
  };
  const start = compileFunction(code, [LOOP_GUARD, ASYNC_GUARD, LOCAL_GUARD], { filename: FILE_NAME });
  const app = guard(() => start(countIteration, refuseAsync, refuseLocal) as AppCode);
  return {
    manifest: app.manifest,
    call: (stored, method, input, host) => guard(() => app.call(stored, method, input, host)),
    query: (stored, name, input, host) => guard(() => app.query(stored, name, input, host)),
    present: (stored, key, shown) => guard(() => app.present(stored, key, shown)),
  };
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
  const files = Object.entries(JSON.parse(code.slice(code.lastIndexOf(LINES_MARK) + LINES_MARK.length)) as SourceLines);
  for (const [, line] of String(error.stack).matchAll(FRAME)) {
    const [file, lines] = files.find(([, each]) => Object.hasOwn(each, line!)) ?? [];
    if (lines === undefined) continue;
    const place = ` (${file}:${lines[Number(line)]})`;
    // The code may throw one object again and again, or a frozen one.
    if (!String(error.message).endsWith(place)) Reflect.set(error, "message", error.message + place);
    break;
  }
  return error;
}
