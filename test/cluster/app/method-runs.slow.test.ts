import assert from "node:assert/strict";
import { test } from "node:test";
import { room } from "@quorate/app";
import { positionOf, POSITIONS } from "@quorate/ranges";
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
    touch: (c) => void c.state++,
  },
});

/** The group with the lower half of the positions coordinates. */
const [low, high] = [false, true].map((isHigh) =>
  "abcdefghijklmnop".split("").find((id) => positionOf(`accounts/${id}`) >= POSITIONS / 2 === isHigh),
);

const withKey = (q, hot, idempotencyKey) => q.transact((tx) => tx.room(accounts).at(hot).add(), { idempotencyKey });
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
