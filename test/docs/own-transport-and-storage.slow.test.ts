import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

const PAGE = "low-level/own-transport-and-storage.md";

test("the programs of the page on one's own transport and storage print what it says", async () => {
  const [node, checks, engine, ...others] = examplesOf(PAGE);
  assert.equal(others.length, 0);
  await using folder = exampleFolder();
  const counted = await runExample(folder.path, node!, []);
  assert.equal(counted.stdout, "1\n3\n6\n", counted.stderr);
  const checked = await runExample(folder.path, checks!, []);
  assert.equal(checked.code, 0, checked.stdout + checked.stderr);
  assert.match(checked.stdout, /a message arrives unchanged/);
  const chosen = await runExample(folder.path, engine!, []);
  const [, printed] = /It prints:\n\n```\n([\s\S]*?)```/.exec(
    readFileSync(new URL(`../../docs/${PAGE}`, import.meta.url), "utf8"),
  )!;
  assert.equal(chosen.stdout, printed, chosen.stderr);
});
