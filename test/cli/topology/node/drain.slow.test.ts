import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { catalogMachine, type NodeState } from "@quorate/catalog";
import { changeNodeState } from "@quorate/cluster";
import { connect, createNode, freePorts, type EmbeddedNode } from "quorate";
import { findNode, readClusterView } from "../../../../packages/cluster/src/groups/cluster-view.ts";
import { drainNode } from "../../../../packages/cli/src/topology/node/node-leave.ts";
import { waitForChange } from "../../../../packages/cli/src/topology/node/node-state.ts";
import { limitMs } from "../../../real-time.ts";

test("`node drain` ends with an error if the node is no longer drained", async () => {
  const data = mkdtempSync(join(tmpdir(), "quorate-drain-"));
  const [port] = await freePorts(1);
  const node = await createNode({ cluster: "test", id: 1, data, peers: { 1: `127.0.0.1:${port}` } });
  const options = { json: true, endpoints: [node.endpoint] };
  const stateOf = async (): Promise<NodeState | null> => {
    const catalog = await node.machine(catalogMachine).read();
    return catalog.nodes.length === 0 ? null : findNode(catalog, 1).state;
  };
  try {
    while ((await stateOf()) !== "up");
    // No other node can take over, so this would never end by itself.
    const draining = drainNode(1, options);
    const aborted = assert.rejects(draining, { name: "QuorateError", code: "ABORTED", message: /its state is up/u });
    while ((await stateOf()) !== "drained");
    await changeNodeState(node, 1, "up", { timeoutMs: limitMs(10_000) });
    await aborted;
  } finally {
    await node.close();
    rmSync(data, { recursive: true });
  }
});

test("`node drain` waits until the group has a majority without the node", async () => {
  const data = mkdtempSync(join(tmpdir(), "quorate-drain-"));
  const ports = await freePorts(3);
  const peers = new Map(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const start = (id: number): Promise<EmbeddedNode> =>
    createNode({ cluster: "test", id, data: join(data, String(id)), peers, repairAfterMs: 20_000 });
  const nodes = await Promise.all([1, 2, 3].map(start));
  const endpoints = nodes.map(({ endpoint }) => endpoint);
  const options = { json: true, endpoints };
  const client = connect(endpoints);
  try {
    await waitForChange(client, options, "the registration", ({ catalog }) => ({
      share: catalog.nodes.length === 3 ? 1 : 0,
      text: "",
    }));
    await nodes[2]!.close();
    const draining = drainNode(2, options).then(() => readClusterView(client, { timeoutMs: limitMs(60_000) }));
    await waitForChange(client, options, "the new leader", ({ catalog, groups }) => ({
      share: findNode(catalog, 2).state === "drained" && groups[0]?.leader === 1 ? 1 : 0,
      text: "",
    }));
    nodes[2] = await start(3);
    const { groups } = await draining;
    assert.deepEqual(
      groups.map(({ voters }) => voters.map(({ hasCaughtUp }) => hasCaughtUp)),
      [[true, true, true]],
    );
  } finally {
    await client.close();
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(data, { recursive: true });
  }
});
