import assert from "node:assert/strict";
import { test } from "node:test";
import { RealReplicas } from "./real-replicas.ts";

function votersOn(real: RealReplicas, node: number): number {
  const replicas = [...real.nodes.values()].flatMap((running) => [...running.replicas.values()]);
  return replicas.filter((replica) => {
    const { openBallot, membership } = replica.state();
    return openBallot !== 0 && membership.members.voters.some((voter) => voter.node === node);
  }).length;
}

test("real replicas of a dead node are made again, and those of a leaving node move, while groups take writes", async () => {
  const real = new RealReplicas(5, 4, 3_000);
  real.write();
  assert.ok(votersOn(real, 5) > 0);
  real.kill(5);
  real.write();
  await real.until("no group has a voter on node 5", () => votersOn(real, 5) === 0, 60_000);
  real.write();
  real.states.set(4, "leaving");
  await real.until("node 4 is removed", () => real.states.get(4) === "removed", 60_000);
  real.write();
  await real.until("its replicas have deleted themselves", () => real.nodes.get(4)!.replicas.size === 0, 10_000);
  const groups = (await real.readGroups()).filter(({ group }) => group > 1);
  assert.equal(groups.length, 4);
  for (const { voters, nonVoters } of groups) {
    assert.deepEqual([voters.map(({ member }) => member.node), nonVoters], [[1, 2, 3], []]);
    assert.ok(voters.every(({ hasCaughtUp }) => hasCaughtUp));
  }
  await real.controller.close();
});

test("a controller that works does not wake idle groups", async () => {
  const real = new RealReplicas(3, 6, 30_000);
  real.write();
  const visits = (): number =>
    [...real.cluster.nodes.values()].reduce((sum, { host }) => sum + host!.status().groupVisits, 0);
  const pass = (ms: number): Promise<void> => {
    const endMs = real.cluster.time.nowMs + ms;
    return real.until("time passes", () => real.cluster.time.nowMs >= endMs, 2 * ms);
  };
  await pass(10_000);
  const before = visits();
  await pass(5_000);
  assert.ok(real.controller.status(0).planAgeMs! < 1_000);
  assert.equal(visits() - before, 0);
  await real.controller.close();
});
