/** Guards the real files where no overlay can take a write. */
import fs from "node:fs";
import { resolve } from "node:path";
import v8 from "node:v8";
import { isWithin, WRITE_FLAGS } from "../../files/file-system.ts";
import { findFiles } from "./process-files.ts";
import { noteRealWrite, OPEN_IT_WITHIN, refuseRealWrite, WRITES_FILE } from "./real-writes.ts";
import { findDistantCallSite } from "../call-site.ts";
import { outsideOfRun, refuse, reportEscape, type RunScope } from "../context.ts";
import type { Patch, PatchedCall } from "../patches.ts";
import { realProcess } from "../real-process.ts";
import { type Path, textOf } from "./encoding.ts";

export const NEEDS_NODE = "Only Node, without its permission model, can simulate files";

const CHANGES_FIRST = /^(?:write|append|[fl]?(?:chmod|chown|utimes|truncate)|rm|unlink|mkd|mkstemp)/u;
const CHANGES_SECOND = /^(?:copyFile|cp|link|rename|symlink)/u;

const runsOfStreams = new WeakMap<object, RunScope>();

export function listGuards(): Patch[] {
  const refuseDump = (): never => refuse(WRITES_FILE, "Write heap snapshots and reports outside of the simulation");
  return [
    { target: fs.WriteStream.prototype, names: ["once"], handle: noteStream },
    { target: fs.WriteStream.prototype, names: ["write", "end"], handle: guardStream },
    { target: v8, names: ["writeHeapSnapshot"], handle: (call) => (isIsolated() ? refuseDump() : call.proceed()) },
    {
      target: realProcess.report,
      names: ["writeReport"],
      handle: (call) => (isIsolated() ? refuseDump() : call.proceed()),
    },
  ];
}

/** For a call of the binding by a state machine, or other code of the nodes. */
export function guardOutsideOfProcess(name: string, call: PatchedCall, isSynchronous: boolean): unknown {
  const { context, values, proceed } = call;
  const file = findWritten(name, values);
  if (file === undefined) return proceed();
  if (!isSynchronous) return findDistantCallSite().isTooling ? outsideOfRun(proceed) : refuseRealWrite();
  const path = typeof file === "number" ? context.run.volumes.real.adopt(file).path : textOf(file as Path);
  if (!name.startsWith("mkd")) noteRealWrite(context.run, path);
  return proceed();
}

/** For platforms that have no binding. There, an isolated life can write only synchronously, and only to its shared folders. */
export function listGuardsWithoutBinding(): Patch[] {
  const guard = (name: string, { values, proceed }: PatchedCall): unknown => {
    const access = findFiles()?.settings.access;
    const file = findWritten(name, values);
    if (access?.kind !== "isolated" || file === undefined || typeof file === "number") return proceed();
    const paths = name.startsWith("rename") ? [values[0], file] : [file];
    const isShared = paths.every((path) => access.sharedFolders.some((each) => isWithin(resolve(String(path)), each)));
    if (isShared && name.endsWith("Sync")) return proceed();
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

function isIsolated(): boolean {
  return findFiles()?.settings.access.kind === "isolated";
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
