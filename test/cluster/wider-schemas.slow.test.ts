/** Rule 76: whether a command is valid does not depend on a replica's release. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { cbor, checkInt } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { fromReducer, refuse } from "@quorate/machine";
import { watchQuery } from "@quorate/sdk/client-exports";
import { z } from "zod";
import { type ClusterOptions, startCluster, type VirtualCluster, type VirtualNode } from "./virtual-cluster.ts";

const NOT_ACTIVE = { code: "NOT_ACTIVE", outcome: "not-applied" };
const INVALID = { code: "BAD_COMMAND", outcome: "not-applied" };

/** Version 1 adds up to 5, and version 2 up to 50. A guarded release refuses the new values while version 1 is in force. */
function release(version: 1 | 2, { isGuarded = false } = {}) {
  const max = version === 1 ? 5 : 50;
  const versions = version === 1 ? { version } : { version, versionMin: 1, commandsSince: { add: 1, forward: 1 } };
  const define = (name: string) =>
    fromReducer({
      name,
      ...versions,
      initial: 0,
      effects: true,
      input: { add: z.coerce.number().max(max).default(1) },
      commands: {
        add(sum, count, at) {
          if (isGuarded && at.version < 2 && count > 5) refuse("not yet");
          return [sum + count, sum + count];
        },
        forward(sum, count, _at, room) {
          room.send("shelves", "target", ["add", count]);
          return [sum, null];
        },
      },
      queries: { sum: (sum) => sum, ...(version === 2 && { twice: (sum) => 2 * sum }) },
    });
  // Without `reducer`, the log knows only its codecs, as for a hand-written machine.
  const { reducer: _reducer, ...plain } = fromReducer({
    name: "till",
    ...(version === 1 ? { version } : { version, versionMin: 1, versionFor: () => 1 }),
    initial: 0,
    apply: (sum, count) => [sum + count, sum + count],
  });
  const till = { ...plain, codecs: { ...plain.codecs, command: cbor(checkInt(0, max)) } };
  const [stock, shelves] = [define("stock"), keyed(define("shelves"))];
  return { stock, shelves, till, machines: [stock, shelves, till] };
}

const [old, next] = [release(1), release(2)];

async function start(t: TestContext, options: ClusterOptions = {}) {
  const cluster = await startCluster(t, { machines: old.machines, ...options });
  const q = cluster.connect();
  await q.machine(old.stock).add(1);
  await q.keyed(old.shelves).at("a").add(1);
  return { cluster, q, stock: q.machine(next.stock), shelves: q.keyed(next.shelves) };
}

async function leadAll({ world, groups, nodes }: VirtualCluster, leader: VirtualNode): Promise<void> {
  for (const { id } of groups) {
    while (leader.openBallotIn(id) === 0) {
      for (const node of nodes) if (node.openBallotIn(id) !== 0) node.replica(id)!.transferTo(leader.id, () => {});
      await world.sleep(100);
    }
  }
}

async function assertAgreement(cluster: VirtualCluster, sum: number, reported: readonly string[] = []): Promise<void> {
  await cluster.world.sleep(3_000);
  const stock = cluster.connect().machine(old.stock);
  for (const { id } of cluster.nodes) assert.equal(await stock.sum(undefined, { at: id }), sum, `node ${id}`);
  assert.deepEqual(
    cluster.nodes.flatMap(({ errors }) => errors.map(({ code }) => code)),
    reported,
  );
}

test("a rejected command stays rejected when a wider release replays the log after a crash", async (t) => {
  const { cluster, q, stock, shelves } = await start(t, { nodes: 1 });
  await assert.rejects(stock.add(40), { ...INVALID, message: /"add" is invalid/ });
  await assert.rejects(stock.add(40, { idempotencyKey: "order" }), INVALID);
  await assert.rejects(shelves.at("a").add(40), INVALID);
  await assert.rejects(q.machine(next.till).call(40), INVALID);
  await assert.rejects(
    q.atomic().call(shelves.at("a"), ["add", 2]).call(shelves.at("a"), ["add", 40]).commit(),
    INVALID,
  );
  assert.equal(await stock.add(), 2);
  cluster.node(1).kill();
  await cluster.node(1).start({ machines: next.machines });
  await assertAgreement(cluster, 2);
  assert.deepEqual([await shelves.at("a").sum(), await q.machine(next.till).read()], [1, 0]);
  assert.equal(await stock.add(40, { idempotencyKey: "order" }), 42);
});

for (const { leader, isGuarded } of [
  { leader: "new", isGuarded: true },
  { leader: "new", isGuarded: false },
  { leader: "old", isGuarded: false },
]) {
  test(`a new value waits for the upgrade under the ${leader} leader, if the new function ${isGuarded ? "refuses" : "takes"} it`, async (t) => {
    const { cluster, q, stock, shelves } = await start(t);
    const { machines } = release(2, { isGuarded });
    const upgraded = leader === "new" ? [3] : [2, 3];
    for (const id of upgraded) await cluster.node(id).restart({ machines });
    await leadAll(cluster, cluster.node(leader === "new" ? 3 : 1));
    const outcomes = await Promise.allSettled([stock.add("2"), stock.add(40), stock.add(99), stock.add()]);
    assert.deepEqual(
      outcomes.map((outcome) => outcome.value ?? outcome.reason.code),
      [3, "NOT_ACTIVE", "BAD_COMMAND", 4],
    );
    await assert.rejects(stock.add(40, { idempotencyKey: "order" }), NOT_ACTIVE);
    await assert.rejects(shelves.at("a").add(40), NOT_ACTIVE);
    await assert.rejects(q.machine(next.till).call(40), NOT_ACTIVE);
    // Some of these rooms are in the group of "a", and some are not.
    for (const key of "bcdef")
      await assert.rejects(
        q.atomic().call(shelves.at("a"), ["add", 2]).call(shelves.at(key), ["add", 40]).commit(),
        NOT_ACTIVE,
      );
    await shelves.at("a").forward(40);
    await leadAll(cluster, cluster.node(leader === "new" ? 1 : 3));
    await assertAgreement(cluster, 4);
    assert.deepEqual([await shelves.at("a").sum(), await shelves.at("target").sum()], [1, 0]);

    for (const node of cluster.nodes) if (!upgraded.includes(node.id)) await node.restart({ machines });
    await cluster.world.sleep(10_000);
    assert.equal(await stock.add(40, { idempotencyKey: "order" }), 44);
    if (!isGuarded) assert.equal(await shelves.at("target").sum(), 40, "the effect has waited");
  });
}

test("the lookup of an idempotency key precedes the review's verdict", async (t) => {
  const { cluster, stock } = await start(t, { upgradesAutomatically: false });
  for (const node of cluster.nodes) await node.restart({ machines: next.machines });
  assert.equal(await stock.add(40, { idempotencyKey: "order" }), 41);
  await cluster.world.sleep(1_000);
  await cluster.node(1).restart({ machines: old.machines });
  await leadAll(cluster, cluster.node(1));
  assert.equal(await stock.add(40, { idempotencyKey: "order" }), 41);
  await assert.rejects(stock.add(40), NOT_ACTIVE);
});

test("writes go on without the last old node, which then takes a snapshot instead of rejecting a new value", async (t) => {
  const { cluster, stock } = await start(t);
  for (const id of [2, 3]) await cluster.node(id).restart({ machines: next.machines });
  await leadAll(cluster, cluster.node(3));
  const heal = cluster.world.isolate(cluster.node(1));
  assert.equal(await stock.add(40), 41);
  heal();
  await assertAgreement(cluster, 41, ["LOG_NEWER"]);
  await assert.rejects(stock.add(40), NOT_ACTIVE);
});

test("a query that only the client's release has fails with NOT_ACTIVE, and a misspelt one for good", async (t) => {
  const { q, stock, shelves } = await start(t);
  await assert.rejects(stock.twice(), NOT_ACTIVE);
  await assert.rejects(shelves.at("a").twice(), NOT_ACTIVE);
  await assert.rejects(Array.fromAsync(watchQuery(stock.twice)), NOT_ACTIVE);
  await assert.rejects(Array.fromAsync(watchQuery(shelves.at("a").twice)), NOT_ACTIVE);
  await assert.rejects(
    q.transact((tx) => tx.in(shelves.at("a")).read(["twice"])),
    NOT_ACTIVE,
  );
  await assert.rejects(stock.read(["twize"]), { ...INVALID, message: /there is no query "twize"/ });

  const sameVersion = { name: "stock", version: 1, initial: 0, commands: {} };
  const withQuery = fromReducer({ ...sameVersion, queries: { sum: (sum) => sum, half: (sum) => sum / 2 } });
  await assert.rejects(q.machine(withQuery).half(), NOT_ACTIVE);
  const lenient = fromReducer({ ...sameVersion, query: (sum) => sum });
  await assert.rejects(q.machine(lenient).read(["twize"]), INVALID);
});
