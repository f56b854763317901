/** Bundles the declarations that `tsc -b` made: one file for each entry point, and shared chunks in `types/`. */
import { readFileSync } from "node:fs";
import { isAbsolute } from "node:path";
import { build } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import { declarationsOf } from "./paths.ts";

/**
 * Returns the text of each file, by its path in `dist/`.
 *
 * @param entries - the source of each entry point, by its name in `dist/`.
 */
export async function bundleDeclarations(entries: ReadonlyMap<string, string>): Promise<ReadonlyMap<string, string>> {
  const { output } = await build({
    input: Object.fromEntries([...entries].map(([name, source]) => [`${name}.d`, declarationsOf(source)])),
    external: (specifier) => !isAbsolute(specifier) && !/^(?:\.|@quorate\/)/u.test(specifier),
    plugins: [dts({ dtsOnly: true, generator: "oxc", tsconfig: false })],
    experimental: { attachDebugInfo: "none" },
    checks: { pluginTimings: false },
    onLog(_level, { message }) {
      throw new Error(message);
    },
    write: false,
    output: {
      chunkFileNames: "types/[hash].d.ts",
      minifyInternalExports: false,
      postBanner: ({ isEntry, name }) => (isEntry ? readOpeningComment(entries.get(name.slice(0, -2))!) : ""),
    },
  });
  return new Map(output.filter((file) => file.type === "chunk").map(({ fileName, code }) => [fileName, code]));
}

function readOpeningComment(source: string): string {
  return /^\/\*\*.*?\*\//su.exec(readFileSync(source, "utf8"))?.[0] ?? "";
}
