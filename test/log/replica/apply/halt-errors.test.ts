import assert from "node:assert/strict";
import { test } from "node:test";
import { diverged } from "../../../../packages/log/src/replica/apply/halt-errors.ts";

test("the report of a divergence names the key if it is known, and otherwise the suspect commands", () => {
  const suspects = [{ machine: "rooms", key: "b" }];
  for (const [found, target, words] of [
    [{}, {}, /its results differ from the majority \(slots 3 to 9\)/],
    [{ machine: "rooms" }, { machine: "rooms" }, /the state of machine "rooms" differs/],
    [{ machine: "rooms", key: "a", suspects }, { machine: "rooms", key: "a" }, /of machine "rooms", key "a" differs/],
    [{ suspects }, suspects[0], /3 to 9, with commands for machine "rooms", key "b"\)/],
  ] as const) {
    const slots = { slotFrom: 3, slotTo: 9 };
    const error = diverged(
      { group: 1, node: 2 },
      { kind: "minority", ...slots, machine: "", key: "", suspects: [], ...found },
    );
    assert.deepEqual({ ...error.detail }, { group: 1, node: 2, ...slots, ...target });
    assert.match(error.message, words);
  }
});
