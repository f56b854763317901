import assert from "node:assert/strict";
import { test } from "node:test";
import { room } from "@quorate/app";
import { refuse } from "@quorate/machine";
import { keyAtPosition, positionOf, POSITIONS } from "@quorate/ranges";
import { spend } from "../../../sim/src/world/runners.ts";
import { startApp } from "./app-cluster.ts";

const ALONE = { nodes: 1, groups: 1 };

const accounts = room({
  name: "accounts",
  state: { owed: 0, text: "" },
  methods: {
    charge: (c, { cents }) => (c.state.owed + cents > 100 ? refuse("too much") : (c.state.owed += cents)),
    close: (c) => (c.delete(), c.state.owed),
    fill: (c, length) => (c.state.text = "x".repeat(length)),
  },
});

const games = room({
  name: "games",
  state: { ticks: 0, dueMs: 0, periodMs: 0, workMs: 0, prizes: [] },
  methods: {
    start(c, settings) {
      Object.assign(c.state, settings);
      c.setTimer(c.dateMs);
    },
    ping: (c) => c.state.ticks,
    award: (c, seen) => void c.state.prizes.push({ missed: c.state.ticks - seen, isLate: c.dateMs > c.state.dueMs }),
  },
  timer(c) {
    spend(c.state.workMs);
    c.state.ticks++;
    c.setTimer((c.state.dueMs = c.dateMs + c.state.periodMs));
  },
});

test("a key can be made for each position", () => {
  for (let position = 0; position < POSITIONS; position++)
    assert.equal(positionOf(keyAtPosition("é/", position)), position);
});

test("options in the place of an argument, and a delay in the place of a date, fail the call", async (t) => {
  const methods = { next: (c) => ++c.state.last, echo: (_c, input) => input, ring: (c, ms) => c.setTimer(ms) };
  const tickets = room({ name: "tickets", state: { last: 0 }, methods, timer: (c) => c.state.last++ });
  const { q } = await startApp(t, { tickets }, ALONE);
  const [shop, key] = [q.room(tickets).at("shop"), { idempotencyKey: "1" }];
  await assert.rejects(shop.next(key), { code: "BAD_OPTION", message: /Write at\(id, { idempotencyKey }\).next\(\)/ });
  await assert.rejects(
    q.transact(async (tx) => tx.room(tickets).at("shop").next(key)),
    { code: "BAD_OPTION", message: /Write q.transact/ },
  );
  await assert.rejects(shop.ring(5_000), { code: "MACHINE_FAULT", message: /Write c.dateMs \+ delayMs/ });
  assert.deepEqual(await q.room(tickets).at("shop", { idempotencyKey: undefined }).echo(key), key);
  assert.equal(await shop.next(), 1);
});

test("an idempotency key stands for one successful call of one method of one room", async (t) => {
  const { q, cluster } = await startApp(t, { accounts }, { groups: 1 });
  const at = (id, idempotencyKey) => q.room(accounts).at(id, { idempotencyKey });
  const charge = () => at("ann", "1").charge({ cents: 60, note: "" });
  assert.deepEqual(await Promise.all([charge(), charge(), charge()]), [60, 60, 60]);
  assert.equal(await at("ann", "1").charge({ note: "", cents: 60 }), 60);
  await assert.rejects(at("ann", "1").charge({ cents: 1 }), { code: "REFUSED", message: /another argument/ });
  assert.equal(await at("bob", "1").charge({ cents: 5 }), 5);
  await assert.rejects(at("ann", "2").charge({ cents: 70 }), { code: "REFUSED", message: /too much/ });
  assert.equal(await at("ann", "1").close(), 60);
  await (await cluster.leader(2)).restart();
  assert.equal(await charge(), 60, "the result outlasts the room and the leader");
  assert.equal(await at("ann", "2").charge({ cents: 70 }), 70, "the refusal was not stored");
  for (let round = 0; round < 2; round++) assert.equal((await at("large", "1").fill(100_000)).length, 100_000);
});

for (const workMs of [80, 400])
  test(`a burst of calls runs between portions of ${workMs} ms, and stops no runner`, async (t) => {
    const { q, world, cluster, faults } = await startApp(t, { games }, { ...ALONE, takesTime: true });
    const game = q.room(games).at("a", { level: "stale" });
    await game.start({ workMs });
    await world.sleep(1_000);
    const health = () => ["lostRunners", "slowMethods"].map((name) => cluster.nodes[0].assembled.status()[name]);
    const [before, { ticks }] = [health(), await game.read()];
    const last = Math.max(...(await Promise.all(Array.from({ length: 30 }, () => game.ping()))));
    assert.ok(last - ticks <= 6, `the calls have waited for ${last - ticks} portions`);
    await world.sleep(1_000);
    assert.ok((await game.read()).ticks > last, "the work goes on");
    assert.deepEqual(health(), before);
    assert.deepEqual(faults, []);
  });

for (const periodMs of [0, 10, 100])
  test(`transactions, calls and a timer with a period of ${periodMs} ms all get their turns`, async (t) => {
    const { q, world } = await startApp(t, { games }, { ...ALONE, takesTime: true });
    const game = q.room(games).at("a");
    await game.start({ periodMs, workMs: periodMs === 0 ? 20 : 0 });
    const award = () =>
      q.transact(async (tx) => {
        const { ticks } = await tx.room(games).at("a").read();
        await world.sleep(300);
        tx.room(games).at("a").award(ticks);
      });
    await Promise.all([award(), award(), world.sleep(500).then(() => game.ping())]);
    const { ticks, prizes } = await game.read();
    assert.deepEqual(prizes, Array(2).fill({ missed: 0, isLate: false }));
    await world.sleep(300);
    assert.ok((await game.read()).ticks > ticks);
  });

test("a room above roomBytesMax can be read, changed and shrunk, but cannot grow", async (t) => {
  let roomBytesMax = 20_000;
  const { q, cluster } = await startApp(
    t,
    { accounts },
    { ...ALONE, perNode: () => ({ runnerLimits: { roomBytesMax } }) },
  );
  const ann = q.room(accounts).at("ann");
  const tooLarge = { code: "REFUSED", message: /roomBytesMax/ };
  await assert.rejects(ann.fill(20_000), tooLarge);
  await ann.fill(10_000);
  roomBytesMax = 2_000;
  await cluster.nodes[0].restart();
  await assert.rejects(
    q.transact((tx) => tx.room(accounts).at("ann").fill(10_001)),
    tooLarge,
  );
  await ann.charge({ cents: 1 });
  await ann.fill(9_000);
  assert.equal((await ann.read()).text.length, 9_000);
});
