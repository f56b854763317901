import { join } from "node:path";
import { build } from "esbuild";

/**
 * Bundles a TypeScript file and its imports, except external libraries, and returns the path of the
 * JavaScript file. `folder` is a copy of the sources that `withPlanted` created.
 *
 * A bundle starts faster than TypeScript that tsx compiles while it loads. It also runs faster,
 * because tsx adds code that preserves the names of functions.
 */
export async function bundle(folder: string, file: string): Promise<string> {
  const outfile = join(folder, "bundle.mjs");
  await build({
    absWorkingDir: folder,
    entryPoints: [file],
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node20",
    conditions: ["quorate-source"],
    external: ["esbuild", "fast-check"],
    logLevel: "silent",
  });
  return outfile;
}
