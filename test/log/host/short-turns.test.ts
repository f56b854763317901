import assert from "node:assert/strict";
import { it } from "node:test";
import { encodeCbor } from "@quorate/base";
import { MemoryCluster } from "../memory-cluster.ts";
import { GroupClient } from "./group-client.ts";
import { leadGroups } from "./many-groups.ts";

it("A slot costs its leader one turn for the command and one for the votes, and none for its own write.", () => {
  const { cluster, groups } = leadGroups({ syncMs: 0.2, frameMs: 0.2 });
  const { host } = cluster.node(1);
  const before = host!.status();
  for (let write = 0; write < 200; write++) groups[0]!.timeWrite();
  const visits = host!.status().groupVisits - before.groupVisits;
  const turns = host!.status().turns - before.turns;
  assert.ok(visits <= 410 && turns <= 440, `${visits} visits in ${turns} turns`);
});

it("A leader whose vote comes last answers when its write ends.", () => {
  const { cluster, groups } = leadGroups({ syncMs: 0.2, frameMs: 0.2 });
  cluster.kill(3);
  cluster.node(1).slowSyncMs = 3;
  for (let write = 0; write < 20; write++) assert.ok(groups[0]!.timeWrite() < 7);
});

it("A leader does not take the wait for votes for a slow write of its own.", () => {
  const cluster = new MemoryCluster({ protocol: { electionTimeoutMs: 4_000, heartbeatMs: 800 } });
  cluster.startAll();
  const leader = cluster.node(cluster.awaitLeader());
  const client = new GroupClient(cluster, () => [leader.replica]);
  const write = () => client.send("words", encodeCbor(["append", "word"]));
  cluster.time.run(20_000);
  write();
  cluster.time.run(5);
  cluster.isolate(leader.id);
  cluster.time.after(1_500, () => cluster.network.healAll());
  write();
  leader.slowSyncMs = 1e6;
  write();
  assert.equal(cluster.leader(), leader.id);
  cluster.time.run(2_000);
  assert.notEqual(cluster.leader(), leader.id, "its limit for a stalled disk is still a second");
});

it("A group that only writes keeps its leader and takes its checkpoints.", () => {
  const { cluster, groups } = leadGroups({ limits: { checkpointEntries: 100 } });
  const [group] = groups;
  const { openBallot } = group!.replica.state();
  for (let write = 0; write < 500; write++) group!.timeWrite();
  assert.equal(group!.replica.state().openBallot, openBallot);
  for (const { disk } of cluster.nodes.values()) assert.ok(disk.paths().some((path) => path.startsWith("snapshot/2-")));
});
