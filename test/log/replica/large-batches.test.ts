import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryCluster } from "../memory-cluster.ts";

const LARGE = 120;
const SMALL = 60;

/** A cluster that has answered three batches of a size. Its followers judge by the last one that they have applied. */
function startBusy(commands: number) {
  /** The revision that the follower had applied when each of its votes left. */
  const revisionsAtVotes: number[] = [];
  let follower = 0;
  const cluster: MemoryCluster = new MemoryCluster({
    transport: (network, node) => {
      const send = network.send.bind(network);
      return Object.assign(network, {
        send: (...sent: Parameters<typeof send>): void => {
          if (node === follower && sent[3].kind === "accepted") revisionsAtVotes.push(revisionOf(node));
          send(...sent);
        },
      });
    },
  });
  const revisionOf = (node: number): number => cluster.node(node).replica!.state().revision;
  cluster.startAll();
  const leader = cluster.awaitLeader();
  follower = (leader % 3) + 1;
  const client = cluster.client().open();
  /** Returns the revision of the last command. */
  const write = (): number => {
    // Too rare to spare a follower (rule 67), and too frequent for a heartbeat.
    cluster.time.run(25);
    const outcomes = Array.from({ length: commands }, () => client.append("word"));
    cluster.time.until("all are answered", () => outcomes.every(({ reply }) => reply !== null));
    cluster.time.run(1);
    return outcomes.at(-1)!.reply!.revision;
  };
  const [, before, last] = [write(), write(), write()];
  return { cluster, leader, follower, write, before, last, revisionOf, revisionsAtVotes };
}

describe("a follower that learns from an accept that the batch before is chosen (rule 68)", () => {
  it("applies a large batch right after its vote has left", () => {
    const { follower, write, before, last, revisionOf, revisionsAtVotes } = startBusy(LARGE);
    write();
    assert.deepEqual([revisionsAtVotes.at(-1), revisionOf(follower)], [before, last]);
  });

  it("applies a small batch at once", () => {
    const { write, last, revisionsAtVotes } = startBusy(SMALL);
    write();
    assert.equal(revisionsAtVotes.at(-1), last);
  });

  it("applies a large batch after a tick if its disk stalls", () => {
    const { cluster, follower, write, before, last, revisionOf } = startBusy(LARGE);
    cluster.node(follower).slowSyncMs = 5_000;
    write();
    assert.equal(revisionOf(follower), before);
    cluster.time.run(15);
    assert.equal(revisionOf(follower), last);
  });

  it("applies a postponed batch as soon as a read needs it", () => {
    const { cluster, follower, write, last } = startBusy(LARGE);
    cluster.node(follower).slowSyncMs = 5_000;
    write();
    const answers = cluster.ask(follower, "session", last);
    cluster.time.run(1);
    assert.equal(answers.length, 1);
  });

  it("has all batches if the leader dies while one is postponed", () => {
    const { cluster, leader, follower, write, before, revisionOf } = startBusy(LARGE);
    cluster.node(follower).slowSyncMs = 20;
    write();
    assert.equal(revisionOf(follower), before);
    cluster.kill(leader);
    cluster.awaitLeader(leader);
    assert.equal(cluster.read(follower, "linearizable").length, 4 * LARGE);
  });
});
