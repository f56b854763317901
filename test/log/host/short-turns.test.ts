import assert from "node:assert/strict";
import { it } from "node:test";
import { leadGroups } from "./many-groups.ts";

it("A slot costs its leader one turn for the command, one for the disk and one for the votes.", () => {
  const { cluster, groups } = leadGroups({ syncMs: 0.2, frameMs: 0.2 });
  const { host } = cluster.node(1);
  const before = host!.status();
  for (let write = 0; write < 200; write++) groups[0]!.timeWrite();
  const visits = host!.status().groupVisits - before.groupVisits;
  const turns = host!.status().turns - before.turns;
  assert.ok(visits <= 610 && turns <= 640, `${visits} visits in ${turns} turns`);
});

it("A group that only writes keeps its leader and takes its checkpoints.", () => {
  const { cluster, groups } = leadGroups({ limits: { checkpointEntries: 100 } });
  const [group] = groups;
  const { openBallot } = group!.replica.state();
  for (let write = 0; write < 500; write++) group!.timeWrite();
  assert.equal(group!.replica.state().openBallot, openBallot);
  for (const { disk } of cluster.nodes.values()) assert.ok(disk.paths().some((path) => path.startsWith("snapshot/2-")));
});
