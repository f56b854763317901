/** What versions 3 and 4 add. `test/etcd/differential.slow.test.ts` has the results of single commands. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type EtcdCommand, forEtcd } from "@quorate/kv";
import { bytes, imageBytes, LogOfOne } from "./log-of-one.ts";

const send = (log: LogOfOne, command: EtcdCommand) => log.apply(forEtcd(command) as never).body;
const status = (log: LogOfOne) => log.query(forEtcd({ kind: "status" }) as never).body;
const put = (log: LogOfOne, key: string, lease: string, scope = [""]) =>
  send(log, { kind: "write", scope, operation: { kind: "put", key, value: bytes("v"), lease, withPrevious: true } });

function opened(): LogOfOne {
  const log = new LogOfOne({ historyRevisionsMax: 2 });
  send(log, { kind: "open", clusterId: 1 });
  send(log, { kind: "grant", id: "-7", ttlSeconds: 5 });
  put(log, "a", "-7");
  return log;
}

test("an image has the leases as they were when it was made, and a restored store lets them expire", () => {
  const log = opened();
  const [before, frozen, restored] = [imageBytes(log.machine.image()), log.machine.image(), log.restored(1)];
  send(log, { kind: "revoke", id: "-7", scope: [""] });
  assert.deepEqual(imageBytes(frozen), before);
  log.machine = restored;
  assert.equal(put(log, "a", "-7").previous[5], "-7");
  assert.equal(log.machine.dueMs!(), 5_000);
  log.advanceTo(5_000);
  assert.equal(put(log, "a", "0").previous, null);
});

const LOSSES = {
  "a restore": (log: LogOfOne) => send(log, { kind: "open", clusterId: 2 }),
  "a failover with a loss": ({ machine, revision, logTimeMs }: LogOfOne) =>
    machine.entriesLost!({ revision, logTimeMs, session: 0, version: 3 }, 4),
};
for (const [what, lose] of Object.entries(LOSSES)) {
  test(`${what} raises the revision, compacts all earlier ones, and gives each lease a last TTL`, () => {
    const log = opened();
    const before = status(log);
    [log.revision, log.logTimeMs] = [1_000, 4_000];
    assert.deepEqual(send(log, { kind: "open", clusterId: 1 }), before);
    lose(log);
    assert.equal(status(log).revision, log.revision);
    assert.ok(status(log).oldestRevision >= log.revision);
    assert.equal(send(log, { kind: "inspect", id: "-7", withKeys: false, scope: [""] }).leftSeconds, 5);
    const { id: later } = send(log, { kind: "grant", id: "0", ttlSeconds: 9 });
    log.machine = log.restored();
    assert.deepEqual(
      ["-7", later].map((id) => send(log, { kind: "renew", id, scope: [""] }).ttlSeconds),
      [0, 9],
    );
  });
}

test("the history exceeds its number of revisions for ten minutes, and then shrinks without a write", () => {
  const log = opened();
  send(log, { kind: "revoke", id: "-7", scope: [""] });
  for (let count = 0; count < 8; count++) log.put("b", "");
  log.machine = log.restored();
  const small = { kind: "put", key: "b", value: bytes(""), flags: 0, ttlMs: 0 } as const;
  const facts = () => ({
    revisions: log.query({ kind: "status" }).historyRevisions,
    needsMemory: log.machine.needsMemory!(small, null as never),
  });
  log.advanceTo(599_000);
  assert.deepEqual(facts(), { revisions: 10, needsMemory: true });
  log.advanceTo(log.machine.dueMs!());
  assert.deepEqual(facts(), { revisions: 2, needsMemory: false });
  assert.equal(log.machine.dueMs!(), Infinity);
});

test("a lease with a key outside of the sender's prefixes cannot be used", () => {
  const log = opened();
  assert.equal(put(log, "b", "-7", ["b"]).why, "foreign-lease");
  for (const kind of ["renew", "revoke", "inspect"] as const)
    assert.equal(send(log, { kind, id: "-7", withKeys: true, scope: ["b"] }).why, "foreign-lease");
  assert.equal(put(log, "b", "-7", ["a", "b"]).kind, "put");
});

test("keys that did not exist yet and sorted values count towards what a command may scan", () => {
  const log = new LogOfOne({ rangeKeysMax: 10 });
  const { revision } = send(log, { kind: "open", clusterId: 1 });
  for (const key of "abcdefgh") log.put(key, "x".repeat(128));
  const all = {
    kind: "range",
    range: { kind: "span", from: "a", end: "" },
    revision: 0,
    after: "",
    limit: 1,
    returns: "keys",
    sortBy: "key",
    isDescending: false,
    filter: [0, 0, 0, 0],
  } as const;
  const read = (changes: object) => send(log, { kind: "write", scope: [""], operation: { ...all, ...changes } });
  assert.equal(read({}).count, 8);
  assert.equal(read({ revision }).code, "TOO_MANY");
  assert.equal(read({ sortBy: "value" }).code, "TOO_MANY");
});

test("an image has the time of an outage, and the revisions that each etcd's imports have written", () => {
  const log = opened();
  const importKey = (source: string, key: string) => {
    const operation = { kind: "put", key, value: bytes(""), lease: "0", withPrevious: false } as const;
    return send(log, { kind: "import", source, operation }).revision;
  };
  const first = importKey("1", "a");
  log.logTimeMs = 4_000;
  send(log, { kind: "resume" });
  const second = importKey("1", "b");
  log.put("of a client", "");
  const [third, ofAnother] = [importKey("1", "c"), importKey("2", "d")];
  log.machine = log.restored();
  const spansOf = (source: string) => log.query(forEtcd({ kind: "imports", source }) as never).body.spans;
  assert.deepEqual(spansOf("1"), [
    [first, second],
    [third, third],
  ]);
  assert.deepEqual(spansOf("2"), [[ofAnother, ofAnother]]);
  assert.equal(send(log, { kind: "inspect", id: "-7", withKeys: false, scope: [""] }).leftSeconds, 5);
});
