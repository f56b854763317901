import assert from "node:assert/strict";
import { test } from "node:test";
import { checkFinalName } from "../../../../sim/src/campaign/invariants/final-names.ts";

const CASES = [
  ["create", "wal/1.seg", ["M5"]],
  ["create", "identity", ["M5"]],
  ["write", "snapshot/1-9.snap", ["M5"]],
  ["truncate", "snapshot/1-9.snap", ["M5"]],
  ["create", "wal/1.seg.new", []],
  ["write", "wal/1.seg", []],
  ["write", "snapshot/1-9.snap.part", []],
  ["truncate", "snapshot/1.space", []],
  ["rename", "snapshot/1-9.snap", []],
] as const;

test("M5 allows changes only to files with temporary names, and writes to the log", () => {
  for (const [kind, path, expected] of CASES) {
    const found: string[] = [];
    checkFinalName(1, { kind, path, position: 0, bytes: 512 }, (id) => found.push(id));
    assert.deepEqual(found, expected, `${kind} ${path}`);
  }
});
