import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { callEffects, listEffects } from "@quorate/cluster";
import { EFFECTS_MACHINE, effectsCommands, keyed } from "@quorate/keyed";
import { fromReducer, machineNameOf, refuse } from "@quorate/machine";
import { keysIn } from "../transactions/accounts.ts";
import { type ClusterOptions, startCluster } from "../virtual-cluster.ts";
import { inboxes, move, sales } from "./shop.ts";

interface Order {
  /** Sends `next` to a room, `times` times. */
  readonly to?: string;
  readonly times?: number;
  readonly next?: Order;
  /** Does the same when the timer fires, in 100 ms. */
  readonly later?: Order;
  readonly set?: "shut" | "open" | "deleted";
  readonly overflows?: boolean;
  /** Sends the order to the first of these rooms, which sends it to the second, and so on for ever. */
  readonly ring?: readonly string[];
}

const overflow = (depth: number): number => overflow(depth + 1) + 1;
let overflows = 0;
let isCorrected = false;

/** `got` counts effects, and `fired` timers. A room that is shut refuses effects. */
const hubs = keyed(
  fromReducer({
    name: "hubs",
    version: 1,
    effects: true,
    initial: { got: 0, fired: 0, isShut: false, dueMs: Infinity, later: {} as Order },
    apply(hub, order: Order, { session, logTimeMs }, room) {
      const { to, times = 1, next: sent = {}, later, set } = order;
      if (hub.isShut && session === 0 && set !== "open") refuse("shut");
      if (order.overflows && !isCorrected) overflow(++overflows);
      for (let count = 0; to !== undefined && count < times; count++) room.send("hubs", to, sent);
      if (order.ring) room.send("hubs", order.ring[0], { ring: [...order.ring.slice(1), order.ring[0]] });
      const next = { ...hub, got: hub.got + Number(session === 0), isShut: set ? set === "shut" : hub.isShut };
      return [
        set === "deleted" ? (undefined as never) : later ? { ...next, later, dueMs: logTimeMs + 100 } : next,
        null,
      ];
    },
    timer: {
      dueMs: (hub) => hub.dueMs,
      fire(hub, _at, room) {
        const { to, times = 1, next: sent = {} } = hub.later;
        for (let count = 0; count < times; count++) room.send("hubs", to!, sent);
        return { ...hub, fired: hub.fired + 1, dueMs: Infinity };
      },
    },
  }),
);

async function start(t: TestContext, options: ClusterOptions) {
  const cluster = await startCluster(t, { limitMs: 600_000, ...options });
  const q = cluster.connect();
  const list = async (group: number, onlyFailed: boolean) => {
    const effects = [];
    for await (const effect of listEffects(q, group, onlyFailed, {})) effects.push(effect);
    return effects;
  };
  const [a, b] = [q.keyed(hubs).at(keysIn(2)[0]!), q.keyed(hubs).at(keysIn(4)[0]!)];
  return { cluster, world: cluster.world, q, list, a, b };
}

test("a timer waits for space in the backlog, clients wait for the timer, and a full backlog drains", async (t) => {
  const { world, q, a, b } = await start(t, { nodes: 1, machines: [hubs] });
  // Timers fill the channel from `a` to `a`, whose effects each need space in that same channel.
  await a.call({ set: "shut" });
  for (const order of [{ times: 1_000, next: { to: a.key } }, { times: 1_000 }, {}]) {
    await a.call({ later: { to: a.key, ...order } });
    await world.sleep(200);
  }
  assert.equal((await a.read()).fired, 2);
  await assert.rejects(a.call({}), { code: "REFUSED", message: /overdue timer/ });
  const outcome = await q.atomic().call(a, {}).call(b, {}).commit();
  assert.match(outcome.succeeded ? "" : outcome.reason, /overdue timer/);
  await world.sleep(1_500);
  await assert.rejects(a.call({}), { code: "REFUSED", message: /overdue timer/ });
  await b.call({ to: a.key, next: { set: "open" } });
  await world.sleep(20_000);
  const { got, fired } = await a.read();
  assert.deepEqual({ got, fired }, { got: 3_002, fired: 3 });
  await a.call({});
});

test("an effect whose step was skipped waits for an operator, instead of stopping its target again", async (t) => {
  const { cluster, world, q, list, a, b } = await start(t, { machines: [hubs] });
  await a.call({ to: b.key, next: { overflows: true } });
  await world.sleep(1_000);
  const once = overflows;
  assert.ok(once > 0);
  await cluster.others(await cluster.leader(3))[0]!.restart();
  await world.sleep(61_000);
  const [effect] = await list(2, true);
  assert.match(effect!.reason, /skipped. Correct the target/);
  assert.ok(overflows <= once + 1, "only the restart may have run it again");
  isCorrected = true;
  await callEffects(q, 2, { kind: "retry", id: effect!.id }, {});
  await world.sleep(200);
  assert.equal((await b.read()).got, 1);
  assert.ok(cluster.nodes.every((node) => !node.replica(3)!.status().counters["diverged"]));
});

test("an effect that needs a new version of its target waits for it, on old and new replicas alike", async (t) => {
  const next = keyed(
    fromReducer({
      ...inboxes.reducer,
      version: 2,
      versionMin: 1,
      sessionEndedSince: 1,
      versionFor: (item: string) => (item === "new" ? 2 : 1),
    }),
    { endsSessionsOnMove: true },
  );
  const { cluster, world, q, list } = await start(t, { machines: [sales, inboxes] });
  const [sale, inbox] = [q.keyed(sales).at(keysIn(2)[0]!), q.keyed(inboxes).at(keysIn(4)[0]!)];
  // Both groups must have activated the first versions.
  await Promise.all([sale.call({}), inbox.read()]);
  const old = await cluster.leader(2);
  for (const node of cluster.others(old)) await node.restart({ machines: [sales, next] });
  old.kill();
  await cluster.leader(2, cluster.others(old));
  await old.start();
  await sale.call({ send: ["old", "new"], to: inbox.key });
  await world.sleep(500);
  for (const at of [1, 2, 3]) assert.deepEqual((await inbox.read(null, { at })).items, ["old"], `node ${at}`);
  assert.match((await list(2, true))[0]!.reason, /^NOT_ACTIVE/);
  await old.restart({ machines: [sales, next] });
  await world.sleep(8_000);
  assert.deepEqual((await inbox.read()).items, ["old", "new"]);
});

test("a failed effect is retried while many others are under way", async (t) => {
  const { world, q, a } = await start(t, { nodes: 1, machines: [hubs] });
  const near = q.keyed(hubs).at(keysIn(2, 2)[1]!);
  await near.call({ set: "shut" });
  await a.call({ to: near.key });
  await world.sleep(100);
  world.hold((packet) => {
    if (
      packet.kind !== "request" ||
      packet.frame.kind !== "call" ||
      machineNameOf(packet.frame.machine) !== EFFECTS_MACHINE
    )
      return false;
    const command = effectsCommands.decode(packet.frame.command);
    return command.kind === "deliver" && command.channel.includes("slow");
  });
  await Promise.all(Array.from({ length: 70 }, (_, index) => a.call({ to: `slow ${index}` })));
  await near.call({ set: "open" });
  await world.sleep(1_500);
  assert.equal((await near.read()).got, 1);
});

test("an effect for a machine that takes none is kept and reported, or refused at once", async (t) => {
  const { world, q, list } = await start(t, { nodes: 1, machines: [sales, inboxes] });
  const sale = q.keyed(sales).at(keysIn(2)[0]!);
  const others = ["kv", "quorate.keyspace", "quorate.effects", "session"];
  for (const machine of others) await sale.call({ send: ["a"], machine });
  for (const machine of ["inboxes@1", ""])
    await assert.rejects(sale.call({ send: ["a"], machine }), { code: "MACHINE_FAULT", message: /the target must be/ });
  await world.sleep(6_000);
  assert.equal((await list(2, true)).length, others.length);
});

test("an exchange that overfills its own channel ends, also if its room moves meanwhile", async (t) => {
  const { cluster, world, a, list } = await start(t, { nodes: 1, machines: [hubs] });
  await a.call({ set: "shut" });
  await a.call({ to: a.key, times: 100, next: { to: a.key, times: 50 } });
  assert.equal(await move(cluster, "hubs", a.key, 2), "moved");
  await a.call({ set: "open" });
  await world.sleep(20_000);
  assert.deepEqual([(await a.read()).got, await list(2, false), await list(3, false)], [5_100, [], []]);
});

test("a target that refuses slows the clients of a room that passes effects on to it", async (t) => {
  const { world, q, a, b, list } = await start(t, { nodes: 1, machines: [hubs] });
  await q.keyed(hubs).at("end").call({ set: "shut" });
  const send = () => a.call({ to: b.key, times: 1_000, next: { to: "end", times: 5 } });
  for (const _ of [1, 2]) await send().then(() => world.sleep(2_000));
  await assert.rejects(send(), { code: "REFUSED", message: /too many effects/ });
  assert.equal((await list(3, false)).length, 4_000);
});

test("an endless exchange is named in the status until its effects are dropped", async (t) => {
  const { cluster, world, q, a, b } = await start(t, { nodes: 1, machines: [hubs] });
  const named = () => cluster.node(1).assembled.status().longExchanges;
  await a.call({ ring: [b.key, a.key] });
  while (named() === undefined) await world.sleep(100);
  assert.match(String(named()), new RegExp(`began at hubs "${a.key}" may be endless: hop 1\\d\\d goes from hubs`));
  const pattern = ["hubs", null, null, null] as const;
  while (named() !== undefined) {
    await Promise.all([2, 3].map((group) => callEffects(q, group, { kind: "drop-all", pattern }, {})));
    await world.sleep(500);
  }
  const { got } = await a.read();
  await world.sleep(2_000);
  assert.equal((await a.read()).got, got);
});

test("effects for a group that does not answer delay none for another group", async (t) => {
  const { world, q, a } = await start(t, { nodes: 1, machines: [hubs] });
  const silent = new Set(keysIn(4, 500));
  const near = q.keyed(hubs).at(keysIn(2, 2)[1]!);
  world.hold((packet) => {
    if (packet.kind !== "request" || packet.frame.kind !== "call") return false;
    if (machineNameOf(packet.frame.machine) !== EFFECTS_MACHINE) return false;
    const command = effectsCommands.decode(packet.frame.command);
    return command.kind === "deliver" && silent.has(JSON.parse(command.channel)[3]);
  });
  await Promise.all([...silent].map((to) => a.call({ to })));
  await a.call({ to: near.key });
  await world.sleep(500);
  assert.equal((await near.read()).got, 1);
});
