import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { freePorts } from "quorate";

import { finished } from "../quorate/command.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** No release of Node runs an enum without a compiler. */
const MACHINE = `import { fromReducer } from "quorate";
  enum Start { Zero }
  export const m = fromReducer({ name: "m", version: 1, initial: Start.Zero, apply: (s: number) => [s, s] });`;

test("--machine FILE.ts uses tsx if the project has it, and otherwise says what to do", async (context) => {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-typescript-"));
  context.after(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, "node_modules"));
  const install = (name: string) => symlinkSync(join(ROOT, "node_modules", name), join(cwd, "node_modules", name));
  for (const name of readdirSync(join(ROOT, "node_modules"))) if (name !== "tsx" && name !== "quorate") install(name);
  for (const name of ["package.json", "bin", "dist"])
    cpSync(join(ROOT, name), join(cwd, "node_modules/quorate", name), { recursive: true });
  writeFileSync(join(cwd, "m.ts"), MACHINE);
  const [port] = await freePorts(1);
  const args = `serve --cluster c --id 1 --data data --peers 1=127.0.0.1:${port} --machine m.ts`.split(" ");
  const serve = () => spawn(process.execPath, ["node_modules/quorate/bin/quorate.js", ...args], { cwd });

  writeFileSync(join(cwd, "package.json"), "{}");
  assert.match((await finished(serve())).stderr, /m\.ts cannot be imported: .*npm install tsx/u);
  install("tsx");
  for (const type of ["commonjs", "module"]) {
    writeFileSync(join(cwd, "package.json"), JSON.stringify({ type }));
    const node = serve();
    const ended = finished(node);
    await Promise.race([once(node.stdout, "data"), ended]);
    node.kill();
    const { stdout, stderr } = await ended;
    assert.match(stdout, /node 1 serves/u, stderr);
  }
});
