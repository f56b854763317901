import assert from "node:assert/strict";
import { test } from "node:test";
import { compare, operation } from "@quorate/kv";
import { blobs, holders, keysIn, startBank, stepOf } from "./accounts.ts";

const times = <T>(count: number, run: (index: number) => Promise<T>) =>
  Promise.all(Array.from({ length: count }, (_, index) => run(index)));
const PATIENT = { timeoutMs: 60_000 };

test("G0: all rooms see concurrent transactions in the same order", async (t) => {
  const { cluster, q } = await startBank(t);
  const keys = [2, 3, 4].map((group) => keysIn(group)[0]!);
  await times(9, (index) => {
    const client = cluster.connect();
    const rooms = client.keyed(blobs);
    return client
      .atomic()
      .call(rooms.at(keys[0]!), `${index}`)
      .call(rooms.at(keys[1]!), `${index}`)
      .call(rooms.at(keys[2]!), `${index}`)
      .commit(PATIENT);
  });
  const orders = await times(3, (index) => q.keyed(blobs).at(keys[index]!).read());
  assert.equal(new Set(orders).size, 1);
  assert.equal(orders[0]!.length, 9);
});

test("G1a, G1b and read skew: nobody sees aborted, intermediate or half transactions", async (t) => {
  const { q, a, b, c } = await startBank(t);
  const write = async () => {
    for (let count = 0; count < 15; count++) {
      assert.equal((await q.atomic().call(b, 1_000).call(c, -1).commit()).succeeded, false);
      await q.atomic().call(a, -1).call(b, 1_000).call(b, -999).commit();
    }
  };
  const read = async () => {
    for (let count = 0; count < 30; count++) {
      assert.ok((await b.read()) <= 15);
      assert.equal(await q.transact(async (tx) => (await tx.in(a).read()) + (await tx.in(b).read())), 100);
    }
  };
  await Promise.all([write(), read()]);
});

test("lost update: transactions and plain calls on one room all count, and all end", async (t) => {
  const { q, a, b } = await startBank(t);
  let isOver = false;
  let calls = 0;
  const writers = times(4, async () => {
    for (; !isOver; calls++) await b.call(1);
  });
  const seen = await times(6, () =>
    q.transact(async (tx) => {
      const balance = await tx.in(a).read();
      await tx.in(b).read();
      tx.in(a).call(1);
      return balance;
    }, PATIENT),
  );
  isOver = true;
  await writers;
  assert.deepEqual(
    seen.sort((one, other) => one - other),
    [100, 101, 102, 103, 104, 105],
  );
  assert.equal(await b.read(), calls);
});

test("G1c and write skew: of two transactions that read each other's room, the second sees the first", async (t) => {
  const { q, b, c } = await startBank(t);
  const seen = await times(2, (index) =>
    q.transact(async (tx) => {
      const other = await tx.in([b, c][index]!).read();
      tx.in([c, b][index]!).call(1);
      return other;
    }),
  );
  assert.deepEqual(
    seen.sort((one, other) => one - other),
    [0, 1],
  );
});

test("phantoms: a limit on the number of keys in a range holds", async (t) => {
  const { q, a } = await startBank(t);
  const seats = q.keyspace("seats");
  await times(6, (index) =>
    q.transact(async (tx) => {
      if ((await tx.in(seats).range({ prefix: "s/" })).entries.length >= 2) return;
      tx.in(seats).put(`s/${index}`, "taken");
      tx.in(a).call(-1);
    }, PATIENT),
  );
  assert.deepEqual([(await seats.range({ prefix: "s/" })).entries.length, await a.read()], [2, 98]);
});

test("a transaction that only reads never misses a key that goes back and forth between two groups", async (t) => {
  const { cluster, world, q } = await startBank(t);
  const reader = cluster.connect();
  const keys = [2, 3].map((group) => keysIn(group)[0]!);
  const [left, right] = keys.map((key) => q.keyed(holders).at(key));
  const moveTo = (room: typeof left) =>
    q
      .atomic()
      .call(left!, room === left)
      .call(right!, room === right)
      .commit();
  const secondCheck = world.hold(
    (packet) =>
      packet.kind === "request" &&
      packet.from.address === reader.address &&
      stepOf(packet.frame) === "commit" &&
      packet.frame.group === 3,
  );
  let tries = 0;
  const seen = reader.transact(async (tx) => {
    const isFirst = ++tries === 1;
    const found = [];
    if (isFirst) await moveTo(right);
    for (const [index, key] of keys.entries()) {
      found.push(await tx.in(reader.keyed(holders).at(key)).read());
      if (isFirst) await moveTo([left, right][index]);
    }
    return found;
  });
  await world.sleep(500);
  await moveTo(left);
  secondCheck.end();
  assert.equal((await seen).filter(Boolean).length, 1);
});

test("otherwise runs in place of all other parts if a condition is false", async (t) => {
  const { q, a, b, balances } = await startBank(t);
  const orders = q.keyspace("orders");
  const order = () =>
    q
      .atomic()
      .call(a, -1)
      .when(orders, compare.absent("7"))
      .do(orders, operation.put("7", "paid"))
      .otherwise(b, 5)
      .commit();
  assert.equal((await order()).succeeded, true);
  assert.deepEqual(await order(), { succeeded: false, failedPart: 1, reason: "the condition is false", results: [5] });
  assert.deepEqual(await balances(), [99, 5, 0]);
});
