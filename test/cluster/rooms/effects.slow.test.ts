import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { callEffects, freezeGroups, listEffects, RangeOperator } from "@quorate/cluster";
import { EFFECTS_MACHINE, effectsCommands } from "@quorate/keyed";
import { machineNameOf } from "@quorate/machine";
import { ALL_KEYS } from "@quorate/ranges";
import { queryEffects } from "../../../packages/cluster/src/runtime/group-calls.ts";
import { keysIn } from "../transactions/accounts.ts";
import { startCluster } from "../virtual-cluster.ts";
import { inboxes, sales } from "./shop.ts";

async function startShop(t: TestContext) {
  const cluster = await startCluster(t, { machines: [sales, inboxes], limitMs: 600_000 });
  const q = cluster.connect();
  const [sale, inbox] = [q.keyed(sales).at(keysIn(2)[0]!), q.keyed(inboxes).at(keysIn(4)[0]!)];
  assert.deepEqual([(await sale.location()).group, (await inbox.location()).group], [2, 3]);
  const send = (...items: string[]) => sale.call({ send: items, to: inbox.key });
  const itemsAfter = async (ms: number) => {
    await cluster.world.sleep(ms);
    return (await inbox.read()).items;
  };
  const list = async (group: number, onlyFailed: boolean) => {
    const effects = [];
    for await (const effect of listEffects(q, group, onlyFailed, {})) effects.push(effect);
    return effects;
  };
  return { cluster, world: cluster.world, q, sale, inbox, send, itemsAfter, list };
}

test("effects are kept only with their change, also in transactions, and leave nothing behind", async (t) => {
  const { cluster, world, q, sale, inbox, send, itemsAfter, list } = await startShop(t);
  const to = inbox.key;
  await send("a", "b");
  await assert.rejects(sale.call({ send: ["refused"], to, ending: "refuse" }), { code: "REFUSED" });
  await assert.rejects(sale.call({ send: ["undone"], to, ending: "unencodable" }), { code: "MACHINE_FAULT" });
  await assert.rejects(send("x".repeat(40_000)), { code: "MACHINE_FAULT", message: /32768 are allowed/ });
  const other = q.keyed(sales).at(to);
  const aborted = await q
    .atomic()
    .call(other, { send: ["aborted"] })
    .call(sale, { ending: "refuse" })
    .commit();
  assert.equal(aborted.succeeded, false);
  await q
    .atomic()
    .call(sale, { send: ["c"], to })
    .call(sale, { send: ["d"], to })
    .call(other, {})
    .commit();
  assert.deepEqual(await itemsAfter(200), ["a", "b", "c", "d"]);
  await q
    .atomic()
    .call(sale, {})
    .call(other, { send: ["e"] })
    .commit();
  assert.deepEqual(await itemsAfter(8_000), ["a", "b", "c", "d", "e"]);
  assert.deepEqual(await list(2, false), []);
  assert.deepEqual((await queryEffects(q, 3, { kind: "finished", ids: [] }, {})).sources, []);
  const slots = () => [2, 3].map((group) => cluster.node(1).replica(group)!.state().appliedTo);
  const before = slots();
  await world.sleep(11_000);
  assert.deepEqual(slots(), before, "idle groups write nothing");
});

test("whenever a leader dies, each effect arrives once and in order, and a late copy is turned away", async (t) => {
  const { cluster, world, q, inbox, send, itemsAfter } = await startShop(t);
  const calls = world.record(
    (packet) =>
      packet.kind === "request" &&
      packet.frame.kind === "call" &&
      machineNameOf(packet.frame.machine) === EFFECTS_MACHINE,
  );
  const sent: string[] = [];
  for (const [round, afterMs] of [0, 1, 2, 3, 5, 8].entries()) {
    const leader = await cluster.leader(2 + (round % 2));
    sent.push(`${round}a`, `${round}b`);
    await send(...sent.slice(-2));
    await world.sleep(afterMs);
    leader.kill();
    await leader.start();
  }
  assert.deepEqual(await itemsAfter(9_000), sent);
  const copies = calls.packets
    .map((packet) => effectsCommands.decode((packet as { frame: { command: Uint8Array } }).frame.command))
    .filter(({ kind }) => kind === "deliver");
  assert.ok(copies.length >= sent.length);
  for (const copy of copies) assert.equal(await callEffects(q, 3, copy, {}), "later");
  assert.deepEqual((await inbox.read()).items, sent);
});

test("a failed effect is kept, reported and retried, holds back only its channel, and can be dropped", async (t) => {
  const { cluster, q, sale, inbox, send, itemsAfter, list } = await startShop(t);
  await inbox.call("shut");
  await send("a", "poison", "b");
  await sale.call({ send: ["free"], to: "other" });
  await sale.call({ send: ["lost"], machine: "nowhere" });
  assert.deepEqual(await itemsAfter(8_000), []);
  assert.deepEqual((await q.keyed(inboxes).at("other").read()).items, ["free"]);
  const [first, unknown] = await list(2, true);
  assert.match(first!.reason, /REFUSED.*not now/);
  assert.ok(first!.failures > 1);
  assert.match(unknown!.reason, /UNKNOWN_MACHINE/);
  const leader = await cluster.leader(2);
  const { effectsPending, effectsFailed } = leader.assembled.status();
  assert.deepEqual([effectsPending, effectsFailed], [4, 2]);
  assert.match(leader.warnings.join(), /effect-failed: effect 2:\d+ from sales .* was not delivered/);

  await inbox.call("open");
  assert.equal(await callEffects(q, 2, { kind: "drop", id: first!.id + 1 }, {}), "absent");
  assert.equal(await callEffects(q, 2, { kind: "retry", id: first!.id }, {}), "done");
  assert.deepEqual(await itemsAfter(300), ["a"]);
  assert.equal(await callEffects(q, 2, { kind: "drop", id: first!.id + 1 }, {}), "done");
  assert.deepEqual(await itemsAfter(300), ["a", "b"]);
});

test("a full backlog refuses commands with effects, and no others", async (t) => {
  const { sale, send } = await startShop(t);
  await send("poison", ...Array.from({ length: 999 }, () => "x"));
  await assert.rejects(send("more"), { code: "REFUSED", message: /too many effects/ });
  await sale.call({ send: ["free"], to: "other" });
});

test("a group that is paused for a backup takes no effects, and the main group can be frozen too", async (t) => {
  const { q, sale, send, itemsAfter } = await startShop(t);
  await callEffects(q, 1, { kind: "pause", id: "backup", ttlMs: 2_000 }, {});
  await sale.call({ job: { data: "mail" } });
  await send("a");
  const job = () => q.kv.get("quorate/queues/mails/jobs/0000000000000001");
  assert.deepEqual([await itemsAfter(1_000), await job()], [["a"], null]);
  await itemsAfter(1_500);
  assert.equal((await job())?.text, '"mail"');
  const options = { clock: q.process.clock, id: "second", sources: new Map(), timeoutMs: 5_000, misses: 0 };
  assert.equal((await freezeGroups(q, [2, 3], { ...options, pausesMain: true })).length, 3);
});

test("effects arrive once and in order while an operator splits and merges the ranges of both ends", async (t) => {
  const { cluster, world, q } = await startShop(t);
  const operator = new RangeOperator(cluster.connect(), { clock: q.process.clock, timeoutMs: 30_000 });
  const keys = [...keysIn(2, 4), ...keysIn(4, 4)];
  const groups = new Set<string>();
  const sent: string[] = [];
  let isMoving = true;
  const sending = (async () => {
    for (; isMoving; await world.sleep(100)) {
      sent.push(String(sent.length));
      const sendOn = (key: string, index: number) =>
        q
          .keyed(sales)
          .at(key)
          .call({ endsMs: 4e12, send: sent.slice(-1), to: keys.at(index - 1)! });
      await Promise.all(keys.map(sendOn));
    }
  })();
  await world.sleep(200);
  for (const change of ["split", "merge"] as const) {
    for (const machine of [sales, inboxes]) {
      await operator[change]({ machine: machine.name, ...ALL_KEYS });
      await world.sleep(200);
      const rooms = cluster.connect().keyed(machine as typeof sales);
      for (const key of keys) {
        await rooms.at(key).read();
        groups.add(`${machine.name} ${(await rooms.at(key).location()).group}`);
      }
    }
  }
  isMoving = false;
  await sending;
  await world.sleep(2_000);
  assert.ok(groups.has("sales 4") && groups.has("inboxes 5"), "rooms of both machines were in a new group");
  for (const key of keys) assert.deepEqual((await q.keyed(inboxes).at(key).read()).items, sent);
});
