import assert from "node:assert/strict";
import { test } from "node:test";
import { holders, keysIn, startBank, stepOf } from "./accounts.ts";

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
