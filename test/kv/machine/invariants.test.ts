import assert from "node:assert/strict";
import { test } from "node:test";
import { Store } from "../../../packages/kv/src/machine/store.ts";
import { bytes, LogOfOne } from "../log-of-one.ts";

test("the invariants hold while the history drops deletes and replaced values, and after a restore", () => {
  const log = new LogOfOne({ historyRevisionsMax: 3 });
  for (const key of ["a", "b", "a", "c", "b"]) {
    log.put(key, "first");
    log.put(key, "second");
    log.apply({ kind: "delete", range: { kind: "key", from: key, end: "" }, limit: 0, flags: 0 });
    log.restored().assertInvariants(log);
  }
  assert.equal(log.query({ kind: "status" }).historyRevisions, 3);
});

test("the check finds a key that is missing in the index of TTLs", () => {
  const store = new Store();
  const revisions = { createRevision: 1, modRevision: 1, version: 1 };
  store.put({ key: "a", value: bytes("1"), ...revisions, session: 0, expiresAtMs: 50, before: null });
  store.assertInvariants();
  store.expiry.remove("a", 50);
  assert.throws(() => store.assertInvariants(), /the index of TTLs has an entry for each key that expires/u);
});

test("the check finds a key that is newer than its log", () => {
  const log = new LogOfOne();
  log.put("a", "1");
  assert.throws(() => log.machine.assertInvariants({ revision: 1, logTimeMs: 0 }), { name: "StateInvariantError" });
});
