import assert from "node:assert/strict";
import { test } from "node:test";
import type { DiskOperation } from "@quorate/log";
import { MemoryCluster } from "../memory-cluster.ts";

const SMALL = { segmentBytes: 64 * 1024, unitBytesMax: 32 * 1024, recycledMax: 0 };
const LIMITS = { batchBytesMax: 4_096, commandBytesMax: 4_096, batchCommandsMax: 8, checkpointEntries: 20 };

test("a node without file descriptors waits, reports it, and goes on by itself: at the start, in the log and in snapshots", () => {
  const cluster = new MemoryCluster({ limits: LIMITS, walLimits: SMALL });
  const refused = new Set<DiskOperation["kind"]>();
  let isShort = true;
  const shorten = (): void => {
    for (const { disk } of cluster.nodes.values()) {
      disk.fault = ({ kind }) => {
        if (!isShort) return null;
        refused.add(kind);
        return { kind: "shortage", position: 0 };
      };
    }
  };
  shorten();
  cluster.startAll();
  cluster.time.run(5_000);
  assert.match(cluster.node(1).host!.status().shortage, /too many open files/);
  assert.equal(cluster.leader(), 0);
  isShort = false;
  cluster.awaitLeader();
  const client = cluster.client().open();
  for (let round = 0; round < 8; round++) {
    isShort = true;
    const outcomes = Array.from({ length: 30 }, (_, n) => client.append(`${round}/${n} `.padEnd(1_500, "x")));
    cluster.time.run(3_000);
    isShort = false;
    cluster.time.until("all words are appended", () => outcomes.every(({ reply }) => reply !== null), 60_000);
  }
  cluster.settle();
  cluster.time.run(1_000);
  for (const { id, failures, host } of cluster.nodes.values()) {
    assert.deepEqual(failures, [], `node ${id}`);
    assert.equal(host!.status().shortage, "");
    assert.equal(cluster.words(id).length, 240);
    assert.ok(cluster.node(id).replica!.status().checkpointTo > 0);
  }
  for (const kind of ["claim", "create", "rename"] as const) assert.ok(refused.has(kind), `${kind} was never refused`);
});

test("a node that closes does not wait for descriptors that never come", () => {
  const cluster = new MemoryCluster();
  const node = cluster.node(1);
  node.disk.fault = () => ({ kind: "shortage", position: 0 });
  cluster.start(1);
  cluster.time.run(100);
  let isClosed = false;
  node.host!.close(() => {
    isClosed = true;
  });
  cluster.time.run(100);
  assert.equal(isClosed, true);
});

test("a node starts while its disk is full, also for the first time, as soon as there is space", () => {
  const cluster = new MemoryCluster({ limits: LIMITS, walLimits: SMALL });
  for (const { disk } of cluster.nodes.values()) disk.bytesMax = 0;
  cluster.startAll();
  cluster.time.run(5_000);
  assert.equal(cluster.leader(), 0);
  for (const { disk } of cluster.nodes.values()) disk.bytesMax = Number.POSITIVE_INFINITY;
  cluster.awaitLeader();
  cluster.client().open().appended("one");
  for (const { failures } of cluster.nodes.values()) assert.deepEqual(failures, []);
});

test("a node restarts on a full disk where even overwriting fails, as soon as there is space", () => {
  const cluster = new MemoryCluster({ limits: LIMITS, walLimits: SMALL });
  cluster.startAll();
  cluster.awaitLeader();
  cluster.client().open().appended("one");
  const { disk, failures } = cluster.node(1);
  cluster.kill(1);
  // A start writes only if it has something to repair.
  disk.flipBit(
    disk.paths().find((path) => path.endsWith(".seg"))!,
    0,
    0,
  );
  disk.bytesMax = disk.bytesUsed;
  disk.copiesOnWrite = true;
  cluster.start(1);
  cluster.time.run(5_000);
  assert.deepEqual(failures, []);
  assert.match(cluster.node(1).host!.status().shortage, /No space/);
  disk.bytesMax = Number.POSITIVE_INFINITY;
  cluster.time.run(1_000);
  cluster.settle();
  assert.deepEqual(cluster.words(1), ["one"]);
});
