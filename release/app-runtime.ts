import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { FOR_BROWSERS } from "./for-browsers.ts";

/** Returns what a deployed application imports as `quorate`: a script that defines `$quorate`. */
export async function buildAppRuntime(): Promise<string> {
  const { outputFiles } = await build({
    ...FOR_BROWSERS,
    entryPoints: [fileURLToPath(new URL("../packages/app/src/runtime/bundled.ts", import.meta.url))],
    format: "iife",
    globalName: "$quorate",
    // Each group keeps it in its snapshots.
    minify: true,
    banner: { js: '"use strict"; // Quorate, under the MIT licence' },
    define: { "process.env.NODE_ENV": '"production"' },
  });
  return outputFiles[0]!.text;
}
