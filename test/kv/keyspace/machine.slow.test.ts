import assert from "node:assert/strict";
import { test } from "node:test";
import { keyspaceCodecs, keyspaceMachine, type KeyspaceShape, parseRoutingKey, prefixSpan } from "@quorate/kv";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { ALL_KEYS, hasKey, tenantPrefix } from "@quorate/ranges";
import * as fc from "fast-check";
import { MoreBytesNeeded } from "../../../packages/kv/src/machine/bytes.ts";
import { IS_ABRIDGED } from "../../abridged.ts";
import { bytes, imageBytes } from "../log-of-one.ts";
import { Group, put, remove } from "./group.ts";

const KEYS = ["a", "b", "c", "d"];
const spanAt = (index: number) => ({ from: KEYS[index]!, end: KEYS[index + 1] ?? "e" });

function pullAll(watcher: { pull(bytesMax: number): readonly KeyspaceShape["event"][] }, bytesMax = 1) {
  const events = [];
  for (let next = watcher.pull(bytesMax); next.length > 0; next = watcher.pull(bytesMax)) events.push(...next);
  return events;
}

function watch(group: Group, afterRevision: number, span = ALL_KEYS) {
  return group.machine.watch!({ range: { kind: "span", ...span }, afterRevision, flags: 1 }, () => undefined);
}

const pick = <T>(random: () => number, choices: readonly T[]) => choices[Math.floor(random() * choices.length)]!;
for (const { name, run } of machineSuite(keyspaceMachine({ retentionMs: 400 }), {
  runs: 4,
  command: (random) =>
    pick<KeyspaceShape["command"]>(random, [
      put(pick(random, KEYS), pick(random, ["1", "x"]), pick(random, [0, 300])),
      remove(pick(random, KEYS), pick(random, KEYS)),
      { kind: "increment", key: pick(random, KEYS), by: 1 },
    ]),
  query: (random) => ({ kind: "page", from: pick(random, KEYS), end: "e", limit: 2, flags: pick(random, [0, 16]) }),
  watch: (random) => ({ range: { kind: "span", from: pick(random, KEYS), end: "e" }, afterRevision: 0, flags: 1 }),
}))
  test(name, run);

test("a refused operation aborts a draft with a stable reason, and leaves no trace", () => {
  const group = new Group(2);
  const key = `${tenantPrefix("mail", "ann")}n`;
  group.apply(put(key, "text"));
  const before = group.image();
  assert.throws(() => group.stage([put("a", "1"), { kind: "increment", key, by: 1 }]), /refused: NOT_A_NUMBER: n$/);
  assert.deepEqual(group.image(), before);
});

test("a reserved key expires only when its intent has ended", () => {
  const group = new Group(2);
  group.apply(put("a", "1", 10));
  group.apply(put("b", "1", 20));
  group.reserved = [spanAt(0)];
  group.wait(30);
  group.machine.advanceFor!(remove("a", "z"), group.step());
  assert.deepEqual(
    group.entries().map(([key]) => key),
    ["a"],
  );
  assert.deepEqual(
    [0, 1].map((at) => group.shardable.isOverdue(spanAt(at), group.logTimeMs)),
    [true, false],
  );
  group.reserved = [];
  group.wait(0);
  assert.deepEqual(group.entries(), []);
});

test("an image and the parts of an audit do not change when imported keys are overwritten", () => {
  const [source, target] = [new Group(2), new Group(3)];
  source.revision = 100;
  source.apply(put("a", "old"));
  source.moveTo(target, spanAt(0));
  const [expected, expectedParts] = [target.image(), [...target.machine.parts!()]];
  const [image, parts] = [target.machine.image(), target.machine.parts!()];
  target.apply(put("a", "new"));
  assert.deepEqual(imageBytes(image), expected);
  assert.deepEqual([...parts], expectedParts);
  assert.notDeepEqual([...target.machine.parts!()], expectedParts);
});

test("an import of a damaged or foreign export changes nothing", () => {
  const [source, target] = [new Group(2), new Group(3)];
  for (const key of KEYS) source.apply(put(key, "1"));
  const exported = source.shardable.exportSpan(ALL_KEYS, source.step());
  const before = target.image();
  assert.throws(() => target.shardable.importSpan(ALL_KEYS, exported, target.step()), /newer than the import/);
  target.revision = 100;
  assert.throws(() => target.shardable.importSpan(spanAt(0), exported, target.step()), /outside its span/);
  assert.throws(() => target.shardable.importSpan(ALL_KEYS, exported.subarray(0, -3), target.step()), MoreBytesNeeded);
  assert.deepEqual(target.image(), before);
});

test("measure stops at the first key beyond a limit, and always makes progress", () => {
  const group = new Group(2);
  for (const key of KEYS) group.apply(put(key, "x".repeat(870)));
  assert.deepEqual(group.shardable.size(), { keys: 4, bytes: 4000 });
  assert.deepEqual(group.shardable.measure(ALL_KEYS, 9, 2000), { keys: 2, bytes: 2000, revision: 3, end: "c" });
  assert.equal(group.shardable.measure(ALL_KEYS, 1, 1).end, "b");
  assert.deepEqual(group.shardable.measure({ from: "c", end: "x" }, 2, 1e9), {
    keys: 2,
    bytes: 2000,
    revision: 5,
    end: "x",
  });
});

test("moved and deleted data leaves an idle group within seconds, and other changes within minutes", () => {
  const [source, target] = [new Group(2, { heavyBytes: 5000 }), new Group(3, { heavyBytes: 5000 })];
  const emptyBytes = source.image().length;
  for (let number = 0; number < 100; number++) source.apply(put(`k${number}`, "x".repeat(1000)));
  source.moveTo(target, ALL_KEYS);
  target.apply(remove("k", "l"));
  const live = watch(source, source.revision);
  for (const group of [source, target]) {
    assert.ok(group.image().length > 100_000);
    group.wait(15_000);
    assert.ok(group.image().length < emptyBytes + 10);
    assert.equal(group.machine.dueMs!(), Infinity);
  }
  assert.deepEqual(pullAll(live), [{ kind: "progress", revision: 103 }]);
  const { revision } = source;
  source.apply(put("a", "1"));
  source.moveTo(target, spanAt(0));
  source.wait(600_000);
  assert.deepEqual(
    pullAll(watch(source, revision)).map(({ kind }) => kind),
    ["changes", "moved", "progress"],
  );
  const slow = watch(source, revision + 1);
  source.wait(300_000);
  for (const watcher of [slow, watch(source, revision + 1)])
    assert.deepEqual(
      pullAll(watcher).map(({ kind }) => kind),
      ["compacted"],
    );
});

test("a watch of unchanged keys gets progress before the history drops its revision", () => {
  const group = new Group(2, { historyBytesMax: 20_000 });
  const watcher = watch(group, group.revision, spanAt(0));
  let cursor = group.revision;
  for (let number = 0; number < 100; number++) {
    group.apply(put("z", "x".repeat(1000)));
    cursor = pullAll(watcher).at(-1)?.revision ?? cursor;
    assert.notEqual(pullAll(watch(group, cursor, spanAt(0)))[0]?.kind, "compacted");
  }
});

test("only log version 4 knows compaction by command", () => {
  const commands = [{ kind: "compact", revision: 1 } as const, remove("a", "b")];
  assert.deepEqual(commands.map(keyspaceMachine().logVersionFor!), [4, 1]);
});

test("the codec refuses what needs a single log or a session", () => {
  const transaction = { kind: "transaction", when: [], operations: [], otherwise: [] } as const;
  for (const command of [
    { kind: "put", key: "a", value: bytes(""), flags: 2, ttlMs: 0 },
    { ...transaction, otherwise: [transaction] },
    { ...transaction, when: [{ kind: "sessionLives", session: 1 }] },
    remove("a", ""),
  ])
    assert.throws(
      () => keyspaceCodecs.command.decode(keyspaceCodecs.command.encode(command as never)),
      /keyspaces have no/,
    );
  for (const query of [{ kind: "status" }, { kind: "get", key: "a", atRevision: 1 }])
    assert.throws(() => keyspaceCodecs.query.decode(keyspaceCodecs.query.encode(query as never)), /keyspaces have no/);
});

test("the span of a prefix is well-formed, and has exactly the keys that begin with the prefix", async () => {
  const unit = fc.constantFrom(
    "\0",
    "a",
    "\ud7ff",
    "\u{10000}",
    "\u{103ff}",
    "\u{10400}",
    "\u{10ffff}",
    "\ue000",
    "\uffff",
  );
  const key = fc.array(unit, { maxLength: 2 }).map((units) => `/${units.join("")}`);
  const property = fc.property(key, key, (prefix, other) => {
    assert.doesNotMatch(prefixSpan(prefix).end, /\p{Cs}/u);
    assert.equal(hasKey(prefixSpan(prefix), other), other.startsWith(prefix));
  });
  await fc.assert(property, { numRuns: IS_ABRIDGED ? 750 : 3000, seed: 1 });
});

test("a routing key needs the position of its tenant", () => {
  assert.deepEqual(parseRoutingKey(`${tenantPrefix("mail", "")}a/b`), { name: "mail", tenant: "", key: "a/b" });
  assert.equal(parseRoutingKey("0000/mail/ann/a"), null);
});

test("a key is overdue from the very time at which it expires", () => {
  const group = new Group(2);
  group.apply(put("a", "1", 10));
  assert.deepEqual(
    [9, 10].map((ms) => group.shardable.isOverdue(ALL_KEYS, group.logTimeMs + ms)),
    [false, true],
  );
});

test("a moved key keeps the time that it had left, or stays without an expiry", () => {
  const [source, target] = [new Group(2), new Group(3)];
  source.apply(put("a", "1"));
  source.apply(put("b", "1", 50));
  source.wait(20);
  source.moveTo(target, ALL_KEYS);
  assert.deepEqual(
    target.entries().map((tuple) => tuple[6]),
    [0, target.logTimeMs + 30],
  );
});

test("an import takes neither deleted keys, nor keys of its own revision", () => {
  const [source, target] = [new Group(2), new Group(3)];
  source.apply(put("a", "1"));
  const exported = source.shardable.exportSpan(ALL_KEYS, source.step());
  assert.throws(() => target.shardable.importSpan(ALL_KEYS, exported, target.step()), TypeError);
  const deleted = source.stage([remove("a", "b")]);
  target.revision = 100;
  assert.throws(() => target.shardable.importSpan(ALL_KEYS, deleted, target.step()), TypeError);
});

test("a group that imports have filled beyond its limit still takes writes that do not make it larger", () => {
  const [source, target] = [new Group(2), new Group(3, { storeBytesMax: 100 })];
  source.apply(put("a", "123"));
  source.moveTo(target, ALL_KEYS);
  assert.deepEqual(
    ["1234", "abc", "a"].map((value) => target.apply(put("a", value)).kind),
    ["refused", "put", "put"],
  );
});

test("the short retention applies only above heavyBytes, which counts replaced values", () => {
  const retentionMs = (heavyBytes) => {
    const group = new Group(2, { heavyBytes, retentionMs: 1_000, heavyRetentionMs: 10 });
    group.apply(put("a", "x".repeat(100)));
    group.apply(put("a", ""));
    return (group.machine.dueMs!() - group.logTimeMs) / 1.5;
  };
  const heldBytes = 230 + 130 + 100;
  assert.deepEqual([heldBytes, heldBytes - 1].map(retentionMs), [1_000, 10]);
});

test("a quiet watch gets progress about twice per length of the history, not for each dropped revision", () => {
  const group = new Group(2, { historyRevisionsMax: 20 });
  const watcher = watch(group, group.revision, spanAt(0));
  let events = 0;
  for (let number = 0; number < 120; number++) {
    group.apply(put("z", ""));
    events += pullAll(watcher).length;
  }
  assert.ok(events >= 8 && events <= 12, String(events));
});
