import assert from "node:assert/strict";
import { test } from "node:test";
import { APP_MACHINE, room } from "@quorate/app";
import { routerOf } from "@quorate/client";
import { COMMIT_ADDRESS, commitRequests } from "@quorate/keyed";
import { positionOf, POSITIONS, routingKeyOfRoom, spanOfKey } from "@quorate/ranges";
import { startApp } from "./app-cluster.ts";

const ROUNDS = 12;
const CALLERS = 6;
const TRANSACTORS = 2;

let runs = 0;
const accounts = room({
  name: "accounts",
  state: 0,
  methods: {
    add(c) {
      runs++;
      c.state++;
    },
    touch: (c) => {
      c.state++;
    },
  },
});

/** The group with the lower half of the positions coordinates. */
const [low, high] = [false, true].map((isHigh) =>
  "abcdefghijklmnop".split("").find((id) => positionOf(`accounts/${id}`) >= POSITIONS / 2 === isHigh),
);

const withKey = (q, hot, idempotencyKey) =>
  q.transact((tx) => tx.room(accounts).at(hot).add(), { idempotencyKey, request: "add" });
const overGroups = (q, hot) =>
  q.transact((tx) => {
    tx.room(accounts).at(hot).add();
    tx.room(accounts)
      .at(hot === low ? high : low)
      .touch();
  });
const afterRead = (q, hot) =>
  q.transact(async (tx) => {
    await tx.room(accounts).at(hot).read();
    tx.room(accounts).at(hot).add();
  });
async function repeated(q, hot, idempotencyKey) {
  for (let copy = 0; copy < 2; copy++) await q.room(accounts).at(hot, { idempotencyKey }).add();
}

const LOADS = [
  { what: "transactions with idempotency keys", hot: high, add: withKey },
  { what: "transactions that reserve it", hot: high, add: overGroups },
  { what: "transactions that its group decides", hot: low, add: overGroups },
  { what: "transactions that read it first", hot: high, add: afterRead },
  { what: "repeated calls", hot: high, add: repeated },
];

for (const { what, hot, add } of LOADS)
  test(`the methods of a hot room run about once beside ${what}`, async (t) => {
    const { q, cluster, world } = await startApp(t, { accounts }, { nodes: 1 });
    const beganMs = world.nowMs;
    runs = 0;
    const work = async (_, caller) => {
      const client = cluster.connect();
      for (let round = 0; round < ROUNDS; round++) {
        if (caller < TRANSACTORS) await add(client, hot, `${caller}/${round}`);
        else
          await client
            .room(accounts)
            .at(hot)
            .add()
            .then(() => world.sleep(caller));
      }
    };
    await Promise.all(Array.from({ length: CALLERS }, work));
    const calls = CALLERS * ROUNDS;
    t.diagnostic(`${runs} runs for ${calls} calls, in ${Math.round(world.nowMs - beganMs)} virtual ms`);
    assert.equal(await q.room(accounts).at(hot).read(), calls);
    assert.ok(runs <= 1.1 * calls, `${runs} runs for ${calls} calls`);
  });

const BURST = 20;

/** Starts a node, and returns the means to call a room in bursts, and to claim it as a transaction does. */
async function startContest(t) {
  const { q, cluster, world, runners } = await startApp(t, { accounts }, { nodes: 1 });
  const hot = q.room(accounts).at(high);
  await hot.add();
  runs = 0;
  const span = spanOfKey(routingKeyOfRoom(`accounts/${high}`));
  const router = routerOf(cluster.connect().client);
  const [{ group }] = await router.owners(APP_MACHINE, span, {});
  const tell = (request) => router.callerOf(group).call(COMMIT_ADDRESS, commitRequests.encode(request), {});
  return {
    world,
    runners,
    burst: () => Array.from({ length: BURST }, () => hot.add()),
    claim: (id, sinceMs) => tell({ kind: "claim", claimant: { id, sinceMs }, spans: [{ machine: APP_MACHINE, span }] }),
    unclaim: (id) => tell({ kind: "unclaim", id }),
  };
}

test("a session's claim admits one call, and the calls behind it do not run in vain", async (t) => {
  const { world, burst, claim, unclaim } = await startContest(t);
  await claim("older", 1);
  const calls = burst();
  await world.sleep(20);
  // The session now has a claim between these two.
  await claim("younger", 2);
  await unclaim("older");
  await Promise.race(calls);
  await world.sleep(100);
  assert.equal(runs, 1);
  await unclaim("younger");
  await Promise.all(calls);
  assert.equal(runs, BURST);
});

test("a claim does not overtake the calls that a runner has", async (t) => {
  const { world, runners, burst, claim, unclaim } = await startContest(t);
  const resume = runners.pause();
  const calls = burst();
  await world.sleep(20);
  const claimed = claim("late", 1);
  await world.sleep(20);
  const resumedMs = world.nowMs;
  resume();
  await claimed;
  assert.ok(world.nowMs - resumedMs < 100, "the claim follows the run records at once");
  await unclaim("late");
  await Promise.all(calls);
  assert.equal(runs, BURST);
});

test("a claim does not wait long for a slow runner", async (t) => {
  const { world, runners, burst, claim, unclaim } = await startContest(t);
  const resume = runners.pause();
  const calls = burst();
  await world.sleep(20);
  const beganMs = world.nowMs;
  await claim("late", 1);
  assert.ok(world.nowMs - beganMs < 400);
  assert.equal(runs, 0);
  await unclaim("late");
  resume();
  await Promise.all(calls);
});

test("a claim that is given up while it waits for a runner does not block the room", async (t) => {
  const { world, runners, burst, claim, unclaim } = await startContest(t);
  const resume = runners.pause();
  const calls = burst();
  await world.sleep(20);
  const claimed = claim("late", 1);
  await world.sleep(20);
  await unclaim("late");
  resume();
  await Promise.all([claimed, ...calls]);
  const beganMs = world.nowMs;
  await Promise.all(burst());
  assert.ok(world.nowMs - beganMs < 200, `${world.nowMs - beganMs} ms`);
});
