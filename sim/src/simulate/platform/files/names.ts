/** How faults and reports name files. */
import { basename, relative } from "node:path";
import { outsideOfRun } from "../context.ts";
import { isWithin } from "../../files/file-system.ts";

/** Relative to the test's working directory, if it lies within that. */
export function showPath(path: string): string {
  const cwd = outsideOfRun(() => process.cwd());
  return isWithin(path, cwd) ? relative(cwd, path) || "." : path;
}

/** Without ids and counters, so that the step at a temporary file keeps its site when shrinking changes the run. */
export function topicOfPath(path: string): string {
  return basename(path).replace(/[\w-]+/gu, (word) => (/\d/u.test(word) ? "*" : word));
}
