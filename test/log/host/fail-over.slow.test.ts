import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { IS_ABRIDGED } from "../../abridged.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import type { Outcome } from "../test-client.ts";
import { assertCoverage, seededRandom } from "../../seeded-random.ts";

const NODES = [1, 2, 3];

/**
 * Runs three clients while nodes are killed, lose power, restart and are cut off. Mostly a quorum
 * stays available.
 */
function trouble(seed: number): {
  readonly outcomes: readonly Outcome[];
  readonly leaders: number;
  readonly cluster: MemoryCluster;
} {
  const random = seededRandom(seed);
  const leaseMs = seed % 3 === 0 ? 150 : 0;
  const cluster = new MemoryCluster({ seed, leaseMs, limits: { checkpointEntries: 30 } });
  cluster.startAll();
  cluster.awaitLeader();
  const clients = [1, 2, 3].map(() => cluster.client().open());
  const leaders = new Set<number>();
  for (let step = 0; step < 40; step++) {
    for (const [index, client] of clients.entries()) {
      if (client.outcomes.filter((each) => each.reply === null).length < 4) client.append(`s${step}c${index}`);
    }
    const victim = NODES[Math.floor(random() * 3)]!;
    const choice = random();
    const running = NODES.filter((id) => cluster.node(id).host !== null);
    if (choice < 0.12 && running.length === 3) cluster.kill(victim);
    else if (choice < 0.24 && running.length === 3) cluster.powerLoss([victim], () => (random() < 0.5 ? 0 : 512));
    else if (choice < 0.36) cluster.isolate(victim);
    else if (choice < 0.6) cluster.network.healAll();
    if (choice > 0.5) for (const id of NODES) if (cluster.node(id).host === null) cluster.start(id);
    cluster.time.run(random() * 400);
    const openBallots = cluster.replicas.map((replica) => replica.status().openBallot);
    leaders.add(Math.max(0, ...openBallots));
  }
  cluster.network.healAll();
  for (const id of NODES) if (cluster.node(id).host === null) cluster.start(id);
  const outcomes = clients.flatMap((client) => client.outcomes);
  cluster.time.until("every request has its result", () => outcomes.every((each) => each.reply !== null), 20_000);
  cluster.time.run(500);
  cluster.settle();
  return { outcomes, leaders: leaders.size, cluster };
}

const SEEDS = IS_ABRIDGED ? 5 : 15;

describe("a cluster in trouble", () => {
  it("Every request gets one result and stands in the log once, at every node, through kills, power losses and cuts.", () => {
    let ballots = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { outcomes, leaders, cluster } = trouble(seed);
      ballots += leaders;
      const expected = outcomes.map((each) => each.word).sort();
      for (const id of NODES) {
        assert.deepEqual(cluster.node(id).failures, [], `seed ${seed}, node ${id}`);
        assert.deepEqual([...cluster.words(id)].sort(), expected, `seed ${seed}, node ${id}`);
      }
      const at = new Map(cluster.read(1, "stale").map((each) => [each.word, each.revision]));
      for (const each of outcomes) assert.equal(each.reply!.revision, at.get(each.word), `seed ${seed}: ${each.word}`);
      const digests = new Set(cluster.replicas.map((replica) => replica.status().digest));
      assert.equal(digests.size, 1, `seed ${seed}`);
    }
    assertCoverage(ballots > 2 * SEEDS, `${ballots} leaders in ${SEEDS} runs`);
  });
});
