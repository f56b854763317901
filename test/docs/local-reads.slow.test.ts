import assert from "node:assert/strict";
import { test } from "node:test";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

test("the program of the page on local reads prints what its comments say", async () => {
  await using folder = exampleFolder();
  const { code, stdout, stderr } = await runExample(folder.path, examplesOf("guide/local-reads.md").join(""), []);
  assert.equal(code, 0, stderr);
  assert.equal(stdout, "pages: 0\npages: 1\nvisits: 1\n");
});
