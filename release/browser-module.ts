import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { FOR_BROWSERS } from "./for-browsers.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** Builds `dist/browser.mjs`, the client library for browsers, as one ES module without imports. */
export async function buildBrowserModule(): Promise<void> {
  const { outputFiles } = await build({
    ...FOR_BROWSERS,
    entryPoints: [join(root, "packages/sdk/src/browser.ts")],
    minifySyntax: true,
  });
  mkdirSync(join(root, "dist"), { recursive: true });
  const file = join(root, "dist/browser.mjs");
  // Another process may read the file now, so replace it in one step.
  writeFileSync(`${file}.${process.pid}`, outputFiles[0]!.text);
  renameSync(`${file}.${process.pid}`, file);
}
