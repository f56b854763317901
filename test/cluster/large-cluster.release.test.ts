import assert from "node:assert/strict";
import { test } from "node:test";
import { LargeCluster } from "../../bench/simulated/large-cluster.ts";

const ELECTION_TIMEOUT_MS = 300;

test("in a cluster of 14, a node outside of a group soon learns who has replaced its silent leader", async (t) => {
  const cluster = new LargeCluster({ groups: 1 });
  t.after(() => cluster[Symbol.dispose]());
  const { world } = cluster;
  await cluster.startWith(14);
  const voters = cluster.nodes.slice(3, 6);
  await cluster.until("the move", () => cluster.askForMembers(2, voters, []));
  await world.sleep(2_000);

  const distant = cluster.node(14);
  const leader = cluster.leaderOf(2)!;
  leader.losePower();
  const knownLeader = () => distant.assembled.host!.leaders().get(2) ?? 0;
  await world.until(() => ![0, leader.id].includes(knownLeader()), 4 * ELECTION_TIMEOUT_MS);
  assert.equal(knownLeader(), cluster.leaderOf(2)!.id);
  await cluster.write("room", "value");
});
