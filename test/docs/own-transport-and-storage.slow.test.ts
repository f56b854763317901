import assert from "node:assert/strict";
import { test } from "node:test";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

const PAGE = "low-level/own-transport-and-storage.md";

test("the programs of the page on one's own transport and storage print what it says", async () => {
  const [node, checks, ...others] = examplesOf(PAGE);
  assert.equal(others.length, 0);
  await using folder = exampleFolder();
  const counted = await runExample(folder.path, node!, []);
  assert.equal(counted.stdout, "1\n3\n6\n", counted.stderr);
  const checked = await runExample(folder.path, checks!, []);
  assert.equal(checked.code, 0, checked.stdout + checked.stderr);
  assert.match(checked.stdout, /a message arrives unchanged/);
});
