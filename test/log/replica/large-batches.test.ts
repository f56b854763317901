import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryCluster } from "../memory-cluster.ts";

test("followers apply large batches without waiting for the next accept, and small ones cost no heartbeat", () => {
  const cluster = new MemoryCluster();
  cluster.startAll();
  cluster.awaitLeader();
  const client = cluster.client().open();
  /** Returns how many replicas have applied a batch soon after its reply, long before a periodic heartbeat. */
  const countAppliers = (commands: number): number => {
    const outcomes = Array.from({ length: commands }, () => client.append("word"));
    cluster.time.until("all are answered", () => outcomes.every(({ reply }) => reply !== null));
    cluster.time.run(5);
    const { revision } = outcomes.at(-1)!.reply!;
    return cluster.replicas.filter((replica) => replica.state().revision >= revision).length;
  };
  // A follower judges by the last batch that it has applied.
  const afterThree = (commands: number): number => [1, 2, 3].map(() => countAppliers(commands)).at(-1)!;
  assert.deepEqual([afterThree(60), afterThree(120), afterThree(60)], [1, 3, 1]);
});
