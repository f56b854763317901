import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, freePorts, type EmbeddedNode } from "quorate";
import { releaseTest } from "../../abridged.ts";
import { findNode, groupsOn, readClusterView } from "../../../packages/cluster/src/groups/cluster-view.ts";
import { waitForNode } from "../../../packages/cli/src/topology/member.ts";
import { addNodeToCluster } from "../../../packages/cli/src/topology/node/node-add.ts";
import type { CommonOptions } from "../../../packages/cli/src/shared/options.ts";
import { drainNode } from "../../../packages/cli/src/topology/node/node-leave.ts";
import { waitForChange } from "../../../packages/cli/src/topology/node/node-state.ts";
import { rooms } from "../rooms-machine.ts";
import { limitMs } from "../../real-time.ts";

const LIMIT = { timeoutMs: limitMs(60_000) };

test("a node that is added gets replicas, but no vote in the main group, and a drained one can return", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-join-"));
  const ports = await freePorts(4);
  const addresses = ports.map((port, index) => [index + 1, `127.0.0.1:${port}`] as const);
  const start = (id: number, joins: boolean): Promise<EmbeddedNode> => {
    const peers = new Map(joins ? addresses : addresses.slice(0, 3));
    const options = { machines: [rooms], groups: 6, repairAfterMs: 5_000 };
    return createNode({ cluster: "test", id, data: join(folder, String(id)), peers, join: joins, ...options });
  };
  const nodes = await Promise.all([1, 2, 3].map((id) => start(id, false)));
  const endpoints = nodes.map(({ endpoint }) => endpoint);
  const options = { json: true, endpoints, timeout: LIMIT.timeoutMs };
  const client = connect(endpoints);
  try {
    nodes.push(await start(4, true));
    await addNodeToCluster(4, options);
    await waitForChange(client, options, "the balance", ({ groups }) => {
      const keyed = groupsOn(groups, 4).filter(({ group }) => group > 1);
      return { share: keyed.length > 0 ? 1 : 0, text: "node 4 has no replicas yet" };
    });
    const { groups } = await readClusterView(client, LIMIT);
    const main = groups.find(({ group }) => group === 1)!;
    assert.deepEqual(
      [main.voters, main.nonVoters].map((members) => members.map(({ member }) => member.node)),
      [[1, 2, 3], [4]],
    );
    await drainNode(1, options);
    await addNodeToCluster(1, options);
    assert.equal(findNode((await readClusterView(client, LIMIT)).catalog, 1).state, "up");
  } finally {
    await client.close();
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(folder, { recursive: true });
  }
});

async function waitUntilReady({ endpoint }: EmbeddedNode): Promise<void> {
  while (!(await fetch(`${endpoint.replace("ws", "http")}/readyz`)).ok);
}

async function checkLostDisk(wait: (node: EmbeddedNode, options: CommonOptions) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-join-"));
  const ports = await freePorts(3);
  const peers = new Map(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const start = (id: number, joins: boolean): Promise<EmbeddedNode> => {
    const options = { machines: [rooms], groups: 6, repairAfterMs: 20_000 };
    return createNode({ cluster: "test", id, data: join(folder, String(id)), peers, join: joins, ...options });
  };
  const nodes = await Promise.all([1, 2, 3].map((id) => start(id, false)));
  const endpoints = nodes.map(({ endpoint }) => endpoint);
  const options = { json: true, endpoints, timeout: LIMIT.timeoutMs };
  const client = connect(endpoints);
  try {
    await client.keyed(rooms).at("kitchen").call("hello", LIMIT);
    await nodes[2]!.close();
    rmSync(join(folder, "3"), { recursive: true });
    nodes[2] = await start(3, true);
    await addNodeToCluster(3, options);
    await wait(nodes[2], options);
    const { groups } = await readClusterView(client, LIMIT);
    assert.equal(groups.length, 7);
    for (const { voters } of groups)
      assert.deepEqual(
        voters.map(({ member, hasCaughtUp }) => [member.node, hasCaughtUp]),
        [1, 2, 3].map((node) => [node, true]),
      );
  } finally {
    await client.close();
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(folder, { recursive: true });
  }
}

releaseTest("a node that lost its disk and was added again has all its replicas when the wait for it ends", () =>
  checkLostDisk((_, options) => waitForNode(3, options)),
);

test("a node that lost its disk and was added again is ready only when it has all its replicas", () =>
  checkLostDisk(waitUntilReady));
