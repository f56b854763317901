import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { encodeCbor } from "@quorate/base";
import { compose, fromReducer } from "@quorate/machine";
import type { Replica } from "@quorate/log";
import { MemoryCluster, wordsDefinition } from "../memory-cluster.ts";

const SEGMENT_BYTES = 16 * 1024;
const LOST = ["lost 1", "lost 2", "lost 3", "lost 4"];
/** Enough data to make the other nodes trim their logs. */
const KEPT = Array.from({ length: 60 }, (_, index) => `kept ${index} ${"x".repeat(1_000)}`);

/** Runs three nodes whose machines also record every word that they apply. */
class Scene {
  /** The words that each node's machine has applied. */
  readonly given = new Map<number, string[]>();
  readonly cluster: MemoryCluster = new MemoryCluster({
    limits: { checkpointEntries: 10, batchBytesMax: 4096, commandBytesMax: 4096, batchCommandsMax: 2 },
    walLimits: { segmentBytes: SEGMENT_BYTES, unitBytesMax: SEGMENT_BYTES },
    machine: (node) => {
      const given: string[] = [];
      this.given.set(node, given);
      const machine = fromReducer({
        ...wordsDefinition,
        apply: (state, command, at) => {
          given.push(command[1]);
          return wordsDefinition.apply(state, command, at);
        },
      });
      return compose([machine]);
    },
  });

  replica(id: number): Replica {
    return this.cluster.node(id).replica!;
  }

  snapshotsInstalled(id: number): number {
    return this.replica(id).status().counters["snapshots-installed"] ?? 0;
  }

  /** Submits each word to this node only, in a batch of its own. */
  propose(id: number, session: number, words: readonly string[]): void {
    for (const [index, word] of words.entries()) {
      const command = encodeCbor(["append", word]);
      this.replica(id).submit({ session, number: index + 1 }, 0, "words", command, () => undefined);
      this.cluster.time.run(5);
    }
  }

  /** Adds a node with an empty disk, which needs the whole state. */
  join(id: number): void {
    const { cluster } = this;
    cluster.add(id);
    cluster.start(id, true);
    cluster.time.until("the joiner runs", () => cluster.node(id).replica !== null);
    const { incarnation } = cluster.node(id).host!.status();
    const leader = this.replica(cluster.leader());
    const { members } = leader.state().membership;
    leader.changeMembers({ ...members, nonVoters: [{ node: id, incarnation, zone: 0 }] }, (error) => {
      assert.equal(error, null);
    });
  }
}

describe("a node with votes that lost, below a snapshot that it installed", () => {
  it("It comes to lead, and teaches a new node none of them: what the snapshot covers is told by the snapshot.", () => {
    const scene = new Scene();
    const { cluster } = scene;
    cluster.startAll();
    const cutOff = cluster.awaitLeader();
    const client = cluster.client().open();
    const doomed = cluster.client().open();
    cluster.settle();

    // The node that is cut off votes for four entries that reach no other node.
    const slotTo = scene.replica(cutOff).state().appliedTo;
    cluster.isolate(cutOff);
    scene.propose(cutOff, doomed.session, LOST);

    // The others choose other entries in these slots, and trim their logs above them.
    const other = cluster.awaitLeader(cutOff);
    for (const word of KEPT) client.appended(word);
    cluster.time.until("the log is cut", () => scene.replica(other).state().slotFirst > slotTo + LOST.length + 1);

    // The node that was cut off installs their snapshot. Its old votes are still in its log.
    cluster.network.healAll();
    cluster.time.until("a snapshot is installed", () => scene.snapshotsInstalled(cutOff) === 1);
    cluster.settle();
    assert.ok(scene.replica(cutOff).state().slotFirst <= slotTo + 1);

    scene.replica(other).transferTo(cutOff, (error) => assert.equal(error, null));
    cluster.time.until("it leads", () => cluster.leader() === cutOff);
    scene.join(4);
    cluster.settle();
    assert.equal(scene.snapshotsInstalled(4), 1);
    assert.deepEqual(
      scene.given.get(4)!.filter((word) => LOST.includes(word)),
      [],
    );
    for (const id of cluster.nodes.keys()) assert.deepEqual(cluster.words(id), KEPT, `node ${id}`);
  });
});
