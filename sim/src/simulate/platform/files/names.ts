/** How faults and reports name files. */
import { basename, relative } from "node:path";
import { outsideOfRun } from "../context.ts";
import { isWithin } from "../../files/file-system.ts";
import type { FileStep } from "../../files/settings.ts";

/** Relative to the test's working directory, if it lies within that. */
export function showPath(path: string): string {
  const cwd = outsideOfRun(() => process.cwd());
  return isWithin(path, cwd) ? relative(cwd, path) || "." : path;
}

/** Such as `renames state.tmp to state`. */
export function showStep({ verb, from, path }: FileStep): string {
  return `${verb} ${from === undefined ? "" : `${showPath(from)} to `}${showPath(path)}`;
}

/** The key of the delays of an asynchronous call. `file` is its first argument. */
export function siteOf(name: string, file?: unknown): string {
  return typeof file === "string" ? `${name} ${topicOfPath(file)}` : name;
}

/** Without ids and counters, so that the step at a temporary file keeps its site when shrinking changes the run. */
export function topicOfPath(path: string): string {
  return basename(path).replace(/[\w-]+/gu, (word) => (/\d/u.test(word) ? "*" : word));
}
