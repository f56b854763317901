import assert from "node:assert/strict";
import { test } from "node:test";
import { isList, LISTS, TEST_FOLDER, testFilesNamed, testFilesUnder } from "./find.ts";
import { selectShard } from "./processes.ts";

test("the shards together have each file once, and none is empty", () => {
  const files = testFilesUnder(TEST_FOLDER);
  const shards = [1, 2, 3].map((number) => selectShard(files, number, 3));
  assert.deepEqual(shards.flat().sort(), files);
  assert.ok(shards.every((shard) => shard.length > 0));
});

test("each name among the lists names tests, which count as lists", () => {
  for (const name of LISTS) assert.ok(testFilesNamed(name).some(isList), name);
});
