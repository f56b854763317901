import assert from "node:assert/strict";
import { test } from "node:test";
import * as app from "../../examples/tickets/app.ts";
import { startApp } from "../cluster/app/app-cluster.ts";

const { events, holdSeat, POCKET_MONEY, PRICE, wallets } = app;
const SEATS = 16;
const HOLD_MS = 1_500;

test("while nodes are killed, sales close at their date, and each expired hold has one refund and one mail", async (t) => {
  const { cluster, world, q } = await startApp(t, app, { groups: 3, limitMs: 600_000 });
  const epochMs = cluster.node(1).clocks.wallMs() - world.nowMs;
  const nowMs = () => Math.floor(epochMs + world.nowMs);
  const roomOf = (room, id) => q.room(room).at(id, { timeoutMs: 60_000 });
  const read = (room, id) => roomOf(room, id).read();
  await read(events, "Concert");
  // The concert's sale ends while nodes are killed, and the opera's while all are down.
  const ends: Record<string, number> = { Concert: nowMs() + 7_000, Opera: nowMs() + 40_000 };
  for (const [event, endsMs] of Object.entries(ends))
    await roomOf(events, event).open({ seats: SEATS, endsMs, holdMs: HOLD_MS });

  let kills = 0;
  let isKilling = true;
  const killLeaders = async () => {
    for (isKilling = true; isKilling; await world.sleep(900)) {
      const node = await cluster.leader(1 + (kills % 3));
      if (kills++ % 2 === 0) node.kill();
      else node.losePower();
      await world.sleep(200);
      await node.start();
    }
  };
  /** Each hold has a user of its own, so that a wallet shows the number of its refunds. */
  const holds: { user: string; event: string; isBought: boolean }[] = [];
  const users: string[] = [];
  const sell = async (event: string, untilMs: number) => {
    for (let turn = 0; nowMs() < untilMs; turn++, await world.sleep(150)) {
      const [user, seat, askedMs] = [`${event} ${users.length}`, turn % SEATS, nowMs()];
      users.push(user);
      const refusal = await holdSeat(q, event, seat, user).then(() => "", reasonOfRefusal);
      if (askedMs > ends[event]! + 50) assert.equal(refusal, "The sale has ended.");
      if (nowMs() < ends[event]!) assert.notEqual(refusal, "The sale has ended.");
      if (refusal !== "") continue;
      const buy = () =>
        roomOf(events, event)
          .buy({ seat, user })
          .then(() => "", reasonOfRefusal);
      holds.push({ user, event, isBought: turn % 5 === 0 && (await buy()) === "" });
    }
  };

  let killing = killLeaders();
  await Promise.all(Object.keys(ends).map((event) => sell(event, ends["Concert"]! + 2_500)));
  isKilling = false;
  await killing;
  await sell("Opera", nowMs() + 600);
  const { isOpen, seats } = await read(events, "Opera");
  assert.ok(isOpen && seats.some((seat) => seat !== null && seat.untilMs !== Infinity), "some holds are open");
  for (const node of cluster.nodes) node.losePower();
  await world.sleep(ends["Opera"]! + 1_000 - nowMs());
  const first = assert.rejects(roomOf(events, "Opera").hold({ seat: SEATS - 1, user: "late" }), /The sale has ended/u);
  await Promise.all(cluster.nodes.map((node) => node.start()));
  killing = killLeaders();
  await first;
  await world.sleep(3_000);
  isKilling = false;
  await killing;
  await world.sleep(10_000);

  const states = await Promise.all(Object.keys(ends).map((event) => read(events, event)));
  const balances = await Promise.all(users.map((user) => read(wallets, user)));
  const sum = (numbers: readonly number[]) => numbers.reduce((all, each) => all + each, 0);
  const expired = holds.filter(({ isBought }) => !isBought);
  const buyers = holds.filter(({ isBought }) => isBought).map(({ user }) => user);
  assert.ok(kills >= 8 && expired.length >= 10 && buyers.length >= 2, [kills, expired.length, buyers.length].join());
  assert.ok(states.every((state) => !state.isOpen));
  assert.equal(sum(states.map((state) => state.expired)), expired.length);
  assert.deepEqual(
    balances,
    users.map((user) => POCKET_MONEY - (buyers.includes(user) ? PRICE : 0)),
  );
  assert.equal(sum([...balances, ...states.map(({ till }) => till)]), users.length * POCKET_MONEY);
  const mails: string[] = [];
  for await (const { text } of q.kv.scan({ prefix: "quorate/queues/mails/jobs/" }))
    mails.push(`${JSON.parse(text).user}: ${text.includes("has expired") ? "refund" : "ticket"}`);
  assert.deepEqual(
    mails.sort(),
    holds.map(({ user, isBought }) => `${user}: ${isBought ? "ticket" : "refund"}`).sort(),
  );
});

function reasonOfRefusal(error) {
  if (error.code !== "REFUSED") throw error;
  return error.detail.reason;
}
