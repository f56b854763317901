import assert from "node:assert/strict";
import { test } from "node:test";
import type { Watcher } from "@quorate/machine";
import type { KvShape } from "@quorate/kv";
import * as fc from "fast-check";
import { bytes, LogOfOne } from "../log-of-one.ts";

type Event = KvShape["event"];
const ALL = { kind: "prefix", from: "", end: "" } as const;

function watch(log: LogOfOne, request: KvShape["watch"], wake: () => void = () => undefined): Watcher<Event> {
  const watcher = log.machine.watch?.(request, wake);
  assert.ok(watcher !== undefined);
  return watcher;
}

function drain(watcher: Watcher<Event>, bytesMax: number = 1 << 20): Event[] {
  const all: Event[] = [];
  for (let events = watcher.pull(bytesMax); events.length > 0; events = watcher.pull(bytesMax)) all.push(...events);
  return all;
}

function revisionsOf(events: readonly Event[]): number[] {
  return events.filter((event) => event.kind === "changes").map((event) => event.revision);
}

test("a revision too large for one pull is told in numbered parts, the last one marked", () => {
  const log = new LogOfOne();
  const watcher = watch(log, { range: ALL, afterRevision: 1, flags: 0 });
  const puts = ["a", "b", "c", "d", "e"].map(
    (key) => ({ kind: "put", key: key, value: bytes("x".repeat(70)), flags: 0, ttlMs: 0 }) as const,
  );
  log.apply({ kind: "transaction", when: [], operations: puts, otherwise: [] });
  const parts = drain(watcher, 400).filter((event) => event.kind === "changes");
  assert.deepEqual(
    parts.map((part) => [part.revision, part.changes.map(({ key }) => key).join(""), part.fragment, part.last]),
    [
      [2, "ab", 0, false],
      [2, "cd", 1, false],
      [2, "e", 2, true],
    ],
  );
});

test("progress: a quiet watch is told how far it is complete, behind the events up to there", () => {
  const log = new LogOfOne({ progressIntervalRevisions: 3 });
  let wakes = 0;
  const watcher = watch(
    log,
    { range: { kind: "key", from: "quiet", end: "" }, afterRevision: 1, flags: 0 },
    () => (wakes += 1),
  );
  assert.deepEqual(watcher.pull(1000), []);
  for (let index = 0; index < 3; index += 1) log.put("loud", "x");
  assert.equal(wakes, 1);
  assert.deepEqual(watcher.pull(1000), [{ kind: "progress", revision: 4 }]);
  log.put("loud", "x");
  log.put("quiet", "x");
  log.put("loud", "x");
  assert.deepEqual(
    watcher.pull(1000).map((event) => [event.kind, event.revision]),
    [
      ["changes", 6],
      ["progress", 7],
    ],
  );
});

test("compacted: a watch from before the history is told so and ends, never handed a gap", () => {
  const log = new LogOfOne({ historyRevisionsMax: 3 });
  const slow = watch(log, { range: ALL, afterRevision: 1, flags: 0 });
  for (let index = 0; index < 6; index += 1) log.put("k", "x");
  assert.deepEqual(slow.pull(1000), [{ kind: "compacted", revision: 4 }]);
  assert.deepEqual(slow.pull(1000), []);
  assert.deepEqual(watch(log, { range: ALL, afterRevision: 3, flags: 0 }).pull(1000), [
    { kind: "compacted", revision: 4 },
  ]);
  assert.deepEqual(revisionsOf(drain(watch(log, { range: ALL, afterRevision: 4, flags: 0 }))), [5, 6, 7]);
});

test("a watch that is caught up is not compacted by changes of other keys", () => {
  const log = new LogOfOne({ historyRevisionsMax: 3 });
  const watcher = watch(log, { range: { kind: "key", from: "mine", end: "" }, afterRevision: 1, flags: 0 });
  assert.deepEqual(watcher.pull(1000), []);
  for (let index = 0; index < 20; index += 1) log.put("other", "x");
  log.put("mine", "x");
  assert.deepEqual(revisionsOf(watcher.pull(1000)), [22]);
});

test("compaction in the middle of a revision that is told in parts is told as compaction", () => {
  const log = new LogOfOne();
  const watcher = watch(log, { range: ALL, afterRevision: 1, flags: 0 });
  log.apply({
    kind: "transaction",
    when: [],
    operations: ["a", "b"].map((key) => ({ kind: "put", key: key, value: bytes("x"), flags: 0, ttlMs: 0 }) as const),
    otherwise: [],
  });
  assert.equal(watcher.pull(10).length, 1);
  log.apply({ kind: "compact", revision: 2 });
  assert.deepEqual(watcher.pull(1000), [{ kind: "compacted", revision: 2 }]);
});

test("previous values count towards the size of a pull only if they are sent", () => {
  const log = new LogOfOne();
  for (const value of ["x".repeat(1_000), "small"]) for (const key of ["a", "b"]) log.put(key, value);
  const pull = (flags: number) => revisionsOf(watch(log, { range: ALL, afterRevision: 3, flags }).pull(1_500));
  assert.deepEqual([pull(0), pull(1)], [[4, 5], [4]]);
});

test("a watcher is woken once until it is pulled, and not at all by other keys or after it was closed", () => {
  const log = new LogOfOne();
  let wakes = 0;
  const watcher = watch(
    log,
    { range: { kind: "span", from: "b", end: "d" }, afterRevision: 1, flags: 0 },
    () => (wakes += 1),
  );
  log.put("a", "x");
  log.put("d", "x");
  assert.equal(wakes, 0);
  log.put("b", "x");
  log.put("c", "x");
  assert.equal(wakes, 1);
  drain(watcher);
  log.put("c", "x");
  assert.equal(wakes, 2);
  drain(watcher);
  watcher.close();
  log.put("c", "x");
  assert.equal(wakes, 2);
});

test("a watch from above the present tells only what comes above", () => {
  const log = new LogOfOne();
  const watcher = watch(log, { range: ALL, afterRevision: 4, flags: 0 });
  for (let index = 0; index < 4; index += 1) log.put("k", "x");
  assert.deepEqual(revisionsOf(drain(watcher)), [5]);
});

const ofKey = (from, afterRevision = 1) => ({ range: { kind: "key", from, end: "" }, afterRevision, flags: 0 });

test("closing one watcher of a key leaves the other one open", () => {
  const log = new LogOfOne();
  const [closed, open] = [watch(log, ofKey("a")), watch(log, ofKey("a"))];
  closed.close();
  log.put("a", "");
  assert.deepEqual([revisionsOf(drain(closed)), revisionsOf(drain(open))], [[], [2]]);
});

test("progress comes once per interval", () => {
  const log = new LogOfOne({ progressIntervalRevisions: 3 });
  const watcher = watch(log, ofKey("quiet"));
  drain(watcher);
  const progress = Array.from({ length: 7 }).flatMap(() => {
    log.put("loud", "");
    return drain(watcher).map(({ revision }) => revision);
  });
  assert.deepEqual(progress, [4, 7]);
});

test("a watcher that has reported its changes is not ended when the history drops later ones of other keys", () => {
  const log = new LogOfOne({ historyRevisionsMax: 1 });
  const watcher = watch(log, ofKey("a"));
  log.put("a", "");
  drain(watcher);
  for (const key of "bcd") log.put(key, "");
  assert.deepEqual(drain(watcher), [{ kind: "progress", revision: log.revision }]);
});

test("a quiet watcher gets progress when a compaction drops its cursor", () => {
  const log = new LogOfOne();
  const watcher = watch(log, ofKey("a"));
  drain(watcher);
  for (const key of "bc") log.put(key, "");
  const { revision } = log;
  log.apply({ kind: "compact", revision });
  assert.deepEqual(drain(watcher), [{ kind: "progress", revision }]);
});

test("a failover that has lost entries wakes all watchers, and ends them with compacted", () => {
  const log = new LogOfOne();
  let wakes = 0;
  const watchers = [ofKey("a"), { range: ALL, afterRevision: 1, flags: 0 }].map((request) =>
    watch(log, request, () => wakes++),
  );
  log.machine.entriesLost!({ revision: 50 });
  assert.equal(wakes, 2);
  for (const watcher of watchers) assert.deepEqual(drain(watcher), [{ kind: "compacted", revision: 50 }]);
});

test("a change wakes exactly the watches whose range has its key", async () => {
  const text = fc.string({ unit: fc.constantFrom("a", "b", "c", "\uffff"), maxLength: 3 });
  const range = fc.record({ kind: fc.constantFrom("key", "prefix", "span"), from: text, end: text });
  const has = ({ kind, from, end }, key) =>
    kind === "key" ? key === from : kind === "prefix" ? key.startsWith(from) : from <= key && (end === "" || key < end);
  await fc.assert(
    fc.property(fc.array(range), text.filter(Boolean), (ranges, key) => {
      const [log, woken] = [new LogOfOne(), new Set()];
      for (const each of ranges) watch(log, { range: each, afterRevision: 1, flags: 0 }, () => woken.add(each));
      log.apply({ kind: "put", key, value: bytes(""), flags: 0, ttlMs: 0 });
      assert.deepEqual(woken, new Set(ranges.filter((each) => has(each, key))));
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("an idle watch of etcd's API gets progress only when the history drops revisions", () => {
  const log = new LogOfOne({ progressIntervalRevisions: 2 });
  const etcd = (body) => log.apply({ kind: "etcd", body });
  etcd({ kind: "open", clusterId: 1 });
  let wakes = 0;
  const request = { range: { kind: "key", from: "quiet", end: "" }, afterRevision: log.revision, flags: 0 };
  const watcher = watch(log, { kind: "etcd", body: request }, () => wakes++);
  drain(watcher);
  for (let count = 0; count < 10; count++) log.put("other", "");
  assert.equal(wakes, 0);
  const lastChange = log.revision;
  etcd({ kind: "compact", revision: lastChange });
  assert.equal(wakes, 1);
  assert.deepEqual(drain(watcher), [{ kind: "etcd", body: { kind: "progress", revision: lastChange } }]);
});
