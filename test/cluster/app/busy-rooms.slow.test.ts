import assert from "node:assert/strict";
import { test } from "node:test";
import { room } from "@quorate/app";
import { lowerKnobs } from "@quorate/base";
import { hang, spend } from "../../../sim/src/world/runners.ts";
import { sampleRows } from "../../abridged.ts";
import { startApp } from "./app-cluster.ts";

/** The only keyed group of a cluster with `groups: 1`. */
const GROUP = 2;
const PATIENT = { timeoutMs: 120_000 };
/** A call beside a flood may wait for a few calls of 150 ms. */
const PROMPT_MS = 700;

/** Each function takes the milliseconds that it is given, and hangs for −1. `runs` has the room of each run. */
async function start(t, options = {}) {
  const runs = [];
  const work = (c, ms) => {
    runs.push(c.id);
    return ms < 0 ? hang("it ran for too long") : spend(ms);
  };
  const desks = room({
    name: "desks",
    state: { count: 0, timerMs: 0, text: "" },
    methods: {
      work: (c, ms) => (work(c, ms), ++c.state.count),
      workToo: (c, ms) => (work(c, ms), ++c.state.count),
      touch: (c) => ++c.state.count,
      fill: (c) => void (c.state.text = "x".repeat(10_000)),
      later: (c, ms) => ((c.state.timerMs = ms), c.setTimer(c.dateMs + 1_000)),
      forward: (c, id) => c.room(desks).at(id).touch(),
    },
    queries: { search: (c, ms) => (work(c, ms), c.state.count) },
    timer: (c) => (work(c, c.state.timerMs), void (c.state.text = "fired")),
  });
  const bells = room({
    name: "bells",
    state: { hasRung: false },
    methods: { set: (c) => c.setTimer(c.dateMs) },
    timer: (c) => void (c.state.hasRung = true),
  });
  const app = await startApp(t, { desks, bells }, { nodes: 1, groups: 1, takesTime: true, ...options });
  const { world, cluster } = app;
  const connect = async () => {
    const q = cluster.connect();
    const at = (id, callOptions = PATIENT) => q.room(desks).at(String(id), callOptions);
    await at("first").touch();
    return { q, at };
  };
  const assertPrompt = async (call, msMax = PROMPT_MS) => {
    const beganMs = world.nowMs;
    await call();
    assert.ok(world.nowMs - beganMs < msMax, `it took ${world.nowMs - beganMs} ms`);
  };
  return { ...app, desks, bells, runs, connect, assertPrompt, one: await connect(), other: await connect() };
}

const times = (count, make) => Array.from({ length: count }, (_, index) => make(index));
const oneTo = (count) => times(count, (index) => index + 1);

for (const { what, ms, warmsUp } of sampleRows(
  [
    { what: "a method that has never run", ms: 150, warmsUp: false },
    { what: "a method that was cheap so far", ms: 150, warmsUp: true },
    { what: "a method of the slow runner", ms: 400, warmsUp: false },
  ],
  2,
))
  test(`a room that is busy with ${what} keeps its order, and delays no other room of its client`, async (t) => {
    const { one, world, assertPrompt } = await start(t);
    if (warmsUp) await Promise.all(times(200, () => one.at("warm").work(0)));
    const burst = Promise.all(times(40, () => one.at("busy").work(ms)));
    await world.sleep(20);
    await assertPrompt(() => one.at("a").touch());
    await assertPrompt(() => one.at("b").work(ms), 5 * ms);
    assert.deepEqual(await burst, oneTo(40));
  });

test("a room that many clients keep busy does not delay an equally costly call of another room", async (t) => {
  const { one, world, connect, assertPrompt } = await start(t);
  const clients = [one, ...(await Promise.all(times(20, connect)))];
  const burst = Promise.all(clients.flatMap(({ at }) => times(2, () => at("busy").work(150))));
  await world.sleep(500);
  await assertPrompt(() => one.at("a").work(150));
  await burst;
});

for (const name of ["work", "search"])
  test(`a client that floods many rooms with ${name} does not starve another, not even in those rooms`, async (t) => {
    const { one, other, world, assertPrompt } = await start(t);
    await Promise.all(times(200, () => other.at("warm")[name](0)));
    const flood = Promise.all(times(60, (id) => one.at(id)[name](150)));
    await world.sleep(20);
    await assertPrompt(() => other.at(59)[name](150), 1_000);
    await assertPrompt(() => Promise.all(times(30, (id) => other.at(`cheap ${id}`)[name](0))), 1_500);
    await flood;
  });

test("a flood of a method that has never run loses the early turns that it got as a cheap one", async (t) => {
  const { one, other, world, assertPrompt } = await start(t);
  const flood = Promise.all(times(100, (id) => one.at(id).work(150)));
  await world.sleep(200);
  await assertPrompt(() => other.at("a").work(150), 1_000);
  await flood;
});

test("a client that has filled the group's queue does not get another one refused", async (t) => {
  const { one, other, world, assertPrompt } = await start(t, { limits: { waitingCommandsMax: 20 } });
  const burst = Promise.all(times(40, () => one.at("busy").work(150)));
  await world.sleep(20);
  await assertPrompt(() => Promise.all(times(10, (id) => other.at(id).touch())));
  await burst;
});

test("timers, effects and transactions go on beside a flood, also a timer of a flooded room", async (t) => {
  const { one, other, desks, world, assertPrompt } = await start(t, { groups: 2 });
  await other.at(59).later(0);
  const flood = Promise.all(times(60, (id) => one.at(id).work(150)));
  await other.at("a").forward("b");
  await world.sleep(1_000 + PROMPT_MS);
  assert.equal((await other.at(59).read()).text, "fired");
  assert.equal((await other.at("b").read()).count, 1);
  const touchAll = (tx) => void times(6, (id) => tx.room(desks).at(`tx ${id}`).touch());
  await assertPrompt(() => other.q.transact(touchAll), 2 * PROMPT_MS);
  await flood;
});

test("a flood of timers does not delay calls", async (t) => {
  const { one, world, assertPrompt } = await start(t);
  await Promise.all(times(60, (id) => one.at(id).later(150)));
  await world.sleep(1_200);
  await assertPrompt(() => one.at("a").touch());
});

test("calls that are held behind a slow call of their room neither block the runner nor flood it later", async (t) => {
  const { one, other, world, assertPrompt } = await start(t);
  await one.at("a").workToo(100);
  const hanging = assert.rejects(other.at("held").work(-1), { code: "MACHINE_FAULT" });
  await world.sleep(1_000);
  const burst = Promise.all(times(40, () => one.at("held").workToo(100)));
  for (let round = 0; round < 16; round++, await world.sleep(500)) await assertPrompt(() => one.at("b").touch());
  assert.deepEqual(await burst, oneTo(40));
  await hanging;
});

test("calls that wait keep their order across a deploy, and across a runner that is stopped", async (t) => {
  const { one, other, desks, bells, deploy, world } = await start(t);
  const burst = Promise.all(times(100, () => one.at("busy").work(20)));
  await world.sleep(200);
  await deploy({ desks, bells });
  await other.at("slow").work(400);
  assert.deepEqual(await burst, oneTo(100));
});

test("calls that wait at a leader that steps down go to the next one, and each is applied once", async (t) => {
  const { one, cluster, world } = await start(t, { nodes: 3 });
  const leader = await cluster.leader(GROUP);
  const burst = Promise.all(times(40, () => one.at("busy").work(50)));
  await world.sleep(300);
  leader.replica(GROUP).transferTo(cluster.others(leader)[0].id, () => {});
  assert.deepEqual(new Set(await burst), new Set(oneTo(40)));
  await world.sleep(6_000);
  assert.equal(leader.assembled.status().runnerQueueMs, 0);
});

test("a call does not wait for the slow runner of a node that no longer leads", async (t) => {
  const { one, other, cluster, world, assertPrompt } = await start(t, { nodes: 3 });
  const leader = await cluster.leader(GROUP);
  await one.at("slow").work(300);
  const hanging = assert.rejects(other.at("b").work(-1));
  await world.sleep(1_000);
  const call = one.at("slow").work(0);
  await world.sleep(100);
  leader.replica(GROUP).transferTo(cluster.others(leader)[0].id, () => {});
  await assertPrompt(() => call, 1_000);
  await hanging;
});

test("a read that has waited does not make a later call of its large room run twice", async (t) => {
  const { one, other, runs } = await start(t);
  await one.at("large").fill();
  await one.at("large").search(150);
  const reads = Promise.all(times(10, () => one.at("large").search(150)));
  runs.length = 0;
  await other.at("large").work(0);
  await reads;
  await other.at("large").work(0);
  assert.equal(runs.length, 12);
});

test("calls that the runner has handed back run only once", async (t) => {
  const { one, runs } = await start(t);
  await Promise.all(times(4, (id) => one.at(id).touch()));
  await one.at("ends the runner").work(400);
  await Promise.all(times(200, () => one.at("warm").workToo(0)));
  runs.length = 0;
  assert.deepEqual(await Promise.all(times(4, (id) => one.at(id).workToo(150))), [2, 2, 2, 2]);
  assert.equal(runs.length, 4);
});

test("reads and calls of large rooms get the right states after the runner has handed them back", async (t) => {
  const { one, other } = await start(t);
  await Promise.all(times(4, (id) => one.at(id).fill()));
  await Promise.all(times(200, () => one.at("warm").search(0)));
  await one.at("slow").work(400);
  const reads = times(12, (index) => one.at(index % 4).search(150));
  assert.deepEqual(await Promise.all(reads), Array(12).fill(0));
  assert.deepEqual(await Promise.all(times(4, (id) => other.at(id).touch())), [1, 1, 1, 1]);
});

for (const { name, ms } of [
  { name: "work", ms: 150 },
  { name: "work", ms: 400 },
  { name: "search", ms: 150 },
])
  test(`${name} of ${ms} ms does not run after its caller has given up`, async (t) => {
    const { one, world, runs } = await start(t);
    await Promise.allSettled(times(40, () => one.at("busy", { timeoutMs: 500 })[name](ms)));
    await world.sleep(20_000);
    assert.ok(runs.length < 10, `${runs.length} have run`);
  });

test("the waiting reads of a connection end with it, so only the copies that its client sends again run", async (t) => {
  const { one, world, runs } = await start(t);
  const reads = Promise.all(times(30, () => one.at("busy").search(150)));
  await world.sleep(300);
  world.resetConnections(one.q);
  await reads;
  assert.ok(runs.length <= 33, `${runs.length} have run`);
});

test("the waiting calls of a client that has closed end with its session", async (t) => {
  t.after(lowerKnobs({ "sessions.callTtlMs": 4_000 }));
  const { one, cluster, world, runs } = await start(t);
  const calls = Promise.allSettled(times(40, () => one.at("busy").work(1_000)));
  await world.sleep(300);
  await one.q.close();
  await calls;
  while (cluster.nodes[0].assembled.status().runnerQueueMs > 0) await world.sleep(1_000);
  assert.ok(runs.length <= 10, `${runs.length} have run`);
});

for (const name of ["work", "search"])
  test(`${name} that hangs in some rooms delays neither its good calls nor other methods`, async (t) => {
    const { one, other, world, assertPrompt } = await start(t);
    const hangIn = (id) => assert.rejects(one.at(id)[name](-1), { code: "MACHINE_FAULT" });
    const first = Promise.all(times(3, hangIn));
    await world.sleep(2_000);
    let isOver = false;
    const more = Promise.all(times(12, (id) => hangIn(3 + id))).finally(() => (isOver = true));
    for (let id = 0; !isOver; id++, await world.sleep(id < 10 ? 100 : 3_000)) {
      await assertPrompt(() => other.at("fine").touch(), 100);
      await assertPrompt(() => other.at(`good ${id}`)[name](0), 1_000);
    }
    await Promise.all([first, more]);
  });

test("more timers that hang than may be under way do not stop the timers of other rooms", async (t) => {
  const { one, bells, world } = await start(t);
  await Promise.all(times(1_200, (id) => one.at(id).later(-1)));
  await world.sleep(4_000);
  const bell = one.q.room(bells).at("a");
  await bell.set();
  await world.sleep(1_000);
  assert.deepEqual(await one.q.room(bells).at("a", { level: "stale" }).read(), { hasRung: true });
});

test("a method whose time depends on the room is cheap in the other rooms of the same client", async (t) => {
  const { one, world, assertPrompt } = await start(t);
  await Promise.all([one.at("busy").work(150), one.at("quiet").work(0)]);
  const burst = Promise.all(times(40, () => one.at("busy").work(150)));
  await world.sleep(500);
  // The client's window needs some round trips to grow. Calls that counted as costly would wait for the whole burst.
  await assertPrompt(() => Promise.all(times(100, () => one.at("quiet").work(0))), 2_500);
  await burst;
});

test("a method that is slow in every room stops ending runners", async (t) => {
  const { one, cluster } = await start(t);
  for (let id = 0; id < 30; id++) await one.at(id).work(300);
  assert.ok(cluster.nodes[0].assembled.status().lostRunners <= 10);
});

test("the status and a warning say who uses the runner, while calls wait", async (t) => {
  const { one, cluster, world } = await start(t);
  const [node] = cluster.nodes;
  const burst = Promise.all(times(20, () => one.at('big\n"customer"').work(150)));
  await world.sleep(2_000);
  const busy = node.assembled.status();
  assert.ok(busy.runnerQueueMs > 1_500 && busy.runnerQueueMs <= 2_000, `${busy.runnerQueueMs} ms`);
  assert.match(busy.busiestRooms, /^desks "big\\n\\"customer\\"" (9\d|100) %/);
  assert.match(busy.busiestMethods, /^desks\.work (9\d|100) %/);
  await burst;
  const warnings = node.warnings.filter((text) => text.includes("for a runner"));
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /desks\.work uses \d+ % of the time, and room desks "big/);
  await world.sleep(6_000);
  const { runnerQueueMs, busiestRooms, busiestMethods } = node.assembled.status();
  assert.deepEqual([runnerQueueMs, busiestRooms, busiestMethods], [0, undefined, undefined]);
});
