import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { releaseTest } from "../abridged.ts";
import { finished } from "../quorate/command.ts";
import { V8_FLAGS } from "../v8-flags.ts";
import { exampleFolder, examplesOf, reportOf, runExample } from "./run-examples.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

function run(file: string): ReturnType<typeof finished> {
  return finished(spawn(process.execPath, [...V8_FLAGS, ...process.execArgv, file], { cwd: root }));
}

releaseTest("the bank's two mistakes are found and made small, and the bank without them holds", async () => {
  const { stdout, stderr } = await run("examples/bank-sim.ts");
  assert.match(stdout, /^counts in memory: D5 in seed \d+: .*\n.*bank\.call.*bank-sim\.ts:\d+/mu, stderr);
  assert.match(stdout, /^reads, then writes: U1 in seed \d+: the accounts hold \d+ together, not 300$/mu);
  assert.match(stdout, /^one command a transfer: held in 20 runs$/mu);
});

test("the guide's bug is found, and its amount shrinks to one cent", async () => {
  await using folder = exampleFolder();
  const report = reportOf(await runExample(folder.path, examplesOf("guide/simulate.md")[0]!, []));
  assert.match(report, /^U1 in seed \d+: the accounts hold -1 together\n.* draws 1 .*\n.*ann", -1.*\n.*\n$/u);
});

releaseTest("the guide's transaction mends that bug", async () => {
  await using folder = exampleFolder();
  const [, transaction] = /```ts ignore\n(.*?)```/su.exec(readFileSync(join(root, "docs/guide/simulate.md"), "utf8"))!;
  const mended = examplesOf("guide/simulate.md")[0]!
    .replace("{ QuorateError }", "{ operation, QuorateError }")
    .replace(/await q\.kv\.increment.*\n.*\n/u, transaction!)
    .replace("clients:", "seeds: 4, clients:");
  const { code, stderr } = await runExample(folder.path, mended, []);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /no failure in 4 runs.*unknown outcomes: [1-9]/su);
});

releaseTest("the guide's scripted pause loses the lock", async () => {
  await using folder = exampleFolder();
  const { code, stderr } = await runExample(folder.path, examplesOf("guide/simulate.md")[1]!, []);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /no failure in 1 run with 1 call, .*locks lost: 1/su);
});
