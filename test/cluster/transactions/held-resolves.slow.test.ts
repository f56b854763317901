import assert from "node:assert/strict";
import { test } from "node:test";
import { stepOf, startBank } from "./accounts.ts";

/** Returns a bank whose second room is in the participant, and a count of the slots that groups choose during `run`. */
async function startCounting(t) {
  const bank = await startBank(t);
  const { cluster, q, a, b } = bank;
  const transfer = () => q.atomic().call(a, -1).call(b, 1).commit();
  const chosenIn = (group) => Math.max(...cluster.nodes.map((node) => node.replica(group).state().chosenTo));
  const countSlots = async (group, run) => {
    const before = chosenIn(group);
    await run();
    return chosenIn(group) - before;
  };
  const repeat = async (times) => {
    for (let count = 0; count < times; count++) await transfer();
  };
  await repeat(3);
  return { ...bank, countSlots, repeat };
}

test("in a stream of transactions, each takes one slot of its participant", async (t) => {
  const { countSlots, repeat, b } = await startCounting(t);
  assert.equal(await countSlots(3, () => repeat(20)), 20);
  assert.equal(await b.read(), 23);
});

test("the last transaction of a stream is resolved although no request follows", async (t) => {
  const { cluster, world, b } = await startCounting(t);
  await world.sleep(100);
  assert.equal(await b.read(null, { level: "stale" }), 3);
  assert.ok(cluster.nodes.every((node) => node.assembled.transactions.recovered === 0));
});

test("a read at the participant's leader does not wait for a held resolve's timer", async (t) => {
  const { cluster, world, repeat, b } = await startCounting(t);
  const at = cluster.nodes.find((node) => node.replica(3).state().role === "leader").id;
  await b.read(null, { at });
  for (const pauseMs of [0, 1, 2, 3]) {
    await repeat(3);
    await world.sleep(pauseMs);
    const beganMs = world.nowMs;
    await b.read(null, { at });
    assert.ok(world.nowMs - beganMs < 6, `after a pause of ${pauseMs} ms, the read took ${world.nowMs - beganMs} ms`);
  }
});

test("a read at a follower does not wait for the next heartbeat to learn of a resolve", async (t) => {
  const { cluster, world, repeat, b } = await startCounting(t);
  const at = cluster.nodes.find((node) => node.replica(3).state().role === "follower").id;
  await b.read(null, { at });
  await repeat(3);
  const beganMs = world.nowMs;
  assert.equal(await b.read(null, { at }), 6);
  assert.ok(world.nowMs - beganMs < 25, `the read took ${world.nowMs - beganMs} ms`);
});

test("a transact within one group takes one read and one slot", async (t) => {
  const { world, q, a, countSlots } = await startCounting(t);
  await world.sleep(1_000);
  const { packets } = world.record((packet) => packet.kind === "request");
  const halve = () => q.transact(async (tx) => tx.in(a).call(-Math.floor((await tx.in(a).read()) / 2)));
  assert.equal(await countSlots(2, halve), 1);
  assert.deepEqual(
    packets.map(({ frame }) => stepOf(frame) || frame.kind),
    ["read", "commit"],
  );
});
