/** Guards the real files where no overlay can take a write. */
import fs, { type PathLike } from "node:fs";
import { resolve } from "node:path";
import v8 from "node:v8";
import { WRITE_FLAGS } from "../../files/file-system.ts";
import { withoutLinks } from "../../files/real-files.ts";
import { mayWrite, OPEN_IT_WITHIN, refuseRealWrite, WRITES_FILE } from "./real-writes.ts";
import { findDistantCallSite } from "../call-site.ts";
import { outsideOfRun, refuse, reportEscape, type RunScope } from "../context.ts";
import type { Patch, PatchedCall } from "../patches.ts";
import { realProcess } from "../real-process.ts";
import { validPathOf } from "./encoding.ts";

export const NEEDS_NODE = "Only Node, without its permission model, can simulate files";

const CHANGES_FIRST = /^(?:write|append|[fl]?(?:chmod|chown|utimes|truncate)|rm|unlink|mkd|mkstemp)/u;
const CHANGES_SECOND = /^(?:copyFile|cp|link|rename|symlink)/u;

const runsOfStreams = new WeakMap<object, RunScope>();

export function listGuards(): Patch[] {
  const refuseDump = (): never => refuse(WRITES_FILE, "Write heap snapshots and reports outside of the simulation");
  return [
    { target: fs.WriteStream.prototype, names: ["once"], handle: noteStream },
    { target: fs.WriteStream.prototype, names: ["write", "end"], handle: guardStream },
    { target: v8, names: ["writeHeapSnapshot"], handle: refuseDump },
    {
      target: realProcess.report,
      names: ["writeReport"],
      handle: refuseDump,
    },
  ];
}

/** For a call of the binding by a state machine, or other code of the nodes. */
export function guardOutsideOfProcess(name: string, call: PatchedCall, isSynchronous: boolean): unknown {
  const { context, values, proceed } = call;
  const { run } = context;
  if (findWritten(name, values) === undefined) return proceed();
  if (isSynchronous && isAllowed(run, run.volumes.sharedFolders, name, values)) return proceed();
  if (findDistantCallSite().isTooling) return outsideOfRun(proceed);
  return refuse(WRITES_FILE, "Outside of clients and processes, write synchronously to one of sharedFolders");
}

/** For platforms that have no binding. There, a life can write only synchronously, and only to its shared folders. */
export function listGuardsWithoutBinding(): Patch[] {
  const guard = (name: string, { context: { run, process }, values, proceed }: PatchedCall): unknown => {
    const file = findWritten(name, values);
    if (file === undefined || typeof file === "number") return proceed();
    const { sharedFolders } = process?.files ?? run.volumes;
    if (name.endsWith("Sync") && isAllowed(run, sharedFolders, name, values)) return proceed();
    if (findDistantCallSite().isTooling) return outsideOfRun(proceed);
    return refuse(WRITES_FILE, `${NEEDS_NODE}. Here, write synchronously to one of sharedFolders`);
  };
  return [fs, fs.promises].flatMap((target) =>
    Object.keys(target)
      .filter((name) => name.startsWith("open") || CHANGES_FIRST.test(name) || CHANGES_SECOND.test(name))
      .map((name): Patch => ({ target, names: [name], handle: (call) => guard(name, call) })),
  );
}

/** Returns the path or descriptor that a function of `node:fs` or of its binding changes, unless that is the output. */
function findWritten(name: string, [first, second]: readonly unknown[]): unknown {
  if (/^open(?:Sync|FileHandle)?$/u.test(name)) {
    const writes = typeof second === "string" ? /[wa+]/u.test(second) : (Number(second) & WRITE_FLAGS) !== 0;
    return writes ? first : undefined;
  }
  if (CHANGES_SECOND.test(name)) return second;
  return CHANGES_FIRST.test(name) && first !== 1 && first !== 2 ? first : undefined;
}

/** Whether all paths that a call changes lie in `sharedFolders`, or belong to the simulator. */
function isAllowed(run: RunScope, sharedFolders: readonly string[], name: string, values: readonly unknown[]): boolean {
  const file = findWritten(name, values);
  const paths = /^(?:rename|link)/u.test(name) ? [values[0], file] : [file];
  return paths.every((each) => {
    if (typeof each === "number") return mayWrite(run, sharedFolders, run.volumes.real.adopt(each).path);
    return mayWrite(run, sharedFolders, withoutLinks(resolve(validPathOf(each as PathLike))));
  });
}

/** The constructor of a stream waits for this event. */
function noteStream({ context, self, values: [event], proceed }: PatchedCall): unknown {
  if (typeof event === "symbol" && event.description === "kConstruct") runsOfStreams.set(self as object, context.run);
  return proceed();
}

/** Drops a write to a stream of the test. An exception would leave it corked, or in the middle of a write. */
function guardStream({ context, self, proceed }: PatchedCall): unknown {
  if (runsOfStreams.get(self as object) === context.run) return proceed();
  if (findDistantCallSite().isTooling) return outsideOfRun(proceed);
  if (context.process === undefined) refuseRealWrite();
  reportEscape(WRITES_FILE, OPEN_IT_WITHIN);
  return true;
}
