import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { addCalls } from "../../packages/app/src/definitions/room.ts";

test("a scavenge frees the transaction behind a handle that is no longer used", () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as (options?: { type: "minor" }) => void;
  const handles = 100;
  const transactionBytes = 80_000;
  collect();
  const bytesBefore = process.memoryUsage().heapUsed;
  for (let index = 0; index < handles; index++) {
    const transaction = Array.from({ length: transactionBytes / 8 });
    addCalls({}, { add: () => 0 }, () => transaction);
  }
  collect({ type: "minor" });
  const keptBytes = process.memoryUsage().heapUsed - bytesBefore;
  assert.ok(keptBytes < (handles * transactionBytes) / 4, `${keptBytes} bytes survived`);
});
