import assert from "node:assert/strict";
import { test } from "node:test";
import { kv, KV_LIMITS, operation } from "@quorate/kv";
import { History } from "../../../packages/kv/src/machine/history.ts";
import { createDeletedState } from "../../../packages/kv/src/machine/key-state.ts";
import { LogOfOne } from "../log-of-one.ts";

const revisionsIn = (log) => log.query({ kind: "status" }).historyRevisions;

test("the history keeps historyBytesMax bytes, and not one more", () => {
  for (const [historyBytesMax, revisions] of [
    [260, 2],
    [259, 1],
  ]) {
    const log = new LogOfOne({ historyBytesMax });
    for (const key of "abc") log.put(key, "");
    assert.equal(revisionsIn(log), revisions);
  }
});

test("a change drops those that are older than historyAgeMs, unless that is 0", () => {
  for (const [historyAgeMs, laterMs, revisions] of [
    [100, 100, 2],
    [100, 101, 1],
    [0, 1e9, 2],
  ]) {
    const log = new LogOfOne({ historyAgeMs });
    log.put("a", "");
    log.logTimeMs += laterMs;
    log.put("b", "");
    assert.equal(revisionsIn(log), revisions);
  }
});

test("a step of a compaction drops whole revisions until it has compactionChangesMax changes", async () => {
  for (const [compactionChangesMax, left] of [
    [2, 2],
    [3, 1],
    [6, 0],
  ]) {
    const log = new LogOfOne({ compactionChangesMax });
    const store = kv(log.caller());
    for (const value of "123")
      await store.transaction().do(operation.put("a", value), operation.put("b", value)).commit();
    await store.compact(log.revision);
    assert.deepEqual([revisionsIn(log), log.machine.dueMs() <= log.logTimeMs], [left, left > 0]);
  }
});

test("dropping by time includes what was recorded at that very time", () => {
  const history = new History(KV_LIMITS);
  history.record([createDeletedState("a", 2, null)], "command", 10);
  history.recordDeparture({ revision: 3, logTimeMs: 20 });
  history.recordDeparture({ revision: 4, logTimeMs: 30 });
  const left = [9, 10, 19, 20].map((untilMs) => {
    history.dropUntil(untilMs, 100);
    return [history.compactedTo, history.departures.length];
  });
  assert.deepEqual(left, [
    [0, 2],
    [2, 2],
    [2, 2],
    [3, 1],
  ]);
});

test("a dropped change keeps neither the deleted key nor its older states in memory", () => {
  const history = new History(KV_LIMITS);
  const deleted = createDeletedState("a", 2, { version: 1, value: new Uint8Array(9) });
  history.record([deleted], "command", 0);
  assert.equal(history.findDeletedState("a"), deleted);
  history.compact(2, 0);
  assert.deepEqual([history.findDeletedState("a"), deleted.before], [null, null]);
});
