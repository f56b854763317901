import { fileURLToPath } from "node:url";
import { build } from "esbuild";

/** Returns the program of a runner, or of its watchdog. Each is one small file, because a call may wait for its start. */
export async function buildRunner(name: "main" | "watchdog", external: string[]): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL(`../packages/server/src/app/runner/${name}.ts`, import.meta.url))],
    bundle: true,
    format: "cjs",
    platform: "node",
    target: "node20",
    conditions: ["quorate-source"],
    tsconfig: fileURLToPath(new URL("../tsconfig.base.json", import.meta.url)),
    supported: { "dynamic-import": false },
    external,
    write: false,
  });
  return outputFiles[0]!.text;
}
