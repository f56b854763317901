import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect, saveSnapshot, startTestCluster } from "quorate";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

test("the programs on the page on dates and effects print what they say, and their cluster can be saved", async () => {
  const [machine, program, till, follower, ...others] = examplesOf("low-level/dates-and-effects.md");
  assert.equal(others.length, 0);
  await using folder = exampleFolder();
  const file = join(folder.path, "holds.ts");
  writeFileSync(file, machine!);
  const tillFile = join(folder.path, "till.ts");
  writeFileSync(tillFile, till!);
  await using cluster = await startTestCluster({ nodes: 1, machines: [file, tillFile] });
  const { code, stdout, stderr } = await runExample(folder.path, program!, cluster.endpoints);
  assert.equal(code, 0, stderr);
  assert.equal(stdout, "Ann has lost seat A1\n");
  const followed = await runExample(folder.path, follower!, cluster.endpoints);
  assert.deepEqual([followed.stderr, followed.stdout], ["", "1 500\n2 750\n"]);
  await using q = connect(cluster.endpoints);
  const saved = await saveSnapshot(q, { endpoints: cluster.endpoints, file: join(folder.path, "saved") });
  assert.ok(saved.keyedGroups.length > 1);
});
