import assert from "node:assert/strict";
import { test } from "node:test";
import { Probation } from "../../../packages/cluster/src/health/probation.ts";

test("a probation doubles with each relapse up to an hour, and starts anew after a good hour", () => {
  let minute = 0;
  const probation = new Probation({ nowMs: () => minute * 60_000 });
  const serve = () => {
    probation.noteFault("slow");
    probation.noteFault("still slow");
    const first = minute;
    while (probation.reason !== "") minute++;
    return minute - first;
  };
  assert.deepEqual(Array.from({ length: 7 }, serve), [2, 4, 8, 16, 32, 60, 60]);
  minute += 60;
  assert.equal(serve(), 2);
});
