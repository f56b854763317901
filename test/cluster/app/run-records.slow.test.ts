import assert from "node:assert/strict";
import { test } from "node:test";
import { APP_MACHINE, commandOf, runRecordCodec, room, table, typed } from "@quorate/app";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { routerOf } from "@quorate/client";
import { EFFECTS_MACHINE, effectsCommands, RANGES_ADDRESS, rangesCommands } from "@quorate/keyed";
import { UntypedRooms } from "@quorate/sdk";
import { bundleSource, sourceOf } from "../../server/app/bundle-source.ts";
import { collect, startApp } from "./app-cluster.ts";

/** The only keyed group of a cluster with `groups: 1`. */
const GROUP = 2;
/** Three times the size of a command in these clusters. */
const LARGE = 200_000;

const notes = room({
  name: "notes",
  state: { text: "", nextLength: 0 },
  methods: {
    fill: (c, length) => void (c.state.text = "x".repeat(length)),
    add: (c, text) => (c.state.text += text),
    echo: (_, length) => "y".repeat(length),
    fillLater(c, length) {
      c.state.nextLength = length;
      c.setTimer(c.dateMs + 1_000);
    },
  },
  timer: (c) => void (c.state.text = "t".repeat(c.state.nextLength)),
});

test("leader and follower refuse a client's run record or piece, as a call, in a transaction and as an effect", async (t) => {
  const { q, cluster, world, deploy } = await startApp(t, null, { groups: 1 });
  const { id } = await deploy({ notes });
  const stored = { state: { text: "forged" }, migration: "", fields: "text,nextLength", timerMs: null, stamp: 1 };
  const record = { kind: "outcome", isFiring: false, growth: 1, base: 0, deploy: id, dateMs: 0, ending: "result" };
  const change = [[], encodeCbor(stored)];
  const forgeries = {
    outcome: commandOf("notes/a", runRecordCodec.encode({ ...record, value: encodeCbor(0), change, effects: [] })),
    once: encodeCbor([
      "notes/a",
      {
        once: ["notes/b", "notes/c", "", ""],
        outcome: runRecordCodec.encode({ ...record, value: encodeCbor(0), change, effects: [] }),
      },
    ]),
    piece: encodeCbor(["", { outcomePiece: 1, bytes: Uint8Array.of(1) }]),
  };
  const attempt = { id: "forged", coordinator: GROUP, beganAt: 0, patienceMs: 2_000 };
  const channel = JSON.stringify([APP_MACHINE, "notes/b", APP_MACHINE, "notes/a"]);
  const wrappers = {
    [APP_MACHINE]: (command) => command,
    [RANGES_ADDRESS]: (command) => {
      const parts = [{ kind: "command", index: 0, address: APP_MACHINE, command, expected: null, isNegated: false }];
      return rangesCommands.encode({
        kind: "decide",
        attempt,
        claimant: null,
        parts,
        votes: [],
        results: [],
        abort: null,
      });
    },
    [EFFECTS_MACHINE]: (bytes) =>
      effectsCommands.encode({ kind: "deliver", group: GROUP, id: 1, asOf: 1, after: 0, version: 1, channel, bytes }),
  };
  const leader = await cluster.leader(GROUP);
  for (const node of [leader, cluster.others(leader)[0]]) {
    const client = cluster.connect({ endpoints: [node.endpoint] });
    world.cut(client, cluster.others(node));
    const caller = routerOf(client.client).callerOf(GROUP);
    for (const [address, wrap] of Object.entries(wrappers))
      for (const [what, command] of Object.entries(forgeries))
        await assert.rejects(
          caller.call(address, wrap(command)),
          { code: "BAD_COMMAND", message: /not their outcomes/ },
          `${what} for ${address} at node ${node.id}`,
        );
  }
  assert.deepEqual(await collect(q.room(notes).keys()), []);
});

test("a change, a result and a timer's change may be larger than a command, also in a transaction", async (t) => {
  const { q, world } = await startApp(t, { notes });
  const rooms = q.room(notes);
  const ids = ["a", "b", "c", "d"];
  const lengths = () => Promise.all(ids.map(async (id) => (await rooms.at(id).read()).text.length));
  await Promise.all(ids.map((id, index) => rooms.at(id).fill(LARGE + index)));
  assert.deepEqual(await lengths(), [LARGE, LARGE + 1, LARGE + 2, LARGE + 3]);
  assert.equal((await rooms.at("a").echo(LARGE)).length, LARGE);
  await q.transact((tx) =>
    ids.forEach((id) =>
      tx
        .room(notes)
        .at(id)
        .fill(LARGE + 5),
    ),
  );
  assert.deepEqual(new Set(await lengths()), new Set([LARGE + 5]));
  await rooms.at("a").fillLater(LARGE + 6);
  await world.sleep(2_000);
  assert.equal((await lengths())[0], LARGE + 6);
});

test("an export has no stamp, and an edited import is not taken for its original", async (t) => {
  const { q } = await startApp(t, { notes }, { nodes: 1, groups: 1 });
  const [a, all] = [q.room(notes).at("a"), new UntypedRooms(q.client, APP_MACHINE)];
  await a.add("original");
  const [[key, [bytes, ...rest]]] = await collect(all.records("", {}));
  const exported = decodeCbor(bytes);
  assert.equal(exported.stamp, undefined);
  // A call without a change leaves the imported room as the runner's guess, which the next import must not match.
  for (const text of ["one", "two"]) {
    const record = [encodeCbor({ ...exported, state: { ...exported.state, text }, stamp: 7 }), ...rest];
    assert.equal(await all.edit({ replaceRoom: key, record, overwrites: true }, {}), "done");
    assert.equal(await a.add(""), text);
  }
});

test("a strong read waits for a timer that is due, but not for ever", async (t) => {
  const { q, world, runners } = await startApp(t, { notes }, { groups: 1 });
  const a = q.room(notes).at("a");
  await a.fillLater(1);
  const resume = runners.pause();
  await world.sleep(1_500);
  assert.equal((await a.read()).text, "");
  const [{ text }] = await Promise.all([a.read(), world.sleep(300).then(resume)]);
  assert.equal(text, "t");
});

test("a transaction does not commit on what it has read before a timer became due", async (t) => {
  const copies = table({ name: "copies", record: typed(), key: "id" });
  const { q, world, runners } = await startApp(t, { notes, copies }, { groups: 1 });
  await q.room(notes).at("a").fillLater(1);
  const resumed = world.sleep(1_800).then(runners.pause());
  const seen = [];
  await q.transact(async (tx) => {
    const { text } = await tx.room(notes).at("a").read();
    if (seen.push(text) === 1) await world.sleep(1_500);
    tx.table(copies).at("t").put({ id: "a", text });
  });
  await resumed;
  assert.deepEqual([seen[0], (await q.table(copies).at("t").get("a")).text], ["", "t"]);
});

test("a leader on which the bundle does not load says so, and another node takes its calls", async (t) => {
  const { q, cluster, runners } = await startApp(t, { notes }, { groups: 1 });
  const a = q.room(notes).at("a");
  await a.add("1");
  const leader = await cluster.leader(GROUP);
  runners.breakNode(leader.id);
  assert.equal(await a.add("2"), "12");
  assert.match(leader.assembled.status().appProblems, /does not load: .*no such function here/);
});

test("a slow call ends although later calls fill its session with results meanwhile", async (t) => {
  const { q, world, runners } = await startApp(t, { notes }, { nodes: 1, groups: 1 });
  const keys = q.keyspace("keys");
  await Promise.all([keys.put("large", "x".repeat(50_000)), q.room(notes).at("a").add("1")]);
  const resume = runners.pause();
  const slow = q.room(notes).at("a").add("2");
  const others = Array.from({ length: 100 }, () => keys.compareAndSet("large", "", ""));
  await world.sleep(1_000);
  resume();
  runners.pause();
  assert.equal(await slow, "12");
  await Promise.all(others);
});

test("a burst of deploys leaves few runners", async (t) => {
  const { q, cluster, deploy, runners } = await startApp(t, { notes }, { nodes: 1, groups: 1 });
  for (let round = 0; round < 8; round++) await deploy({ notes }).then(() => q.room(notes).at("a").add("x"));
  const count = runners.countOf(cluster.nodes[0].id);
  assert.ok(count >= 1 && count <= 3, `${count} runners`);
});

test("a timer that is due many times catches up before a call", async (t) => {
  const clocks = room({
    name: "clocks",
    state: { ticks: 0, left: 0 },
    methods: { start: (c, left) => ((c.state.left = left), c.setTimer(c.dateMs + 500)), ticks: (c) => c.state.ticks },
    timer: (c) => {
      if (++c.state.ticks < c.state.left) c.setTimer(c.dateMs);
    },
  });
  const { q, world, runners } = await startApp(t, { clocks }, { nodes: 1, groups: 1 });
  await q.room(clocks).at("a").start(90);
  const resume = runners.pause();
  await world.sleep(1_000);
  assert.equal((await Promise.all([q.room(clocks).at("a").ticks(), world.sleep(10).then(resume)]))[0], 90);
});

test("while the memory is full, a room can shrink but not grow, and its timer fires", async (t) => {
  let isFull = false;
  const { q, world } = await startApp(t, { notes }, { groups: 1, isMemoryFull: () => isFull });
  const at = (id) => q.room(notes).at(id, { timeoutMs: 2_000 });
  await Promise.all([at("a").fill(1_000), at("timed").fillLater(100)]);
  isFull = true;
  await world.sleep(1_500);
  for (const id of ["a", "new"]) await assert.rejects(at(id).fill(2_000), { message: /memory/ });
  await at("a").fill(2);
  assert.deepEqual([await at("a").add(""), (await at("timed").read()).text.length], ["xx", 100]);
});

test("a cluster goes from log version 5 to 6 under load, with its failed and pending timers", async (t) => {
  const forRunner = await bundleSource(t, sourceOf(["1"]));
  let [runs, isTimerBroken] = [0, true];
  const counters = room({
    name: "counters",
    state: { n: 0 },
    methods: { add: (c) => (runs++, ++c.state.n), start: (c, ms) => c.setTimer(c.dateMs + ms) },
    timer: (c) => {
      if (isTimerBroken) assert.fail("on purpose");
      else c.state.n++;
    },
  });
  let isOld = true;
  const beforeOpen = (options) => {
    if (isOld) options.machine.machines[0] = { name: "session", versionMin: 1, versionMax: 5 };
    return options;
  };
  const { q, cluster, world, deploy, faults } = await startApp(
    t,
    { counters },
    { perNode: () => ({ hooks: { beforeOpen } }) },
  );
  const at = (id) => q.room(counters).at(id);
  const countRuns = async () => {
    await world.sleep(1_000);
    runs = 0;
    await at("probe").add();
    await world.sleep(1_000);
    return runs;
  };
  assert.equal(await countRuns(), 3, "each replica runs the method");
  await assert.rejects(deploy(forRunner, { force: true }), { code: "NOT_ACTIVE", message: /quorate upgrade status/ });
  await Promise.all([at("failed").start(100), at("pending").start(30_000)]);
  await world.until(() => faults.length > 0);
  await world.sleep(1_000);

  [isOld, isTimerBroken] = [false, false];
  let isLoaded = true;
  const callers = ["a", "b", "c", "d"].map(async (id) => {
    for (let n = 1; isLoaded; n++, await world.sleep(50)) assert.equal(await at(id).add(), n);
  });
  const upgrade = async () => {
    for (const node of cluster.nodes) await node.restart().then(() => world.sleep(2_000));
    isLoaded = false;
  };
  await Promise.all([...callers, upgrade()]);
  assert.equal(await countRuns(), 1, "only the leader runs the method");
  const timers = () => Promise.all(["failed", "pending"].map((id) => at(id).read()));
  assert.deepEqual(await timers(), [{ n: 0 }, { n: 0 }]);
  await world.sleep(60_000);
  assert.deepEqual(await timers(), [{ n: 1 }, { n: 1 }]);
  assert.deepEqual((await deploy(forRunner, { force: true })).behind, []);
});
