import assert from "node:assert/strict";
import { test } from "node:test";
import { entryKey } from "@quorate/kv";
import { KEYSPACE_MACHINE, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { LATCH } from "@quorate/sdk";
import { collect, startRanges } from "../../cluster/ranges/range-cluster.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";
import { listStore } from "./list-store.ts";

const PREFIX = tenantPrefix("log.events", "");
const EVENTS = { machine: KEYSPACE_MACHINE, ...spanOfPrefix(PREFIX) };
const upTo = (count: number) => Array.from({ length: count }, (_, index) => index + 1);
const valuesOf = (entries) => entries.map(({ value }) => value);

async function start(t, count = 0) {
  const cluster = await startCluster(t, { nodes: 1 });
  const q = cluster.connect();
  const log = q.log("events");
  await Promise.all(upTo(count).map((value) => log.append(value)));
  return { cluster, world: cluster.world, q, log };
}

async function followUntil(log, last: number) {
  const all = [];
  for await (const entries of log.follow({ after: 0 })) if (all.push(...entries) >= last) break;
  return all;
}

test("unawaited appends keep their order through a change of leader, and a follower gets each once", async (t) => {
  const cluster = await startCluster(t, { groups: 1 });
  const q = cluster.connect();
  const following = followUntil(cluster.connect().log("events"), 60);
  const appends = [q.log("events").append(1)];
  await appends[0];
  for (const value of upTo(60).slice(1)) {
    appends.push(q.log("events").append(value));
    if (value === 30) (await cluster.leader(2)).kill();
    await cluster.world.sleep(1);
  }
  assert.deepEqual(await Promise.all(appends), upTo(60));
  assert.deepEqual(valuesOf(await following), upTo(60));
});

test("an append whose outcome is unknown cannot land behind the next one", async (t) => {
  const { world, log } = await start(t, 1);
  const held = world.hold(({ kind, frame }) => kind === "request" && Buffer.from(frame.command ?? []).includes("slow"));
  await assert.rejects(log.append("slow", { timeoutMs: 50 }), { code: "DEADLINE", outcome: "unknown" });
  const next = log.append("next");
  await world.sleep(5);
  held.end();
  await next;
  await log.append("last");
  assert.deepEqual(valuesOf(await log.read()).slice(-2), ["next", "last"]);
});

for (const { late, outcome, values } of [
  { late: "request", outcome: "not-applied", values: [1, "a", "b"] },
  { late: "reply", outcome: "applied", values: [1, "a", "hasty", "b"] },
])
  test(`an append that gives up on a late ${late} can be settled, and the rest of its batch succeeds`, async (t) => {
    const { world, q, log } = await start(t, 1);
    const hold = world.hold(
      ({ kind, frame }) => kind === late && (late === "reply" || Buffer.from(frame.command ?? []).includes("hasty")),
    );
    const [a, hasty, b] = [log.append("a"), log.append("hasty", { timeoutMs: 50 }), log.append("b")];
    const error = await hasty.catch((thrown) => thrown);
    assert.deepEqual([error.code, error.outcome], ["DEADLINE", "unknown"]);
    const settled = q.client.settle(error.request);
    await world.sleep(5);
    hold.end();
    assert.deepEqual(await Promise.all([a, b]), [2, values.length]);
    assert.deepEqual(valuesOf(await log.read()), values);
    assert.equal((await settled).outcome, outcome);
  });

for (const isSplit of [false, true])
  test(`an idempotency key returns the first index for a day, with receipts in ${isSplit ? "another" : "the same"} group`, async (t) => {
    const { quorate, admin, operator } = await startRanges(t, { nodes: 1 });
    const [log, other] = [quorate.log("events"), admin.log("events")];
    await log.append("first");
    if (isSplit) await operator.split(EVENTS, `${PREFIX}once/`);
    const once = { idempotencyKey: "order 7", expectedEnd: 1 };
    assert.deepEqual(await Promise.all([log.append("pay", once), other.append("pay", once)]), [2, 2]);
    await log.trim(await log.append("later"));
    const batch = [
      other.append("a", { idempotencyKey: 1 }),
      other.append("pay", { idempotencyKey: "order 7" }),
      other.append("b"),
    ];
    assert.deepEqual(await Promise.all(batch), [4, 2, 5]);
    await assert.rejects(log.append("other", once), { code: "REFUSED", outcome: "not-applied", detail: { index: 2 } });
    const receipt = await quorate.keyspace("log.events").get("once/order 7");
    assert.ok(receipt.expiresAtMs >= 86_400_000);
  });

for (const isSplit of [false, true])
  test(`a latch in ${isSplit ? "another" : "the same"} group refuses only the appends whose guard is behind it`, async (t) => {
    const { quorate, operator } = await startRanges(t, { nodes: 1 });
    const store = listStore();
    const replica = await quorate.replicate("events", store);
    await replica.call("first");
    if (isSplit) await operator.split(EVENTS, `${PREFIX}latch`);
    let seenIndex = 1;
    const newGuard = () => ({ [LATCH]: { latchMax: () => seenIndex, refusal: null } });
    const guarded = newGuard();
    await Promise.all([
      replica.call("before", guarded),
      replica.call("claim", { [LATCH]: "set" }),
      assert.rejects(replica.call("behind", guarded), { code: "REFUSED", outcome: "not-applied" }),
      replica.call("unguarded"),
    ]);
    seenIndex = 3;
    await assert.rejects(replica.call("after a refusal", guarded), { code: "REFUSED" });
    await replica.call("informed", newGuard());
    assert.deepEqual(store.disk.list, ["first", "before", "claim", "unguarded", "informed"]);
  });

test("an append checks its expected end, and refuses the conditions that it cannot check", async (t) => {
  const { q, log } = await start(t);
  assert.equal(await log.append("a", { expectedEnd: 0, idempotencyKey: null }), 1);
  const { position } = await log.end();
  for (const expectedEnd of [0, 2, "1@1"])
    await assert.rejects(log.append("b", { expectedEnd }), {
      code: "REFUSED",
      outcome: "not-applied",
      detail: { last: 1 },
    });
  await assert.rejects(log.append("b", { expectedEnd: `${position}@0123456789ab` }), { code: "LOG_CHANGED" });
  for (const options of [
    { expectedIndex: 1 },
    { ifRevision: 1 },
    { expectedEnd: "" },
    { expectedEnd: undefined },
    { expectedDelivery: "Monday" },
    { idempotencyKey: "" },
  ])
    await assert.rejects(log.append("b", options), { code: "BAD_OPTION" });
  for (const method of ["append", "appendAtCommit"])
    await assert.rejects(
      q.transact((tx) => tx.in(log)[method]("b", { expectedEnd: 1 })),
      { code: "BAD_OPTION" },
    );
  assert.deepEqual(
    await Promise.all([log.append("b", { expectedEnd: position }), log.append("c", { expectedEnd: 2 })]),
    [2, 3],
  );
  assert.equal(await log.append("d", {}), 4);
});

test("transactions that append at their commits do not conflict, whichever groups their keys are in", async (t) => {
  const { quorate: q, operator, rangesIn } = await startRanges(t, { nodes: 1, groups: 3 });
  const log = q.log("events");
  for (const round of upTo(2)) {
    // An outdated route would cost each caller a run.
    await log.append(0);
    const runs = upTo(12).map(() => 0);
    const appendFrom = (caller: number) =>
      q.transact(async (tx) => {
        runs[caller] += 1;
        // The first two conflict on their key, which must not hold up the others.
        const keys = tx.in(q.tenants("versions").at(`${Math.max(1, caller)}`));
        await keys.get("version");
        keys.put("version", `${caller}`);
        tx.in(log).appendAtCommit(caller);
      });
    await Promise.all(
      runs.map(async (_, caller) => {
        for (const _turn of upTo(3)) await appendFrom(caller);
      }),
    );
    assert.deepEqual(
      runs.slice(2),
      upTo(10).map(() => 3),
    );
    assert.equal((await log.end()).index, 37 * round);
    if (round === 1) await operator.split(EVENTS, PREFIX + entryKey(30));
  }
  assert.equal(new Set((await rangesIn(EVENTS)).map(({ group }) => group)).size, 2);
  assert.equal((await followUntil(log, 74)).length, 74);
});

test("a transaction appends at its commit although the log has lost the last entry that the client knows", async (t) => {
  const { q, log } = await start(t, 3);
  await q.keyspace("log.events").deleteRange({ from: entryKey(2) });
  await q.transact((tx) => tx.in(log).appendAtCommit("a"));
  await q.transact((tx) => upTo(501).forEach((value) => tx.in(log).appendAtCommit(value)));
  assert.deepEqual(valuesOf(await followUntil(log, 503)), [1, "a", ...upTo(501)]);
});

test("appends, reads and trims work with splits behind and ahead of the end", async (t) => {
  const { quorate, admin, operator } = await startRanges(t, { nodes: 1 });
  const [log, idle] = [quorate.log("events"), admin.log("events")];
  const following = followUntil(idle, 12);
  for (const value of upTo(4)) await (value === 1 ? idle : log).append(value);
  for (const index of [3, 8]) await operator.split(EVENTS, PREFIX + entryKey(index));
  for (const value of upTo(12).slice(4)) assert.equal(await log.append(value), value);
  assert.deepEqual(valuesOf(await following), upTo(12));
  await log.trim(12);
  assert.equal(await idle.append(13), 13);
  assert.deepEqual(valuesOf(await log.read()), [12, 13]);
});

test("a batch that spans two groups can be read, also from its middle after a trim", async (t) => {
  const { quorate, operator } = await startRanges(t, { nodes: 1 });
  const log = quorate.log("events");
  for (const value of upTo(3)) await log.append(value);
  await operator.split(EVENTS, PREFIX + entryKey(5));
  await Promise.all([4, 5, 6].map((value) => log.append(value)));
  const entries = await followUntil(log, 6);
  const [before, after] = entries.slice(3).map(({ position }) => position);
  assert.notEqual(before.split("@")[1], after.split("@")[1]);
  await log.trim(5);
  assert.deepEqual(valuesOf(await log.read({ after: before })), [5, 6]);
  for (const lost of ["4@1", after.replace("5@", "4@")])
    await assert.rejects(log.read({ after: lost }), { code: "LOG_CHANGED" });
});

test("an index that is trimmed or beyond the end gets an error with the range that exists", async (t) => {
  const { q, log } = await start(t, 5);
  const [, second] = await log.read();
  await log.trim(3);
  await log.trim(2);
  const range = { message: /It has the entries 3 to 5\./u, detail: { first: 3, last: 5 }, outcome: "not-applied" };
  await assert.rejects(log.read({ after: 1 }), { code: "TRIMMED", ...range });
  await assert.rejects(collect(log.follow({ after: 0 })), { code: "TRIMMED", ...range });
  await assert.rejects(log.read({ after: 6 }), { code: "BAD_OPTION", ...range });
  await assert.rejects(log.trim(6), { code: "BAD_OPTION", ...range });
  await assert.rejects(q.log("other").read({ after: 1 }), { code: "BAD_OPTION", message: /It is empty/u });
  assert.deepEqual(valuesOf(await log.read({ after: second.position, limit: 2 })), [3, 4]);
  assert.deepEqual(await log.read({ after: (await log.end()).position }), []);
});

test("a position notices that its entry is lost, also once the log has grown past it", async (t) => {
  const { q, log } = await start(t, 3);
  const { position } = await log.end();
  await q.keyspace("log.events").deleteRange({ from: entryKey(2) });
  for (const index of [2, 3, 4]) {
    assert.equal(await log.append("other"), index);
    await assert.rejects(log.read({ after: position }), { code: "LOG_CHANGED" });
    await assert.rejects(log.trim(position), { code: "LOG_CHANGED" });
  }
  await q.keyspace("log.events").delete(entryKey(3));
  await assert.rejects(collect(log.follow()), { code: "LOG_CHANGED", message: /hole at entry 3/u });
});

test("a transaction appends only if it commits, and in the order of its calls", async (t) => {
  const { q, log } = await start(t, 1);
  const appendTwo = (tx) => Promise.all([tx.in(log).append("a"), tx.in(q.log("events")).append("b")]);
  await assert.rejects(
    q.transact((tx) => appendTwo(tx).then(() => assert.fail("given up"))),
    /given up/u,
  );
  await assert.rejects(
    q.transact((tx) => void appendTwo(tx)),
    /Await every read/u,
  );
  assert.deepEqual(await q.transact(appendTwo), [2, 3]);
  assert.deepEqual(valuesOf(await log.read()), [1, "a", "b"]);
});

test("values keep their types, and bad input is refused before anything is sent", async (t) => {
  const { q, log } = await start(t);
  await assert.rejects(
    log.append(() => 1),
    { code: "BAD_COMMAND", outcome: "not-applied" },
  );
  await assert.rejects(log.append(new Uint8Array(1_000_000)), { code: "TOO_LARGE" });
  await assert.rejects(log.append(1, { signal: AbortSignal.abort() }), { code: "ABORTED", outcome: "not-applied" });
  for (const options of [{ after: -1 }, { after: "3" }, { from: 1 }, { limit: 0 }])
    await assert.rejects(log.read(options), { code: "BAD_OPTION" });
  assert.throws(() => q.log("a/b"), { code: "BAD_OPTION" });
  // Together, these exceed the size of a command in this cluster.
  const large = new Uint8Array(40_000);
  const values = [new Map([[1n, new Date(5)]]), Uint8Array.of(1), Uint8Array.of(2), large, large, null];
  await Promise.all(values.map((value) => log.append(value)));
  assert.deepEqual(valuesOf(await followUntil(log, values.length)), values);
});

test("a follower waits out an outage, and ends with its signal", async (t) => {
  const { cluster, world, log } = await start(t, 1);
  const stop = new AbortController();
  cluster.node(1).kill();
  const batches = log.follow({ signal: stop.signal })[Symbol.asyncIterator]();
  const first = batches.next();
  await world.sleep(25_000);
  await cluster.node(1).start();
  assert.deepEqual(valuesOf((await first).value), [1]);
  const second = batches.next();
  await world.sleep(10);
  stop.abort();
  assert.equal((await second).done, true);
});
