import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { BIN, finished } from "../quorate/command.ts";
import { exampleFolder, examplesOf } from "./run-examples.ts";

test("a long search finds both bugs of the guide's till", async () => {
  await using folder = exampleFolder();
  writeFileSync(join(folder.path, "till.test.ts"), examplesOf("guide/long-searches.md")[0]!);
  const args = [BIN, "simulate", "till.test.ts", "--seeds=100", "--jobs=1"];
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const { code, stdout, stderr } = await finished(spawn(process.execPath, args, { cwd: folder.path, env }));
  assert.equal(code, 1, stderr);
  assert.match(stdout, /^U1 in seed \d+: \d+ cents were rounded$/mu);
  assert.match(
    stdout,
    /^U1 in seed \d+: 9\d\d cents were booked twice\n.*till\.test\.ts:6\)\nSeen in \d+ runs?\. Replay: /mu,
  );
  assert.match(stdout, /^2 distinct failures in 100 runs/mu);
});
