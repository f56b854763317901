import assert from "node:assert/strict";
import { test } from "node:test";
import { LogOfOne } from "../log-of-one.ts";

function compactEightOfTen(logVersion: number): LogOfOne {
  const log = new LogOfOne({ compactionRevisionsMax: 3 });
  log.machine = log.definition.create({ ...log.context(), logVersion });
  for (let index = 0; index < 10; index++) log.put("key", String(index));
  log.apply({ kind: "compact", revision: log.revision - 2 });
  return log;
}

function countRevisions(log: LogOfOne): number {
  const answer = log.query({ kind: "status" });
  assert.equal(answer.kind, "status");
  return answer.historyRevisions;
}

test("clock steps complete a compaction without further writes, also after a restore", () => {
  const log = compactEightOfTen(3);
  const counts = [countRevisions(log)];
  while (log.machine.dueMs!() <= log.logTimeMs && counts.length < 10) {
    log.advanceTo(log.logTimeMs);
    log.machine = log.restored();
    counts.push(countRevisions(log));
  }
  assert.deepEqual(counts, [7, 4, 2]);
});

test("under log version 2, a compaction causes no clock step, and none continues it", () => {
  const log = compactEightOfTen(2);
  assert.equal(log.machine.dueMs!(), Infinity);
  log.advanceTo(1);
  assert.equal(countRevisions(log), 7);
});
