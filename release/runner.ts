import { fileURLToPath } from "node:url";
import { build } from "esbuild";

/** Node makes these global for a program on standard input. Deployed code must not find them. */
const SCRIPT_GLOBALS = ["require", "module", "exports", "__filename", "__dirname"];

/** Returns the program of a runner, with its watchdog. It loads no file, because the installation may be gone. */
export async function buildRunner(): Promise<string> {
  const main = await bundle("main", { WATCHDOG_PROGRAM: JSON.stringify(await bundle("watchdog", {})) });
  const hideGlobals = SCRIPT_GLOBALS.map((name) => `delete globalThis.${name};`).join(" ");
  return `(function (require) {\n"use strict";\n${hideGlobals}\n${main}})(require);\n`;
}

async function bundle(name: "main" | "watchdog", define: Record<string, string>): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL(`../packages/server/src/app/runner/${name}.ts`, import.meta.url))],
    bundle: true,
    format: "cjs",
    platform: "node",
    target: "node26",
    conditions: ["quorate-source"],
    tsconfig: fileURLToPath(new URL("../tsconfig.base.json", import.meta.url)),
    supported: { "dynamic-import": false },
    // This entry of cbor-x does not look for its native add-on.
    alias: { "cbor-x": fileURLToPath(new URL("index.js", import.meta.resolve("cbor-x"))) },
    define,
    write: false,
  });
  return outputFiles[0]!.text;
}
