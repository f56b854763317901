import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { dueDateOf, dueMark, JobIndex } from "../../../packages/sdk/src/recipes/job-index.ts";
import { JobKeys } from "../../../packages/sdk/src/recipes/job-keys.ts";

const keys = new JobKeys("mails");
const name = fc.constantFrom("1", "2", "3");
const change = fc.oneof(
  fc.tuple(
    name.map((each) => keys.jobKey(each)),
    fc.constantFrom("{}", null),
  ),
  fc.tuple(
    name.map((each) => keys.takenKey(each)),
    fc.constantFrom("", dueMark(5), dueMark(7), null, null),
  ),
  fc.tuple(
    name.map((each) => keys.labelKey(each)),
    fc.constant(dueMark(1)),
  ),
);

test("it names the jobs and marks that a search of the whole queue would find", () => {
  fc.assert(
    fc.property(fc.array(change, { size: "medium" }), (changes) => {
      const [index, queue] = [new JobIndex(keys), new Map()];
      for (const [key, text] of changes) {
        const entry = text === null ? null : { key, text, value: Buffer.from(text) };
        index.noteChange({ key, entry, previous: queue.get(key) ?? null });
        if (entry === null) queue.delete(key);
        else queue.set(key, entry);
      }
      const isFree = (key) => key.startsWith(keys.jobsPrefix) && !queue.has(keys.takenKey(keys.nameOf(key)));
      assert.deepEqual([...index.freeJobs()], [...queue.keys()].filter(isFree));
      const marks = [...queue.values()].filter(({ key, text }) => key.startsWith(keys.takenKey("")) && text !== "");
      assert.equal(index.firstDateMs, Math.min(...marks.map(({ text }) => dueDateOf(text))));
      assert.deepEqual(new Set(index.readDue(6, 9)), new Set(marks.filter(({ text }) => text === dueMark(5))));
      assert.equal(index.readDue(9, 1).length, Math.min(1, marks.length));
    }),
    { seed: 1 },
  );
});
