import assert from "node:assert/strict";
import { test } from "node:test";
import type { QuorateError } from "@quorate/base";
import { routerOf } from "@quorate/client";
import { freezeGroups } from "@quorate/cluster";
import { RANGES_ADDRESS, rangesCommands } from "@quorate/keyed";
import { ALL_KEYS, initialPositions, spanOfPositions } from "@quorate/ranges";
import { accounts, blobs, keysIn, startBank, stepOf } from "./accounts.ts";

type Bank = Awaited<ReturnType<typeof startBank>>;

const transfer = ({ q, a, b, c }: Bank) => q.atomic().call(a, -30).call(b, 10).call(c, 20);

test("transfers between the same rooms take turns, and none is aborted", async (t) => {
  const bank = await startBank(t);
  const { cluster, q, a, b } = bank;
  await Promise.all(Array.from({ length: 16 }, () => q.atomic().call(a, -1).call(b, 1).commit()));
  assert.deepEqual(await bank.balances(), [84, 16, 0]);
  assert.deepEqual([...(await cluster.leader(2)).assembled.transactions.outcomes], [["committed", 16]]);
});

test("wherever the coordinator's leader dies, the transaction is applied once, and nothing stays reserved", async (t) => {
  const bank = await startBank(t);
  const { cluster, world, q, a, b, c } = bank;
  for (const [round, afterMs] of [0, 1, 2, 3, 4, 6, 10].entries()) {
    const leader = await cluster.leader(2);
    const committing = q.atomic().call(a, -3).call(b, 1).call(c, 2).commit({ timeoutMs: 30_000 });
    await world.sleep(afterMs);
    leader.kill();
    const done = round + 1;
    assert.deepEqual(await committing, { succeeded: true, results: [100 - 3 * done, done, 2 * done] });
    assert.deepEqual(await bank.balances(), [100 - 3 * done, done, 2 * done]);
    await leader.start();
    await world.sleep(4_000);
    assert.equal(await bank.countLeft(), 0);
  }
  assert.ok(
    cluster.nodes.some((node) => node.assembled.transactions.recovered > 0),
    "some kill has left an intent",
  );
});

test("after a lost reply, a repeated call gets its first result, and an abandoned one settles as applied", async (t) => {
  const bank = await startBank(t);
  const { world, q } = bank;
  await transfer(bank).commit();
  const loseReplies = () => world.drop(({ kind, to }) => kind === "reply" && to.address === q.address);
  let lost = loseReplies();
  const sent = world.record(
    (packet) => packet.kind === "request" && packet.from.address === q.address && stepOf(packet.frame) === "commit",
  );
  const committing = transfer(bank).commit({ timeoutMs: 60_000 });
  await world.sleep(200);
  lost.end();
  // The client repeats a call only if its connection ends.
  await bank.cluster.nodes.find(({ address }) => address === sent.packets[0]!.to.address)!.restart();
  assert.deepEqual(await committing, { succeeded: true, results: [40, 20, 40] });
  assert.ok(sent.packets.length > 1);
  await bank.balances();
  lost = loseReplies();
  const abandoned = transfer(bank).commit({ timeoutMs: 500 });
  const error = (await abandoned.catch((thrown: unknown) => thrown)) as QuorateError;
  assert.equal(error.outcome, "unknown");
  await world.sleep(10_000);
  lost.end();
  assert.equal((await q.client.settle(error.request!, { timeoutMs: 30_000 })).outcome, "applied");
  assert.deepEqual(await bank.balances(), [10, 30, 60]);
});

test("a participant that does not answer aborts the transaction", async (t) => {
  const bank = await startBank(t);
  const silent = bank.world.drop((packet) => packet.kind === "peer" && packet.group === 4);
  await assert.rejects(transfer(bank).commit({ timeoutMs: 2_030 }), { code: "DEADLINE", outcome: "not-applied" });
  assert.equal(await bank.b.call(1), 1);
  silent.end();
  await bank.world.sleep(10_000);
  assert.deepEqual(await bank.balances(), [100, 1, 0]);
  assert.equal(await bank.countLeft(), 0);
});

test("a slice moves with its rooms, while calls, watches and listings go on", async (t) => {
  const bank = await startBank(t);
  const { cluster, q, a } = bank;
  const keys = [2, 3, 4].flatMap((group) => keysIn(group, 3)).sort();
  for (const key of keys) await q.keyed(accounts).at(key).call(1);
  const watch = a.watch()[Symbol.asyncIterator]();
  assert.equal((await watch.next()).value, 101);
  const span = spanOfPositions(initialPositions(2, 3));
  const other = cluster.connect();
  await routerOf(other.client).owners("accounts", ALL_KEYS);
  const [moved, balance] = await Promise.all([
    cluster.node(1).moveSlice({ machine: "accounts", span, from: 2, to: 4 }),
    a.call(1),
  ]);
  assert.deepEqual([moved.kind, balance, (await watch.next()).value, await a.call(1)], ["moved", 102, 102, 103]);
  assert.equal((await watch.next()).value, 103);
  await watch.return!();
  assert.equal((await a.location()).group, 4);
  const entries = [];
  for await (const entry of other.keyed(accounts).entries()) entries.push(entry);
  assert.deepEqual(
    entries,
    keys.map((key) => [key, key === a.key ? 103 : 1]),
  );
  const rest = [];
  for await (const key of q.keyed(accounts).keys({ prefix: "k1", after: "k1" })) rest.push(key);
  assert.deepEqual(
    rest,
    keys.filter((key) => key.startsWith("k1") && key > "k1"),
  );

  const blob = q.keyed(blobs).at(a.key);
  for (let count = 0; count < 4; count++) await blob.call("x".repeat(50_000));
  assert.equal((await cluster.node(1).moveSlice({ machine: "blobs", span, from: 2, to: 3 })).kind, "moved");
  assert.equal((await blob.read()).length, 200_000, "a room above the limit of commands is uploaded in pieces");
  await bank.world.sleep(2_000);
  assert.equal(await bank.countLeft(), 0);
});

test("groups that were part of a transaction give snapshots only after they were frozen together", async (t) => {
  const bank = await startBank(t);
  const { q } = bank;
  await transfer(bank).commit();
  const { endpoint } = q.client.endpoints()[0]!;
  await assert.rejects(q.client.snapshotPart(endpoint, { group: 2, slot: 0, position: 0, minRevision: 0 }), {
    code: "BAD_OPTION",
  });
  const options = { clock: q.process.clock, id: "backup", sources: new Map(), timeoutMs: 5_000, misses: 0 };
  const [frozen] = await Promise.all([freezeGroups(q, [2, 3, 4], options), transfer(bank).commit()]);
  await transfer(bank).commit();
  for (const [index, { endpoint: at, slot }] of frozen.entries())
    assert.equal((await q.client.snapshotPart(at, { group: index + 1, slot, position: 0, minRevision: 0 })).slot, slot);
  assert.deepEqual(await bank.balances(), [10, 30, 60]);
});

test("a coordinator forgets a commit whose participant the catalog has lost", async (t) => {
  const { q, world, countLeft } = await startBank(t);
  const attempt = { id: "old", coordinator: 2, beganAt: 1_000, patienceMs: 2_000 };
  const votes = [{ group: 9, revision: 1 }];
  const decide = { kind: "decide", attempt, claimant: null, parts: [], votes, results: [], abort: null } as const;
  await routerOf(q.client).callerOf(2).call(RANGES_ADDRESS, rangesCommands.encode(decide));
  assert.equal(await countLeft(), 1);
  await world.until(async () => (await countLeft()) === 0);
});
