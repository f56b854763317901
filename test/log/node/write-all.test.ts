import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { readAll, writeAll } from "../../../packages/log/src/node/write-all.ts";
import { errno, replace } from "./system.ts";

/** Transfers 10 bytes at position 100. Each system call has the next outcome: a count, or an error code. */
function transfer(t, call, outcomes) {
  const [positions, left, results] = [[], [...outcomes], []];
  replace(t, fs, call, (_descriptor, _bytes, _at, _length, position, done) => {
    positions.push(position);
    const outcome = left.shift() ?? "one call too many";
    done(...(typeof outcome === "string" ? [errno(outcome)] : [null, outcome]));
  });
  t.mock.timers.enable({ apis: ["setTimeout"] });
  (call === "read" ? readAll : writeAll)(-1, new Uint8Array(10), 100, (error, count) =>
    results.push(error?.code ?? count ?? "ok"),
  );
  t.mock.timers.tick(20);
  return [positions, results];
}

for (const [what, call, outcomes, positions, result] of [
  ["a short write is continued", "write", [4, 6], [100, 104], "ok"],
  ["a write is repeated after a shortage", "write", [4, "ENOMEM", 6], [100, 104, 104], "ok"],
  ["a write ends at any other error", "write", ["EIO"], [100], "EIO"],
  ["a short read is continued", "read", [4, 6], [100, 104], 10],
  ["a read stops at the end of the file", "read", [4, 0], [100, 104], 4],
  ["a read is repeated after a shortage", "read", [4, "ENOMEM", 6], [100, 104, 104], 10],
  ["a read ends at any other error", "read", ["EIO"], [100], "EIO"],
] as const)
  test(what, (t) => assert.deepEqual(transfer(t, call, outcomes), [positions, [result]]));
