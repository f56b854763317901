import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import type { MemoryDisk } from "@quorate/log";
import { MemoryCluster } from "../memory-cluster.ts";

/** So many words fill several segments. */
const MANY = 40;
const LOST = encodeCbor(["append", "lost"]);

/** Flips a bit in the header of the last vote for a no-op, with which a new leader has filled the slot of `LOST`. */
function damageLastNoOp(disk: MemoryDisk): void {
  const path = "wal/0000000000000001.seg";
  const header = Buffer.of(0, 0, 0, 0, 2, 1, 1, 0, 1, 0, 0, 0);
  const [bytes, unanchored] = [Buffer.from(disk.bytes(path)), header.with(5, 0)];
  disk.flipBit(path, Math.max(bytes.lastIndexOf(header), bytes.lastIndexOf(unanchored)) + 16, 0);
}

class Cluster extends MemoryCluster {
  #count = 0;

  constructor(nodes: number) {
    super({
      nodes,
      limits: { batchBytesMax: 2_000, commandBytesMax: 2_000, batchCommandsMax: 8 },
      walLimits: { physicalSectorBytes: 512, segmentBytes: 32 << 10, unitBytesMax: 16 << 10 },
    });
    this.startAll();
    this.awaitLeader();
    this.write(1);
    this.settle();
    this.time.run(2_000);
  }

  write(count: number): void {
    const client = this.client(600_000).open();
    for (; count > 0; count--) client.appended(`word ${this.#count++};`.padEnd(1_000));
  }

  save(id: number): void {
    const replica = this.node(id).replica!;
    const { revision, appliedTo } = replica.state();
    replica.snapshot(0, 0, revision, assert.ifError);
    this.time.until("the checkpoint is durable", () => replica.state().checkpointTo >= appliedTo);
  }

  stop(id: number): void {
    let isClosed = false;
    this.node(id).host!.close((error) => (assert.ifError(error), (isClosed = true)));
    this.time.until("the node has stopped", () => isClosed);
    this.kill(id);
  }

  open(id: number): void {
    this.start(id);
    this.time.until("the group is open", () => this.node(id).replica !== null);
  }

  copiesOf(id: number): number {
    return this.node(id).replica!.status().counters["snapshots-installed"] ?? 0;
  }
}

for (const how of ["stop", "crash"]) {
  test(`rule 62: after a ${how} of all nodes, one that is behind their snapshots gets entries`, () => {
    const cluster = new Cluster(3);
    const behind = (cluster.leader() % 3) + 1;
    const others = [1, 2, 3].filter((id) => id !== behind);
    cluster.kill(behind);
    cluster.write(how === "stop" ? 2 * MANY : 2);
    cluster.settle();
    if (how === "crash") for (const id of others) cluster.save(id);
    for (const round of [1, 2]) {
      for (const id of others) cluster[how === "stop" ? "stop" : "kill"](id);
      for (const id of others) cluster.open(id);
      assert.ok(cluster.node(others[0]).replica!.state().checkpointTo > 0, `start ${round} is from a snapshot`);
    }
    cluster.time.run(3_000);
    cluster.open(behind);
    cluster.settle();
    assert.deepEqual([cluster.copiesOf(behind), cluster.words(behind)], [0, cluster.words(others[0])]);
  });
}

for (const hiddenBy of ["a peer's snapshot", "a peer's snapshot and a checkpoint", "an entry that is damaged"]) {
  test(`rule 62: a restarted node does not supply its unchosen vote, which was replaced by ${hiddenBy}`, () => {
    const cluster = new Cluster(5);
    const deposed = cluster.leader();
    const [behind, ...others] = [1, 2, 3, 4, 5].filter((id) => id !== deposed);
    const client = cluster.client(600_000).open();
    cluster.settle();
    cluster.save(deposed);
    cluster.kill(behind);
    for (const id of others) cluster.kill(id);
    cluster.node(deposed).replica!.submit({ session: client.session, number: 1 }, 0, "words", LOST, () => undefined);
    cluster.time.run(50);
    cluster.kill(deposed);
    for (const id of others) cluster.open(id);
    cluster.awaitLeader();
    const isCopied = hiddenBy.startsWith("a peer");
    cluster.write(isCopied ? MANY : 1);
    if (isCopied) for (const id of others) cluster.save(id);
    cluster.time.run(100);
    cluster.open(deposed);
    cluster.settle();
    assert.equal(cluster.copiesOf(deposed), isCopied ? 1 : 0);
    cluster.write(1);
    cluster.settle();
    if (hiddenBy !== "a peer's snapshot") cluster.save(deposed);
    cluster.time.run(500);
    cluster.kill(deposed);
    if (!isCopied) damageLastNoOp(cluster.node(deposed).disk);
    // The second start must distrust the vote too, whatever the first has recorded or repaired.
    cluster.open(deposed);
    cluster.time.run(500);
    cluster.kill(deposed);
    cluster.open(deposed);
    cluster.settle();
    if (cluster.leader() !== deposed) cluster.node(cluster.leader()).replica!.transferTo(deposed, assert.ifError);
    cluster.time.until("it leads again", () => cluster.leader() === deposed);
    cluster.open(behind);
    cluster.settle();
    assert.deepEqual(cluster.words(behind), cluster.words(others[0]));
    assert.deepEqual([cluster.copiesOf(behind), cluster.node(behind).problems], [1, []]);
  });
}
