import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, QuorateError } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { watchQuery } from "@quorate/sdk/client-exports";
import { collect } from "../ranges/range-cluster.ts";
import { startCluster } from "../virtual-cluster.ts";
import { inboxes, move, sales } from "./shop.ts";
import { keysQuery } from "../../keyed/rooms/keys-query.ts";

/** A number stands for a text of that many MiB. */
const reducer = {
  version: 1,
  initial: {} as Record<string, string>,
  apply: (cells, [name, value]) => [
    { ...cells, [name]: typeof value === "number" ? "x".repeat(value << 20) : value },
    null,
  ],
  query(cells, name: string) {
    if (cells[name] === "throw") throw new Error("it does not understand the cell");
    if (cells[name] === "busy") throw new QuorateError("NO_LEADER", "the cell is busy", { outcome: "not-applied" });
    return cells[name] ?? null;
  },
};
const sheet = fromReducer({ name: "sheet", ...reducer });
const sheets = keyed(fromReducer({ name: "sheets", ...reducer }));
const machines = [sheet, sheets];

function follow(target, query: unknown) {
  const stop = new AbortController();
  const watch = { answers: [] as unknown[], error: null as QuorateError | null, stop: () => stop.abort() };
  void (async () => {
    for await (const answer of watchQuery(target, query, { signal: stop.signal })) watch.answers.push(answer);
  })().catch((error) => (watch.error = error));
  return watch;
}

const isEventFor = (q) => (packet) => packet.to === q && packet.frame?.kind === "event";

for (const { what, targetOf } of [
  { what: "a reducer", targetOf: (q) => q.machine(sheet) },
  { what: "a room", targetOf: (q) => q.keyed(sheets).at("one") },
]) {
  test(`a node sends the answer of ${what} at first, and then only if it has changed`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1, machines });
    const q = cluster.connect();
    const events = cluster.world.record(isEventFor(q));
    const { answers } = follow(targetOf(q), "a");
    await cluster.world.until(() => answers.length === 1);
    for (const command of ["a1", "b1", "a1", "a2", "b2", "a1"]) {
      await targetOf(q).call(command.split(""));
      await cluster.world.sleep(50);
    }
    assert.deepEqual(answers, [null, "1", "2", "1"]);
    assert.equal(events.packets.length, answers.length);
  });

  test(`a query of ${what} that throws or is too large ends only its own watch`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1, machines });
    const target = targetOf(cluster.connect());
    const bystander = follow(target, "a");
    for (const { value, code, message } of [
      { value: "throw", code: "BAD_COMMAND", message: /understand the cell/u },
      { value: "busy", code: "BAD_COMMAND", message: /the cell is busy/u },
      { value: 4, code: "TOO_LARGE", message: /Ask for less/u },
    ]) {
      const watch = follow(target, `cell ${value}`);
      await cluster.world.until(() => watch.answers.length === 1);
      await target.call([`cell ${value}`, value]);
      await cluster.world.until(() => watch.error !== null);
      assert.equal(watch.error!.code, code);
      assert.match(watch.error!.message, message);
    }
    await assert.rejects(collect(target.watch()), { code: "TOO_LARGE" });
    await target.call(["a", "1"]);
    await cluster.world.until(() => bystander.answers.at(-1) === "1");
  });

  test(`a query of ${what} is followed through elections and snapshots, without a repetition`, async (t) => {
    const cluster = await startCluster(t, { machines, groups: 2, limits: { checkpointEntries: 4 } });
    const { answers } = follow(targetOf(cluster.connect()), "a");
    const writer = targetOf(cluster.connect());
    await cluster.world.until(() => answers.length === 1);
    for (const node of cluster.nodes) {
      node.kill();
      for (let count = 0; count < 10; count++) await writer.call(["b", `${count}`]);
      await cluster.world.sleep(1_000);
      await writer.call(["a", `${node.id}`]);
      await cluster.world.until(() => answers.at(-1) === `${node.id}`);
      await node.start();
    }
    assert.deepEqual(answers, [null, "1", "2", "3"]);
  });
}

test("a query follows its room to another group, and sees transactions", async (t) => {
  const cluster = await startCluster(t, { nodes: 1, groups: 2, machines });
  const q = cluster.connect();
  const room = q.keyed(sheets).at("one");
  await room.call(["a", "1"]);
  const { answers } = follow(cluster.connect().keyed(sheets).at("one"), "a");
  await cluster.world.until(() => answers.length === 1);
  assert.equal(await move(cluster, "sheets", "one", (await room.location()).group), "moved");
  await cluster.world.sleep(1_000);
  await q.atomic().call(room, ["a", "2"]).commit();
  await cluster.world.until(() => answers.at(-1) === "2");
  assert.deepEqual(answers, ["1", "2"]);
});

test("a query sees the present date on every node of an idle group, which is idle again afterwards", async (t) => {
  const cluster = await startCluster(t, { groups: 2, machines: [sales, inboxes] });
  const { world } = cluster;
  const { group } = await cluster.connect().keyed(sales).at("a").location();
  for (const node of cluster.nodes) {
    await world.sleep(5_000);
    const watch = follow(node.assembled.connectInProcess().keyed(sales).at("a"), null);
    const lagMs = () => node.clocks.wallMs() - watch.answers.at(-1).dateMs;
    await world.until(() => watch.answers.length > 0);
    assert.ok(lagMs() < 1_000, `the first answer is ${lagMs()} ms old`);
    await world.sleep(5_000);
    assert.ok(lagMs() < 2_500, `the last answer is ${lagMs()} ms old`);
    watch.stop();
  }
  await world.sleep(2_000);
  const revision = () => cluster.node(1).replica(group)!.state().revision;
  const before = revision();
  await world.sleep(5_000);
  assert.equal(revision(), before);
});

test("a followed query reaches no room but the one for which the rights were checked", async (t) => {
  const q = (await startCluster(t, { nodes: 1, machines })).connect();
  const ofRooms = q.client.groups.callerOf("sheets", "mine");
  const list = keysQuery(1);
  for (const { caller, machine, query, prefix } of [
    { caller: ofRooms, machine: "sheets", query: { kind: "ask", key: "other", query: "a" }, prefix: "mine" },
    { caller: ofRooms, machine: "sheets", query: { ...list, key: "mine" }, prefix: "mine" },
    { caller: ofRooms, machine: "sheets", query: list, prefix: "" },
    { caller: q.client, machine: "sheet", query: "a", prefix: "mine" },
  ]) {
    const events = caller.watch(machine, () => encodeCbor({ read: encodeCbor(query), prefix }));
    await assert.rejects(collect(events), { code: "BAD_COMMAND", message: /one room|no rooms/u });
  }
});

test("watchQuery refuses other targets, bad options and invalid queries", async (t) => {
  const q = (await startCluster(t, { nodes: 1, machines: [inboxes] })).connect();
  for (const target of [undefined, q.kv, q.keyed(sheets), q.machine({ ...sheet, reducer: undefined })])
    assert.throws(() => watchQuery(target, "a"), { code: "BAD_OPTION", message: /made by fromReducer/u });
  const inbox = q.keyed(inboxes).at("a");
  assert.throws(() => watchQuery(inbox, null, { timeoutMs: -1 }), { code: "BAD_OPTION" });
  await assert.rejects(collect(watchQuery(inbox, Symbol())), { code: "BAD_COMMAND", message: /not sent/u });
  await assert.rejects(collect(watchQuery(inbox, "a")), { code: "BAD_COMMAND", message: /is invalid/u });
});
