import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { finished } from "../quorate/command.ts";
import { ROOT } from "./find.ts";

/** Each has a hook, so that it gets a process of its own. */
const BODIES = {
  passes: `test("passes", () => {});`,
  fails: `test("fails", () => { throw new Error("on purpose"); });`,
  skips: `test("skips", { skip: "a program is missing" }, () => {});`,
  "fails-at-exit": `test("fails at exit", () => {}); process.on("exit", () => (process.exitCode = 3));`,
};

test("a second run skips only the file that has passed whole, and CI skips none", async (t) => {
  const folder = mkdtempSync(join(ROOT, "example-"));
  const records = join(ROOT, "node_modules/.cache/passed", folder.slice(ROOT.length));
  t.after(() => [folder, records].forEach((path) => rmSync(path, { recursive: true, force: true })));
  for (const [name, body] of Object.entries(BODIES))
    writeFileSync(
      join(folder, `${name}.test.ts`),
      `import { after, test } from "node:test";\nafter(() => {});\n${body}`,
    );
  const run = async (CI: string) => {
    const env = { ...process.env, CI, NODE_TEST_CONTEXT: undefined, QUORATE_FAILURES: undefined };
    const args = ["--import", "tsx", "test/run.ts", "--no-build", folder];
    const { code, stdout } = await finished(spawn(process.execPath, args, { cwd: ROOT, env }));
    assert.equal(code, 1, stdout);
    assert.match(stdout, /^ +[\d.]+ +[\d.]+ {2}all folders$/mu);
    return stdout;
  };
  assert.match(await run(""), /✔ passes/u);
  const second = await run("");
  assert.match(second, /^Skipped 1 of 4 files/mu);
  assert.doesNotMatch(second, /✔ passes/u);
  assert.match(await run("true"), /✔ passes/u);
});
