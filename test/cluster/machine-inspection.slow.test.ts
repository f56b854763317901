import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeWithMaps, PersistentMap } from "@quorate/base";
import { fromReducer, refuse } from "@quorate/machine";
import { type LoggedCommand, MACHINE_TOPICS, machineCodecs, MachineReader, type Quorate } from "@quorate/sdk";
import { startCluster } from "./virtual-cluster.ts";

/** Each command sets all entries to one text, so a mix of two states has two texts. */
const pages = fromReducer({
  name: "pages",
  version: 1,
  initial: PersistentMap.empty<number, string>(),
  apply: (_old, letter: string) => [
    PersistentMap.from(Array.from({ length: 80 }, (_, at) => [at, letter.repeat(1 << 16)] as const)),
    null,
  ],
  query: (state) => state.size,
});

/** Returns the `at` of the command. */
const stamps = fromReducer({
  name: "stamps",
  version: 1,
  initial: 0,
  apply(count, command: string, { revision, session, logTimeMs }) {
    if (command === "refused") refuse("no");
    if (command === "failed") throw new Error("a bug");
    return [count + 1, { revision, session, logTimeMs }];
  },
});

const readerOf = ({ client }: Pick<Quorate, "client">): MachineReader => new MachineReader(client, {});

async function readLog(
  quorate: Pick<Quorate, "client">,
  after = 0,
): Promise<{ commands: LoggedCommand[]; gaps: number[] }> {
  const [commands, gaps]: [LoggedCommand[], number[]] = [[], []];
  for await (const command of readerOf(quorate).readLog("stamps", after, (gap) => gaps.push(gap)))
    commands.push(command);
  return { commands, gaps };
}

test("a state above the limit of an answer is read as one state, although it changes and its node dies", async (t) => {
  const cluster = await startCluster(t, { machines: [pages] });
  const quorate = cluster.connect();
  await quorate.machine(pages).call("a");
  const { client } = quorate;
  const askNode = client.askNode.bind(client);
  let pieces = 0;
  client.askNode = async (endpoint, topic, ...rest) => {
    if (topic === MACHINE_TOPICS.state) pieces++;
    if (pieces === 3) await quorate.machine(pages).call("b");
    if (pieces === 5) cluster.nodes.find((node) => node.endpoint === endpoint)!.kill();
    if (pieces === 12) await quorate.machine(pages).call("c");
    return askNode(endpoint, topic, ...rest);
  };
  const reader = readerOf(quorate);
  const state = (await reader.readState(await reader.describe("pages"))).state as PersistentMap<number, string>;
  assert.ok(pieces > 12);
  assert.equal(state.size, 80);
  assert.equal(new Set(state.values()).size, 1);
});

test("a node keeps few states for readers that have gone, and not for long", async (t) => {
  const cluster = await startCluster(t, { nodes: 1, machines: [pages] });
  const quorate = cluster.connect();
  await quorate.machine(pages).call("a");
  const ask = async (cursor: number): Promise<number> => {
    const request = machineCodecs.request.encode({ machine: "pages", minRevision: 0, cursor });
    return machineCodecs.piece.decode(await quorate.client.askNode(null, MACHINE_TOPICS.state, request)).cursor;
  };
  const cursors = [await ask(0), await ask(0), await ask(0), await ask(0)];
  await assert.rejects(ask(0), { code: "OVERLOADED" });
  await ask(cursors[0]!);
  await assert.rejects(ask(cursors[0]!), { code: "COMPACTED" }, "a repeated request would skip a piece");
  await cluster.world.sleep(11_000);
  await assert.rejects(ask(cursors[1]!), { code: "COMPACTED" });
  await ask(0);
});

test("the log has each command once, with its outcome and its `at`, after lost replies and a crash", async (t) => {
  const cluster = await startCluster(t, { machines: [stamps], hooks: { onError: () => undefined } });
  const quorate = cluster.connect();
  const send = (command: string): Promise<object> =>
    quorate
      .machine(stamps)
      .call(command)
      .catch(() => ({}));
  const sent = ["applied", "refused", "applied", "applied", "failed", "applied"];
  await send("applied");
  const leader = await cluster.leader();
  const lost = cluster.world.drop((packet) => packet.to === quorate && packet.from === leader);
  const calls = Promise.all([...sent.map(send), quorate.kv.put("between", "")]);
  await cluster.world.sleep(100);
  leader.kill();
  lost.end();
  const results = await calls;
  for (const node of cluster.nodes) node.kill();
  await cluster.start();
  const { commands, gaps } = await readLog(quorate);
  assert.deepEqual(gaps, []);
  assert.deepEqual(
    commands.map(({ outcome }) => outcome),
    ["applied", ...sent],
  );
  for (const [index, { revision, session, logTimeMs, outcome, bytes }] of commands.slice(1).entries()) {
    assert.equal(decodeWithMaps(bytes), outcome);
    if (outcome === "applied") assert.deepEqual({ revision, session, logTimeMs }, results[index]);
  }
  assert.deepEqual((await readLog(quorate, commands[3]!.revision)).commands, commands.slice(4));
});

test("the log says up to which revision a checkpoint has trimmed it", async (t) => {
  const cluster = await startCluster(t, { nodes: 1, machines: [stamps], limits: { checkpointEntries: 100 } });
  const quorate = cluster.connect();
  const revisions: number[] = [];
  for (let count = 0; count < 280; count++)
    revisions.push((await quorate.machine(stamps).call("x".repeat(5_000))).revision);
  const { commands, gaps } = await readLog(quorate);
  assert.equal(gaps.length, 1);
  assert.ok(commands.length > 60, "it has several pages");
  assert.deepEqual(
    commands.map(({ revision }) => revision),
    revisions.filter((revision) => revision > gaps[0]!),
  );
});
