import assert from "node:assert/strict";
import { test } from "node:test";
import { Counters } from "../../../../packages/log/src/replica/context/counters.ts";

test("counts are up to date, and sorted by name", () => {
  const counters = new Counters();
  counters.add("b");
  assert.deepEqual(counters.all(), { b: 1 });
  for (const name of ["c", "a", "b"]) counters.add(name);
  assert.equal(JSON.stringify(counters.all()), '{"a":1,"b":2,"c":1}');
});
