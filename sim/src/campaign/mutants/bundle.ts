import { join } from "node:path";
import { build, type Plugin } from "esbuild";

export interface BundleOptions {
  /** Contents to use in place of these files, by absolute path. */
  readonly replaced?: ReadonlyMap<string, string>;
  /** Code that runs first. */
  readonly banner?: string;
}

/**
 * Bundles a TypeScript file and its imports, except external libraries, and returns the path of the
 * JavaScript file. `folder` gets that file, and a relative `file` starts there.
 *
 * A bundle starts faster than TypeScript that tsx compiles while it loads. It also runs faster,
 * because tsx adds code that preserves the names of functions.
 */
export async function bundle(folder: string, file: string, options: BundleOptions = {}): Promise<string> {
  const { replaced = new Map<string, string>(), banner = "" } = options;
  const outfile = join(folder, "bundle.mjs");
  await build({
    absWorkingDir: folder,
    entryPoints: [file],
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node26",
    conditions: ["quorate-source"],
    external: ["esbuild", "fast-check"],
    logLevel: "silent",
    banner: { js: banner },
    plugins: [replacing(replaced)],
  });
  return outfile;
}

function replacing(replaced: ReadonlyMap<string, string>): Plugin {
  const paths = [...replaced.keys()].map((path) => RegExp.escape(path));
  return {
    name: "replacing",
    setup: (bundler) =>
      bundler.onLoad({ filter: new RegExp(`^(?:${paths.join("|")})$`) }, ({ path }) => ({
        contents: replaced.get(path)!,
        loader: "ts",
      })),
  };
}
