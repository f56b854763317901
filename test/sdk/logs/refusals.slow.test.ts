import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { routerOf } from "@quorate/client";
import { encodeEntry, entryKey, keyspaceCodecs } from "@quorate/kv";
import { FIRST_KEYED_GROUP, KEYSPACE_MACHINE, spanOfKey, tenantPrefix } from "@quorate/ranges";
import {
  keyspaceCommandPermissions,
  keyspaceSpanPermissions,
} from "../../../packages/server/src/security/keyspace-permissions.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { listStore } from "./list-store.ts";

const PREFIX = tenantPrefix("log.db", "");
const ENTRY = encodeEntry("", Uint8Array.of(7));
const append = (fields = {}) => ({ kind: "appendEntries", prefix: PREFIX, known: 0, entries: [ENTRY], ...fields });
const appendIf = (fields) =>
  append({ kind: "appendIf", idempotencyKeys: [], expectedIndex: null, expectedRevision: null, ...fields });
const unwatched = (operation) => ({ kind: "unwatched", readAt: 0, operation });
const put = (key: string) => ({ kind: "put", key, value: ENTRY, flags: 0, ttlMs: 0 });
const remove = (from: string, end: string) => ({
  kind: "delete",
  range: { kind: "span", from, end },
  limit: 0,
  flags: 0,
});

async function start(t, options = {}) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1, ...options });
  const q = cluster.connect();
  const log = q.log("db");
  await log.end();
  const send = (command) =>
    routerOf(q.client).callerOf(FIRST_KEYED_GROUP).call(KEYSPACE_MACHINE, keyspaceCodecs.command.encode(command));
  const readFirstIndex = async () => (await log.read())[0].index;
  return { world: cluster.world, q, log, send, readFirstIndex };
}

test("a node refuses malformed commands of logs, and changes nothing", async (t) => {
  const { q, log, send } = await start(t);
  await send(append());
  const malformed = {
    "an append to another keyspace": append({ prefix: tenantPrefix("orders", "") }),
    "an append to a tenant": append({ prefix: tenantPrefix("log.db", "snapshots") }),
    "an append below a key": append({ prefix: `${PREFIX}key` }),
    "an append without a prefix": append({ prefix: "" }),
    "a name that is too long": append({ prefix: tenantPrefix(`log.${"x".repeat(61)}`, "") }),
    "no entries": append({ entries: [] }),
    "too many entries": append({ entries: Array.from({ length: 501 }, () => ENTRY) }),
    "an entry without a value": append({ entries: [ENTRY, ENTRY.subarray(0, -1)] }),
    "an entry of another format": append({ entries: [ENTRY.with(0, 2)] }),
    "a conditional append to another keyspace": appendIf({ prefix: tenantPrefix("orders", "") }),
    "an idempotency key without an entry": appendIf({ idempotencyKeys: ["a", "b"] }),
    "one idempotency key twice": appendIf({ entries: [ENTRY, ENTRY], idempotencyKeys: ["a", "a"] }),
    "a put to another keyspace": unwatched(put(`${tenantPrefix("orders", "")}key`)),
    "a delete beyond the log": unwatched(remove(PREFIX, "g")),
    "an increment": unwatched({ kind: "increment", key: `${PREFIX}key`, by: 1 }),
  };
  for (const [what, command] of Object.entries(malformed))
    await assert.rejects(send(command), { code: "BAD_COMMAND", outcome: "not-applied" }, what);
  await assert.rejects(send(append({ known: 2 })), { code: "REFUSED", message: /ends before entry 2/u });
  assert.deepEqual(await q.keyspaces(), ["log.db"]);
  assert.equal(await log.append(0), 2);
  await q.keyspace("log.db").put(`${entryKey(2)}x`, "");
  await assert.rejects(send(append()), { code: "REFUSED", message: /not an entry/u });
  await assert.rejects(log.append(0), { code: "LOG_CHANGED", outcome: "not-applied" });
});

test("an append needs the right to write the end of the log, and the receipt of its idempotency key", () => {
  const needed = keyspaceCommandPermissions(appendIf({ idempotencyKeys: ["a"] }));
  assert.deepEqual(needed, [
    ...keyspaceCommandPermissions(append()),
    ...keyspaceSpanPermissions("write", spanOfKey(`${PREFIX}once/a`)),
  ]);
});

test("a writer goes on after a refusal that it has learned of too late", async (t) => {
  const { world, q, log } = await start(t);
  for (const value of ["kept", "lost"]) await log.append(value);
  await q.keyspace("log.db").delete(entryKey(2));
  const replies = world.drop(({ to }) => to === q);
  await assert.rejects(log.append("refused", { timeoutMs: 50 }), { code: "DEADLINE", outcome: "unknown" });
  replies.end();
  assert.equal(await log.append("next"), 2);
});

test("an append keeps its time limit if its batch is refused as too large at the last moment", async (t) => {
  const { world, q, log } = await start(t);
  await log.append("first");
  const replies = world.hold(({ to }) => to === q);
  const large = [1, 2].map(() => new Uint8Array(40_000));
  const [early, late] = [log.append(large[0], { timeoutMs: 150 }), log.append(large[1], { timeoutMs: 100 })];
  const failures = [early, late].map((each) => assert.rejects(each, { code: "DEADLINE" }));
  await world.sleep(120);
  world.drop(({ from }) => from === q);
  replies.end();
  await Promise.all(failures);
});

test("appends, snapshots and trims work in a log of version 6, which lacks their commands", async (t) => {
  const beforeOpen = (options) => {
    options.machine.machines[0] = { name: "session", versionMin: 1, versionMax: 6 };
    return options;
  };
  const { world, q, log, send, readFirstIndex } = await start(t, { hooks: { beforeOpen } });
  for (const command of [append(), unwatched(put(`${PREFIX}key`))])
    await assert.rejects(send(command), { code: "BAD_COMMAND" });
  assert.deepEqual(await Promise.all(["a", "b"].map((value) => log.append(value))), [1, 2]);
  const [first, second] = [listStore(), listStore()];
  const writer = await q.replicate("db", first, { snapshotBytes: 300 });
  await world.until(async () => (await writer.call("filler")) && (await readFirstIndex()) > 2);
  await (await q.replicate("db", second)).barrier();
  assert.deepEqual(second.disk, first.disk);
});

test("a group without space for a third snapshot gives up the oldest, and a full one still takes a trim", async (t) => {
  t.after(lowerKnobs({ "keyspace.storeBytesMax": 48_000, "logs.savingMs": 1_000 }));
  const { world, q, log } = await start(t);
  const warnings = [];
  const store = { ...listStore(), save: () => store.disk.position.padEnd(10_000) };
  const replica = await q.replicate("db", store, { snapshotBytes: 1, onWarning: (text) => warnings.push(text) });
  let last = 0;
  while (warnings.length === 0) {
    last = await replica.call("x".repeat(2_500));
    await world.sleep(100);
  }
  assert.match(warnings[0], /could not save a snapshot/u);
  const snapshotKeys = q.tenants("log.db").at("snapshots");
  await world.until(async () => (await snapshotKeys.get("manifest")).text.includes(`"${last}@`));
  await replica.close();
  const large = "x".repeat(20_000);
  await assert.rejects(log.append(large), { code: "REFUSED", message: /STORE_FULL/u, outcome: "not-applied" });
  await log.trim(last);
  assert.equal(await log.append(large), last + 1);
});
