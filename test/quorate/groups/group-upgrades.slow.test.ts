import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { catalogMachine } from "@quorate/catalog";
import { createNode, freePorts, fromReducer, keyed, type KeyedMachineDefinition, type NodeOptions } from "quorate";
import { ACTIVATE_TOPIC, activationCodecs } from "../../../packages/cluster/src/groups/group-upgrades.ts";
import { until } from "../../net/sockets.ts";
import { quorate as runCommand } from "../command.ts";

const data = await mkdtemp(join(tmpdir(), "quorate-group-upgrades-"));
after(() => rm(data, { recursive: true, force: true }));

/** Counts for each key. From version 2 on, each command counts twice. */
function counters(version: number): KeyedMachineDefinition<number, string, number> {
  const apply = (count: number, _command: string, at: { readonly version: number }): readonly [number, number] => [
    count + at.version,
    count + at.version,
  ];
  return keyed(fromReducer({ name: "counters", initial: 0, version, versionMin: 1, versionFor: () => 1, apply }));
}

test("with manual upgrades, a new version waits in all groups until an operator activates it", async () => {
  const [port] = await freePorts(1);
  const options: NodeOptions = { cluster: "up", id: 1, data, peers: { 1: `127.0.0.1:${port}` }, groups: 3 };
  const old = await createNode({ ...options, machines: [counters(1)] });
  assert.equal(await old.keyed(counters(1)).at("a").call("x"), 1);
  await old.close();
  const node = await createNode({ ...options, machines: [counters(2)], upgrades: "manual" });
  try {
    const counter = node.keyed(counters(2)).at("a");
    assert.equal(await counter.call("x"), 2);
    assert.match(node.status().versions!, /counters 1/);
    assert.match(node.status().upgrade!, /counters 2 can be activated/);
    const answer = await node.client.askNode(node.endpoint, ACTIVATE_TOPIC, activationCodecs.force.encode(false));
    assert.deepEqual(activationCodecs.groups.decode(answer), [2, 3, 4]);
    assert.equal(await counter.call("x"), 4);
    assert.match(node.status().versions!, /counters 2/);
    assert.equal(node.status().upgrade, "");
  } finally {
    await node.close();
  }
});

test("a node that lacks a machine of its groups does not start, and says which one", async () => {
  const [port] = await freePorts(1);
  const options: NodeOptions = { cluster: "up", id: 1, data, peers: { 1: `127.0.0.1:${port}` } };
  await assert.rejects(createNode(options), /its groups have the keyed state machines "counters"/);
});

test("with manual upgrades, a node can return to a release without keyed machines until an operator activates them", async () => {
  const [port] = await freePorts(1);
  const peers = { 1: `127.0.0.1:${port}` };
  const options: NodeOptions = { cluster: "first", id: 1, data: join(data, "first"), peers, groups: 3 };
  const newOptions: NodeOptions = { ...options, machines: [counters(1)], upgrades: "manual" };

  const old = await createNode(options);
  let isRegistered = false;
  while (!isRegistered) isRegistered = (await old.machine(catalogMachine).read(null)).nodes.length > 0;
  await old.close();
  const tried = await createNode(newOptions);
  await until(() => /quorate upgrade activate/u.test(tried.status().groupProblem ?? ""));
  await tried.close();
  await (await createNode(options)).close();

  const node = await createNode(newOptions);
  try {
    const { code, stderr } = await runCommand(["upgrade", "activate", "--endpoints", node.endpoint]);
    assert.equal(code, 0, stderr);
    assert.equal(await node.keyed(counters(1)).at("a").call("x"), 1);
  } finally {
    await node.close();
  }
});
