import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

test("the rooms on the page on keyed machines run on a node, and their client prints what it says", async () => {
  const [machine, program, watch, ...others] = examplesOf("low-level/keyed.md");
  assert.equal(others.length, 0);
  await using folder = exampleFolder();
  const file = join(folder.path, "rooms.ts");
  writeFileSync(file, machine!);
  await using cluster = await startTestCluster({ nodes: 1, machines: [file] });
  const { code, stdout, stderr } = await runExample(folder.path, program!, cluster.endpoints);
  assert.equal(code, 0, stderr);
  assert.equal(stdout, "1\n2\n1\n[ 'Ann', 'Ben' ]\nbar\nlobby\n");
  const watched = await runExample(folder.path, watch!, cluster.endpoints);
  assert.equal(watched.stdout, "Map(1) { 'bar' => [ 'Eve' ] }\n", watched.stderr);
});
