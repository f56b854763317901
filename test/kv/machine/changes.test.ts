import assert from "node:assert/strict";
import { test } from "node:test";
import { Changes } from "../../../packages/kv/src/machine/changes.ts";
import { createDeletedState } from "../../../packages/kv/src/machine/key-state.ts";
import { collectGarbage } from "../../collect-garbage.ts";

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

test("a short history frees most of the changes that it has dropped, and keeps the others", async () => {
  const changes = new Changes();
  const states = Array.from({ length: 200 }, (_none, index) => {
    const state = createDeletedState("a", index + 1, null);
    changes.append(state, "command", 10 * (index + 1));
    return new WeakRef(state);
  });
  while (changes.revisions > 10) changes.dropOldest();
  await collectGarbage();
  assert.ok(states.filter((state) => state.deref() !== undefined).length <= 20);
  const kept = [...changes.view().recordsFrom(0)].map(({ revision, logTimeMs }) => [revision, logTimeMs]);
  assert.deepEqual(
    kept,
    Array.from({ length: 10 }, (_none, index) => [191 + index, 1_910 + 10 * index]),
  );
});

test("a replaced value counts as held until its change is dropped", () => {
  const changes = new Changes();
  changes.append(createDeletedState("a", 2, { value: new Uint8Array(70) }), "command", 0);
  assert.equal(changes.replacedBytes, 70);
  changes.dropOldest();
  assert.equal(changes.replacedBytes, 0);
});
