import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type PowerLoss, LOSE_ALL } from "@quorate/log";
import { sampleRows } from "../../abridged.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import type { TestClient } from "../test-client.ts";

const NODES = [1, 2, 3];
const CLIENTS = 4;

/** The result of a power loss under load. */
interface Outcome {
  readonly acknowledged: number;
  /** Acknowledged words that are missing. */
  readonly missing: readonly string[];
  /** Words that are in the list twice. */
  readonly doubled: readonly string[];
}

/**
 * Returns a random outcome of a power loss: each unsynced sector is lost, kept, or torn somewhere
 * inside. The same seed gives the same outcome.
 */
function byChance(seed: number): PowerLoss {
  let drawn = seed;
  return () => {
    drawn = (Math.imul(drawn, 1_664_525) + 1_013_904_223) >>> 0;
    const choice = drawn / 2 ** 32;
    if (choice < 0.4) return 0;
    return choice < 0.7 ? 512 : Math.floor(((choice - 0.7) / 0.3) * 512);
  };
}

/** Keeps three requests of each client in flight, for `forMs`. */
function load(cluster: MemoryCluster, clients: readonly TestClient[], forMs: number): void {
  const endMs = cluster.time.nowMs + forMs;
  let word = 0;
  const feed = (): void => {
    if (cluster.time.nowMs >= endMs) return;
    for (const [index, client] of clients.entries()) {
      while (client.outcomes.filter((each) => each.reply === null).length < 3) client.append(`c${index}-${word++}`);
    }
    cluster.time.after(1, feed);
  };
  feed();
}

/**
 * Runs a cluster under load, cuts the power of all machines at the same time, restarts them, and
 * compares the words with the acknowledged ones.
 */
function loseThePower(seed: number, syncs: boolean, decide: PowerLoss, atMs: number): Outcome {
  const cluster = new MemoryCluster({ seed, syncs, limits: { checkpointEntries: 40 } });
  cluster.startAll();
  cluster.awaitLeader();
  const clients = Array.from({ length: CLIENTS }, () => cluster.client().open());
  load(cluster, clients, atMs + 100);
  cluster.time.run(atMs);
  const acknowledged = clients.flatMap((client) => client.outcomes.filter((each) => each.reply !== null));
  cluster.powerLoss(NODES, decide);
  cluster.time.run(50);
  for (const id of NODES) cluster.start(id);
  cluster.awaitLeader();
  const later = cluster.client().open();
  later.appended("the cluster serves again");
  cluster.settle();
  const found = cluster.words(cluster.leader());
  for (const id of NODES) assert.deepEqual(cluster.words(id), found, `node ${id} has what the others have`);
  const counts = new Map<string, number>();
  for (const word of found) counts.set(word, (counts.get(word) ?? 0) + 1);
  return {
    acknowledged: acknowledged.length,
    missing: acknowledged.map((each) => each.word).filter((word) => !counts.has(word)),
    doubled: [...counts].flatMap(([word, count]) => (count > 1 ? [word] : [])),
  };
}

const SEEDS = sampleRows(
  Array.from({ length: 12 }, (_, index) => index + 1),
  3,
);

describe("power loss of all machines at once, under load", () => {
  it("Nothing acknowledged is missing and nothing is there twice, when every unsynced byte is lost.", () => {
    for (const seed of SEEDS) {
      const outcome = loseThePower(seed, true, LOSE_ALL, 100 + seed * 7.3);
      assert.ok(outcome.acknowledged > 20, `seed ${seed}: ${outcome.acknowledged} writes were acknowledged`);
      assert.deepEqual(outcome.missing, [], `seed ${seed}`);
      assert.deepEqual(outcome.doubled, [], `seed ${seed}`);
    }
  });

  it("Nothing acknowledged is missing, when unsynced sectors are lost, kept and torn by chance.", () => {
    for (const seed of SEEDS) {
      const outcome = loseThePower(seed, true, byChance(seed), 100 + seed * 11.9);
      assert.ok(outcome.acknowledged > 20, `seed ${seed}: ${outcome.acknowledged} writes were acknowledged`);
      assert.deepEqual(outcome.missing, [], `seed ${seed}`);
      assert.deepEqual(outcome.doubled, [], `seed ${seed}`);
    }
  });

  it("On disks whose sync does nothing the same test finds acknowledged writes missing.", () => {
    const outcome = loseThePower(1, false, LOSE_ALL, 150);
    assert.ok(outcome.acknowledged > 20);
    assert.ok(outcome.missing.length > 0, "a test that cannot fail would show nothing");
  });
});
