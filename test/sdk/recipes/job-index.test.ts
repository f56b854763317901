import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { dueDateIn, dueMark, JobKeys } from "@quorate/kv";
import * as fc from "fast-check";
import { EarlyMarks } from "../../../packages/sdk/src/recipes/early-marks.ts";
import { JobIndex } from "../../../packages/sdk/src/recipes/job-index.ts";

const keys = new JobKeys("mails");
const name = fc.constantFrom("1", "2", "3", "4");
const write = fc.oneof(
  fc.record({ key: name.map((each) => keys.jobKey(each)), text: fc.constantFrom("{}", null) }),
  fc.record({
    key: name.map((each) => keys.takenKey(each)),
    text: fc.constantFrom("", dueMark(5), dueMark(6), dueMark(7), null, null),
  }),
);
/** The watch delivers its next revision, or a read begins, or the oldest read is answered. */
const step = fc.oneof(write, write, fc.constantFrom("deliver", "ask", "answer"));

/** A store whose changes wait until the test delivers them. */
function createStore() {
  const [entries, undelivered] = [new Map(), []];
  let revision = 0;
  const apply = ({ key, text }): void => {
    revision += 1;
    const version = (entries.get(key)?.version ?? 0) + 1;
    const entry = text === null ? null : { key, value: Buffer.from(text), version, modRevision: revision };
    if (entry !== null) entries.set(key, entry);
    else if (!entries.delete(key)) return;
    undelivered.push({ kind: entry === null ? "delete" : "put", key, entry, revision });
  };
  const isFree = (job: string): boolean => entries.has(keys.jobKey(job)) && !entries.has(keys.takenKey(job));
  return { entries, undelivered, apply, isFree };
}

test("however reads and changes interleave, the candidates become the free jobs, oldest first", async () => {
  await fc.assert(
    fc.property(fc.array(step, { size: "medium" }), (steps) => {
      const [index, store, answers] = [new JobIndex(keys), createStore(), []];
      const ask = (): void => {
        for (const candidate of index.candidates()) {
          const facts = store.isFree(candidate.name) ? { wasRead: true } : null;
          answers.push(() => index.noteRead(candidate, facts));
        }
      };
      for (const each of steps) {
        if (each === "deliver") index.noteChanges(store.undelivered.splice(0, 1));
        else if (each === "ask") ask();
        else if (each === "answer") answers.shift()?.();
        else store.apply(each);
      }
      for (const change of store.undelivered) index.noteChanges([change]);
      ask();
      for (const answer of answers) answer();
      const names = [...index.candidates()].map((candidate) => candidate.name);
      assert.deepEqual(names, ["1", "2", "3", "4"].filter(store.isFree));
    }),
    { seed: 1, numRuns: 300 },
  );
});

test("a worker that keeps only two marks knows no later first date than the queue has", async (t) => {
  t.after(lowerKnobs({ "queues.marksMax": 2 }));
  await fc.assert(
    fc.property(fc.array(step, { size: "medium" }), async (steps) => {
      const [marks, store] = [new EarlyMarks(), createStore()];
      const stored = () =>
        [...store.entries.values()]
          .filter(({ value }) => dueDateIn(value) !== null)
          .sort((one, other) => dueDateIn(one.value) - dueDateIn(other.value));
      const deliver = ({ key, entry, revision }) => (entry === null ? marks.remove(key, revision) : marks.add(entry));
      let answer: (() => Promise<void>) | null = null;
      const ask = (): void => {
        const [first, second] = stored();
        const list = { marks: first ? [first] : [], restFromMs: second ? dueDateIn(first.value) : Infinity };
        let resolve;
        const refilled = marks.refill(() => new Promise((given) => (resolve = given)));
        answer = () => {
          answer = null;
          resolve(list);
          return refilled;
        };
      };
      for (const each of steps) {
        if (each === "deliver") store.undelivered.splice(0, 1).forEach(deliver);
        else if (each === "answer") await answer?.();
        else if (each !== "ask") store.apply(each);
        else if (answer === null) ask();
      }
      store.undelivered.forEach(deliver);
      await answer?.();
      assert.ok(marks.firstDateMs <= Math.min(...stored().map(({ value }) => dueDateIn(value))));
      assert.ok(marks.readDue(Infinity, 9).length <= 2);
    }),
    { seed: 1, numRuns: 300 },
  );
});

test("a new mark that is due does not keep a worker from listing the earlier ones", async () => {
  const marks = new EarlyMarks();
  const markAt = (dateMs: number) => ({
    key: keys.takenKey(`${dateMs}`),
    modRevision: 1,
    value: Buffer.from(dueMark(dateMs)),
  });
  await marks.refill(async () => ({ marks: [markAt(5)], restFromMs: 5 }));
  marks.add(markAt(9));
  assert.equal(marks.needsRefill(10), false, "the listed mark comes first");
  marks.remove(markAt(5).key, 1);
  assert.equal(marks.needsRefill(10), true);
});
