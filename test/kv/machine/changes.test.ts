import assert from "node:assert/strict";
import { test } from "node:test";
import { Changes } from "../../../packages/kv/src/machine/changes.ts";
import { createDeletedState } from "../../../packages/kv/src/machine/key-state.ts";

test("a long history is read from any revision on, with all changes and the log time of each revision", () => {
  const changes = new Changes();
  for (let revision = 1; revision <= 400; revision++)
    for (const key of "abc") changes.append(createDeletedState(key, revision, null), "command", revision * 10);
  const view = changes.view();
  for (let revision = 1; revision <= 400; revision++) {
    const { value } = view.recordsFrom(revision).next();
    assert.deepEqual([value.revision, value.logTimeMs, value.changes.length], [revision, revision * 10, 3]);
  }
  assert.deepEqual([...view.recordsFrom(401)], []);
});

test("a replaced value counts as held until its change is dropped", () => {
  const changes = new Changes();
  changes.append(createDeletedState("a", 2, { value: new Uint8Array(70) }), "command", 0);
  assert.equal(changes.replacedBytes, 70);
  changes.dropOldest();
  assert.equal(changes.replacedBytes, 0);
});
