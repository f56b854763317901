/** An operator who reaches one follower, and no other node. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeAccess, readClusterView } from "@quorate/cluster";
import { askAll } from "../../packages/cli/src/operate/status.ts";
import { startCluster } from "./virtual-cluster.ts";

const LIMIT = { timeoutMs: 5_000 };

test("requests to nodes that only their peers reach go through the connected node", async (t) => {
  const cluster = await startCluster(t);
  const leader = await cluster.leader();
  const [near, far] = cluster.others(leader);
  const connect = (endpoints = [near.endpoint]) => {
    const q = cluster.connect({ endpoints });
    cluster.world.cut(q, [leader, far]);
    return q;
  };
  const statusOf = async (endpoints: readonly string[]) => {
    const answers = await askAll(connect(endpoints).client, { json: false, endpoints });
    return Object.fromEntries(answers.map(({ node, state, through }) => [node, through ?? state]));
  };
  const forwarded = { [near.id]: "formed", [leader.id]: near.id, [far.id]: near.id };
  assert.deepEqual(await statusOf([near.endpoint]), forwarded);
  assert.deepEqual(await statusOf(cluster.endpoints), forwarded, "also for configured endpoints");

  const q = connect();
  const { view } = await readClusterView(q, LIMIT);
  assert.equal(view.nodes.filter(({ report }) => report !== null).length, 3);

  const nodes = new NodeAccess(q.client);
  await nodes.activateVersions(leader.endpoint, false, LIMIT);
  await assert.rejects(nodes.changeMembers(leader.endpoint, { action: "remove", node: 9, force: false }, LIMIT), {
    code: "BAD_OPTION",
    message: /node 9 is not a member/u,
  });
  await nodes.changeMembers(leader.endpoint, { action: "transfer", node: near.id, force: false }, LIMIT);
  while ((await cluster.leader()) !== near) await cluster.world.sleep(50);

  far.kill();
  assert.deepEqual(await statusOf([near.endpoint]), { ...forwarded, [far.id]: "unreachable" });
});
