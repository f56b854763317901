import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { dueDateIn, dueMark, JobKeys } from "@quorate/kv";
import * as fc from "fast-check";
import { bytes, LogOfOne } from "../log-of-one.ts";

const keys = new JobKeys("mails");
const name = fc.constantFrom("1", "2", "3", "4");
const step = fc.oneof(
  fc.record({ key: name.map((each) => keys.jobKey(each)), text: fc.constantFrom("{}", "{}", null) }),
  fc.record({
    key: name.map((each) => keys.takenKey(each)),
    text: fc.constantFrom("", dueMark(5), dueMark(10), null),
    ttlMs: fc.constantFrom(0, 1),
  }),
  fc.record({ key: name.map((each) => new JobKeys("other").takenKey(each)), text: fc.constant(dueMark(1)) }),
  fc.constantFrom("expire", "ask", "ask"),
);

function listAll(log: LogOfOne, list: "free" | "marks", limit: number): string[] {
  const listed: string[] = [];
  let after = "";
  do {
    const page = log.query({ kind: "queue", queue: "mails", list, after, limit });
    listed.push(...page.entries.map(([key]) => key));
    after = page.next;
  } while (after !== "");
  return listed;
}

test("the index lists what a search of the queue would find, whatever changes while it is built", async (t) => {
  t.after(lowerKnobs({ "queues.keysPerSlice": 1, "queues.keptKeysMin": 2 }));
  await fc.assert(
    fc.property(fc.array(step, { size: "medium" }), (steps) => {
      const log = new LogOfOne();
      for (const each of steps) {
        if (each === "expire") log.advanceTo(log.logTimeMs + 1);
        else if (each === "ask") log.query({ kind: "queue", queue: "mails", list: "free", after: "", limit: 0 });
        else if (each.text === null)
          log.apply({ kind: "delete", range: { kind: "key", from: each.key, end: "" }, limit: 0, flags: 0 });
        else log.apply({ kind: "put", key: each.key, value: bytes(each.text), flags: 0, ttlMs: each.ttlMs ?? 0 });
      }
      const range = { kind: "span", ...keys.watchedRange };
      const stored = new Map(log.query({ kind: "range", range, after: "", limit: 0, flags: 0, atRevision: 0 }).entries);
      const isFree = (key) => key.startsWith(keys.jobsPrefix) && !stored.has(keys.takenKey(keys.nameOf(key)));
      assert.deepEqual(listAll(log, "free", 1), [...stored.keys()].filter(isFree));
      const dateOf = (key) => dueDateIn(stored.get(key));
      const marks = [...stored.keys()].filter((key) => dateOf(key) !== null);
      marks.sort((one, other) => dateOf(one) - dateOf(other));
      assert.deepEqual(listAll(log, "marks", 0), marks);
    }),
    { seed: 1, numRuns: 200 },
  );
});

test("the labels of failed jobs do not delay the index of a queue that other workers keep emptying", (t) => {
  t.after(lowerKnobs({ "queues.keysPerSlice": 2 }));
  const log = new LogOfOne();
  for (const failed of ["1", "2", "3"]) log.put(keys.labelKey(failed), `label ${failed}`);
  const isComplete = ["4", "5", "6"].some((job) => {
    log.put(keys.jobKey(job), "{}");
    log.apply({ kind: "delete", range: { kind: "key", from: keys.jobKey(job), end: "" }, limit: 0, flags: 0 });
    return log.query({ kind: "queue", queue: "mails", list: "free", after: "", limit: 0 }).next === "";
  });
  assert.ok(isComplete);
});
