import assert from "node:assert/strict";
import { test } from "node:test";
import { suiteCheck } from "../../../packages/log/src/suite/check.ts";
import { Turns } from "../turns.ts";

const FULL = Object.assign(new Error("no space"), { code: "DISK_FULL" });

/** Runs a check, whose body gets `later(callback, error)`. Returns each result that the check reports. */
function run(body) {
  const turns = new Turns();
  const results = [];
  const later = (callback, error = null) => turns.later(() => callback(error));
  suiteCheck("a check", (_, reporter) => body({ ...reporter, later })).run(null, (failure) =>
    results.push(failure?.message ?? "passed"),
  );
  turns.run();
  return results;
}

const twice = (act) => [act(), act()];

for (const [what, body, result] of [
  ["passes once, however often it says so", ({ pass }) => twice(pass), "passed"],
  ["fails if a requirement does not hold", ({ must, pass }) => pass(must(false, "wrong bytes")), "wrong bytes"],
  ["fails if an operation fails", ({ ok, pass, later }) => later(ok(pass), FULL), "no space"],
  [
    "passes if an operation fails as it must",
    ({ fails, pass, later }) => later(fails("DISK_FULL", pass), FULL),
    "passed",
  ],
  [
    "fails on another error",
    ({ fails, pass, later }) => later(fails("CLOSED", pass), FULL),
    "expected CLOSED, found DISK_FULL: no space",
  ],
  [
    "fails on a completion in the turn of its call",
    ({ ok, pass }) => ok(pass)(null),
    "a completion came in the turn that asked for it",
  ],
  [
    "fails on a second completion",
    ({ ok, later }) => {
      const callback = ok(() => undefined);
      twice(() => later(callback));
    },
    "a completion came twice",
  ],
] as const)
  test(`a check ${what}`, () => assert.deepEqual(run(body), [result]));

test("a check that has failed takes no further step", () => {
  let steps = 0;
  run(({ ok, must, later }) => {
    later(ok(() => steps++));
    must(false, "wrong bytes");
  });
  assert.equal(steps, 0);
});
