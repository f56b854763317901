import assert from "node:assert/strict";
import { test } from "node:test";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

/** The test adds this before the members change, so that the work has to move. */
const TRANSFERS = `for (const id of [1, 2]) await nodes[id - 1]!.members.handOver(id);\n`;

test("the program of the page on embedding works on the leader, changes the members, deploys on empty disks, and ends by itself", async () => {
  const program = examplesOf("guide/embedding.md").join("").replace("peers.set(4", `${TRANSFERS}$&`);
  await using folder = exampleFolder();
  const { code, stdout, stderr } = await runExample(folder.path, program, []);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /isReady: false, reason: 'not a member.*after the deploy: hello/su);
  const lines = stdout.split("\n");
  const voters = lines.filter((line) => line.startsWith("voters")).map((line) => line.replace(/\D/gu, ""));
  assert.deepEqual(voters, ["1234", "123"]);
  for (const id of [1, 2]) {
    const work = lines.filter((line) => line.startsWith(`node ${id} `)).join("");
    assert.match(work, /^(?:node \d starts its worknode \d stops its work)+$/u);
  }
});
