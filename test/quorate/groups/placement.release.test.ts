import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { retryWithin } from "@quorate/client";
import { createNodeClock } from "@quorate/log/node";
import { forwardedRequestCodec, type GroupState, nodeReportCodec, TOPICS } from "@quorate/placement";
import { connect, createNode, freePorts, type EmbeddedNode } from "quorate";
import {
  type ClusterView,
  createAskNode,
  findNode,
  readClusterView,
} from "../../../packages/cluster/src/groups/cluster-view.ts";
import { drainNode, removeNode } from "../../../packages/cli/src/topology/node/node-leave.ts";
import { waitForChange } from "../../../packages/cli/src/topology/node/node-state.ts";
import { rooms } from "../rooms-machine.ts";
import { limitMs } from "../../real-time.ts";

const LIMIT = { timeoutMs: limitMs(60_000) };
const GROUPS = 5;
const ROOMS = 40;

function isWhole({ leader, voters, nonVoters }: GroupState): boolean {
  return (
    leader !== 0 && voters.length === 3 && nonVoters.length === 0 && voters.every(({ hasCaughtUp }) => hasCaughtUp)
  );
}

function isWithout({ voters }: GroupState, gone: number): boolean {
  return voters.every(({ member }) => member.node !== gone);
}

test("nodes are drained, lost and removed, and no call fails", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-placement-"));
  const ports = await freePorts(5);
  const peers = Object.fromEntries(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const start = (id: number): Promise<EmbeddedNode> => {
    const options = { machines: [rooms], groups: GROUPS, repairAfterMs: 5_000 };
    return createNode({ cluster: "test", id, data: join(folder, String(id)), peers, ...options });
  };
  const nodes = await Promise.all(ports.map((_, index) => start(index + 1)));
  const endpoints = nodes.slice(0, 3).map(({ endpoint }) => endpoint);
  // With a time limit, a command outwaits the refusals that a stall of the shared thread causes.
  const options = { json: true, endpoints, timeout: limitMs(120_000) };
  const client = connect({ endpoints, sessionTtlMs: limitMs(60_000) });
  const until = (what: string, met: (cluster: ClusterView) => boolean): Promise<void> =>
    waitForChange(client, options, what, (cluster) => {
      // If the reports come too late, the view lacks groups.
      const isMet = cluster.groups.length === 1 + GROUPS && met(cluster);
      return { share: isMet ? 1 : 0, text: what };
    });
  let isOver = false;
  let written = 0;
  const writing = (async (): Promise<void> => {
    for (; !isOver; written++) {
      await client.kv.increment("count", 1, LIMIT);
      await client
        .keyed(rooms)
        .at(`room ${written % ROOMS}`)
        .call("hello", LIMIT);
      // All nodes share one thread, and need most of it themselves.
      await delay(20);
    }
  })();
  writing.catch(() => undefined);
  try {
    const keyed = ({ groups }: ClusterView): readonly GroupState[] => groups.filter(({ group }) => group > 1);
    await until("the foundation", (cluster) => keyed(cluster).every(isWhole));

    const request = { node: 3, topic: TOPICS.report, content: new Uint8Array(0) };
    const forward = () => createAskNode(client.client)(1, TOPICS.forward, forwardedRequestCodec.encode(request));
    const answer = await retryWithin(createNodeClock(), LIMIT, forward);
    assert.equal(nodeReportCodec.decode(answer).node, 3);

    await drainNode(2, options);
    // All nodes share a thread, so a stall makes them hold elections, which a drained node may win for a moment.
    await until("the drain", ({ groups }) => groups.every(({ leader }) => leader !== 0 && leader !== 2));
    await nodes[1]!.close();
    nodes[1] = await start(2);
    await until("the restart", ({ catalog }) => findNode(catalog, 2).state === "up");

    await nodes[4]!.close();
    await until("the repair", (cluster) => keyed(cluster).every((group) => isWhole(group) && isWithout(group, 5)));

    await assert.rejects(removeNode(4, { ...options, allowFewer: false }), /Group 1 would go from 5 voters to 4/);
    await removeNode(4, { ...options, allowFewer: true });
    const { groups } = await readClusterView(client, LIMIT);
    assert.ok(groups.every((group) => isWithout(group, 4)));
    assert.ok(groups.every(({ group, voters }) => group === 1 || voters.length === 3));
    await until("all replicas have caught up", (cluster) =>
      cluster.groups.every((group) => isWithout(group, 4) && (group.group === 1 || isWhole(group))),
    );
    isOver = true;
    await writing;
    assert.equal((await client.kv.get("count", LIMIT))?.text, String(written));
    let said = 0;
    for (let room = 0; room < ROOMS; room++)
      said += (await client.keyed(rooms).at(`room ${room}`).read(null, LIMIT))?.said.length ?? 0;
    assert.equal(said, written);
  } finally {
    isOver = true;
    await client.close();
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(folder, { recursive: true });
  }
});
