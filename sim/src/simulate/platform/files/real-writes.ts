/** What a run says and remembers about its writes to real files. */
import { basename, dirname, join } from "node:path";
import { findDistantCallSite } from "../call-site.ts";
import { describeEscape, outsideOfRun, refuse, type RunScope } from "../context.ts";
import { realFs } from "../../files/real-files.ts";

export const WRITES_FILE = "writes to a real file";
export const OPEN_IT_WITHIN = "Open the file within the client or process, or use a synchronous call";
const FILES_OUTLAST_RUNS =
  "Real files get no faults, and outlast the run: if your code reads them, reset them in begin.";

/** The real files that are not the user's data. */
export const createdByRuns: Set<string> = new Set();

/** Called before a run writes to `path`. */
export function noteCreation(path: string): void {
  if (!realFs.existsSync(path) && realFs.existsSync(dirname(path)))
    createdByRuns.add(join(realFs.realpathSync(dirname(path)), basename(path)));
}

/** Warns of the first write in a run. */
export function noteRealWrite(run: RunScope, path: string): void {
  const { warnOfFile } = run;
  if (run.files.has(path)) return;
  noteCreation(path);
  if (warnOfFile === null || findDistantCallSite().isTooling) return;
  const warning = describeEscape(`writes to the real file "${path}"`, FILES_OUTLAST_RUNS);
  run.warnOfFile = null;
  outsideOfRun(() => warnOfFile(warning));
}

export function refuseRealWrite(): never {
  return refuse(WRITES_FILE, OPEN_IT_WITHIN);
}
