import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

test("the machine on the page on your own state machine runs on a node, and its client prints what it says", async () => {
  const [machine, program, unitTest, ...others] = examplesOf("guide/your-own-machine.md");
  assert.equal(others.length, 0);
  await using folder = exampleFolder();
  const file = join(folder.path, "seats.ts");
  writeFileSync(file, machine!);
  await using cluster = await startTestCluster({ nodes: 1, machines: [file] });
  const { code, stdout, stderr } = await runExample(folder.path, program!, cluster.endpoints);
  assert.equal(code, 0, stderr);
  assert.equal(stdout, "booked\n{ code: 'TAKEN', data: { by: 'Ann' } }\nAnn\n{ seat: 'A1', name: 'Ann' }\n");
  const tested = await runExample(folder.path, unitTest!, []);
  assert.equal(tested.code, 0, tested.stdout + tested.stderr);
});
