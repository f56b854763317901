import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { QuorateError } from "@quorate/base";
import { compose, fromReducer } from "@quorate/machine";
import { MemoryCluster, words } from "../memory-cluster.ts";

const LOW = { limits: { batchBytesMax: 4096, commandBytesMax: 4096, batchCommandsMax: 16 } };

function differences(cluster: MemoryCluster, id: number): readonly string[] {
  return cluster.node(id).host!.status().differences;
}

/** Makes node 1 or node 2 the leader. */
function leadBySmallId(cluster: MemoryCluster): void {
  cluster.awaitLeader();
  if (cluster.leader() === 3) {
    cluster.node(3).replica!.transferTo(1, () => undefined);
    cluster.awaitLeader(3);
  }
}

describe("nodes that were started differently", () => {
  it("The lowest limit of all members binds the leader until the last node was restarted with a higher one.", () => {
    const cluster = new MemoryCluster();
    cluster.start(1);
    cluster.start(2);
    cluster.start(3, false, LOW);
    leadBySmallId(cluster);
    const client = cluster.client().open();
    const large = "x".repeat(10_000);
    assert.throws(
      () => client.appended(large),
      (error) => error instanceof QuorateError && error.code === "TOO_LARGE" && error.detail["node"] === 3,
    );
    assert.match(
      differences(cluster, cluster.leader())[0]!,
      /^node 3 has the limit commandBytesMax=4096, node [12] has/,
    );
    assert.match(differences(cluster, 3)[0]!, /^node 3 has the limit commandBytesMax=4096/);
    cluster.kill(3);
    assert.throws(() => client.appended(large), /node 3/);
    cluster.start(3);
    cluster.time.until("the limit rises", () => differences(cluster, cluster.leader()).length === 0);
    assert.equal(client.appended(large), 1);
    cluster.settle();
  });

  it("A node never stores what is above its limits, whatever was chosen without it: it gets a snapshot instead.", () => {
    const cluster = new MemoryCluster();
    cluster.startAll();
    cluster.awaitLeader();
    const client = cluster.client().open();
    client.appended("small");
    cluster.kill(3);
    cluster.awaitLeader(3);
    client.appended("x".repeat(40_000));
    const walLimits = { segmentBytes: 32 * 1024, unitBytesMax: 16 * 1024 };
    cluster.start(3, false, { ...LOW, walLimits });
    cluster.time.until("node 3 has everything", () => cluster.node(3).replica?.status().revision === 3);
    assert.ok(cluster.node(3).replica!.status().counters["entries-above-limit"]! > 0);
    // Many small commands at the same time: the batch that holds them must not exceed the limit of
    // node 3 either.
    leadBySmallId(cluster);
    const outcomes = Array.from({ length: 40 }, () => client.append("y".repeat(1_000)));
    cluster.time.until("all are appended", () => outcomes.every(({ reply }) => reply !== null));
    cluster.settle();
    assert.deepEqual(cluster.words(3), cluster.words(1));
    assert.deepEqual(cluster.node(3).failures, []);
  });

  it("Limits that are lower than an entry of the node's own log are refused at the start, in words.", () => {
    const cluster = new MemoryCluster();
    cluster.startAll();
    cluster.awaitLeader();
    cluster.client().open().appended("x".repeat(40_000));
    cluster.settle();
    cluster.kill(2);
    cluster.start(2, false, { ...LOW, walLimits: { segmentBytes: 32 * 1024, unitBytesMax: 16 * 1024 } });
    cluster.time.run(1_000);
    assert.match(cluster.node(2).failures[0]!.message, /its log holds an entry of 40\d+ bytes/);
    cluster.start(2);
    cluster.settle();
  });

  it("A node that lacks a machine says so, and so do its peers.", () => {
    const other = fromReducer({ name: "other", version: 1, initial: 0, apply: (state: number) => [state, null] });
    const cluster = new MemoryCluster();
    cluster.start(1, false, { machine: () => compose([words, other]) });
    cluster.start(2, false, { machine: () => compose([words, other]) });
    cluster.start(3);
    cluster.awaitLeader();
    cluster.time.run(1_000);
    assert.match(differences(cluster, 3)[0]!, /^node 3 lacks the state machine "other", which node [12] has/);
    assert.match(differences(cluster, cluster.leader()).join(), /node 3 lacks the state machine "other"/);
  });
});
