import { createRequire } from "node:module";
import { dirname, resolve } from "node:path";
import { QuorateError } from "@quorate/base";
import type * as Esbuild from "esbuild";

/** The oldest that was tried with success. 0.16 leaves `Math.random()` in the bundle without a word, so replicas would differ. */
const VERSION_MIN = "0.17.19";

/**
 * Returns the first usable esbuild beside `file`, in the working folder, or beside Quorate, which may be installed
 * globally or linked.
 *
 * @throws QuorateError `BAD_OPTION` if there is none, or only older ones.
 */
export function findEsbuild(file: string): typeof Esbuild {
  let tooOld: string | undefined;
  for (const from of [resolve(file), resolve("package.json"), import.meta.url]) {
    const load = createRequire(from);
    let path: string;
    try {
      path = load.resolve("esbuild");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "MODULE_NOT_FOUND") continue;
      throw error;
    }
    const esbuild = load(path) as typeof Esbuild;
    if (esbuild.version.localeCompare(VERSION_MIN, "en", { numeric: true }) >= 0) return esbuild;
    tooOld ??= `${path} has version ${esbuild.version}`;
  }
  const message =
    `To bundle ${file}, Quorate needs esbuild ${VERSION_MIN} or later, but ${tooOld ?? `${dirname(resolve(file))} has none`}. ` +
    "Install it in your project: npm install --save-dev esbuild@latest";
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { file } });
}
