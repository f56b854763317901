import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestCluster } from "quorate";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

test("the store on the page on stores passes its suite", async () => {
  await using folder = exampleFolder();
  const example = examplesOf("guide/stores.md").find((text) => text.includes("storeSuite"))!;
  const { code, stdout, stderr } = await runExample(folder.path, example, []);
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /store: different data have different digests/u);
});

test("the programs on the pages on logs and stores print what they say, and the store goes on after a restart", async () => {
  await using cluster = await startTestCluster({ nodes: 1 });
  await using folder = exampleFolder();
  for (const [page, expected, example = 0] of [
    ["guide/logs.md", "1\n1 A1\n2 A2\n1\n"],
    ["guide/logs.md", "1\n1\n2\n", 1],
    ["guide/stores.md", "5\n5\n"],
    ["guide/stores.md", "10\n10\n"],
  ]) {
    const { code, stdout, stderr } = await runExample(folder.path, examplesOf(page)[example], cluster.endpoints);
    assert.deepEqual({ code, stdout, stderr }, { code: 0, stdout: expected, stderr: "" });
  }
});
