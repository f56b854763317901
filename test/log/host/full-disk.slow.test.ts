import assert from "node:assert/strict";
import { test } from "node:test";
import { compose } from "@quorate/machine";
import type { Sender } from "@quorate/paxos";
import { type ClusterOptions, MemoryCluster, type TestNode } from "../memory-cluster.ts";
import { count, GroupClient } from "./group-client.ts";

const KIB = 1024;

function smallLog(options: Partial<ClusterOptions> = {}): MemoryCluster {
  const cluster = new MemoryCluster({
    ...options,
    machine: () => compose([count]),
    limits: { checkpointEntries: 200, batchBytesMax: 4 * KIB, commandBytesMax: 4 * KIB, batchCommandsMax: 8 },
    walLimits: { segmentBytes: 64 * KIB, unitBytesMax: 16 * KIB, cacheBytesMax: 64 * KIB },
  });
  cluster.startAll();
  cluster.awaitLeader();
  return cluster;
}

test("on full disks writes go on while the state does not grow: a checkpoint frees the log and needs no space itself", () => {
  const cluster = smallLog();
  const client = new GroupClient(cluster, () => cluster.replicas);
  for (let n = 0; n < 450; n++) client.write(KIB);
  const disks = [...cluster.nodes.values()].map(({ disk }) => disk);
  for (const disk of disks) disk.bytesMax = disk.bytesUsed;
  for (let n = 0; n < 2_000; n++) client.write(KIB);
  for (const disk of disks) assert.ok(disk.bytesUsed <= disk.bytesMax);
  cluster.kill(1);
  cluster.start(1);
  cluster.time.until("node 1 starts on its full disk", () => cluster.node(1).replica !== null);
  cluster.settle();
  for (const { failures } of cluster.nodes.values()) assert.deepEqual(failures, []);
});

test("a power loss at any moment of a checkpoint leaves the snapshot and the space for the next one", () => {
  const cluster = smallLog();
  const client = new GroupClient(cluster, () => cluster.replicas);
  for (let n = 0; n < 450; n++) client.write(KIB);
  const follower = [1, 2, 3].find((id) => id !== cluster.leader())!;
  for (let round = 0; round < 12; round++) {
    const node = cluster.node(follower);
    let left = round;
    let isReached = false;
    node.disk.fault = ({ path }) => {
      isReached ||= path.startsWith("snapshot/") && left-- === 0;
      return null;
    };
    while (!isReached) client.write(KIB);
    cluster.powerLoss([follower], ({ sector }) => ((sector + round) % 2) * 512);
    node.disk.fault = () => null;
    cluster.start(follower);
    cluster.time.until("the node serves again", () => node.replica !== null);
    assert.deepEqual(node.host!.status().faults, [], `operation ${round}`);
    const names = node.disk.paths().filter((path) => path.startsWith("snapshot/"));
    assert.ok(names.length <= 2, names.join());
  }
  cluster.settle();
});

/** A cluster in which the leader has offered a snapshot to a follower, but will never send it. */
function withStoppedTransfer(): { cluster: MemoryCluster; client: GroupClient; follower: TestNode } {
  const senders = new Map<number, Sender>();
  const cluster = smallLog({
    transport: (network, node) => {
      const send = network.send.bind(network);
      return Object.assign(network, {
        send: (...[group, sender, to, message]: Parameters<typeof send>): void => {
          senders.set(node, sender);
          send(group, sender, to, message);
        },
      });
    },
  });
  const client = new GroupClient(cluster, () => cluster.replicas);
  for (let n = 0; n < 450; n++) client.write(KIB);
  const leader = cluster.leader();
  const follower = cluster.node([1, 2, 3].find((id) => id !== leader)!);
  // The leader offers a snapshot, but never sends any part of it.
  const message = {
    kind: "snapshot-chunk",
    slot: 1_000_000,
    position: 0,
    bytesTotal: 1_000,
    checksum: 0,
    bytes: new Uint8Array(0),
  } as const;
  cluster.network.inject(leader, follower.id, [{ group: 1, sender: senders.get(leader)!, message }]);
  cluster.time.run(100);
  assert.equal(follower.host!.status().arriving.length, 1);
  return { cluster, client, follower };
}

test("a snapshot transfer that has stopped does not keep the space of the next checkpoint on a full disk", () => {
  const { cluster, client, follower } = withStoppedTransfer();
  // The log takes all space that becomes free, so no snapshot file can grow.
  follower.disk.fault = ({ kind, path, position, bytes }) => {
    const isGrowing = kind === "write" && position + bytes > follower.disk.bytes(path).length;
    return isGrowing && path.startsWith("snapshot/") ? { kind: "full", position: 0 } : null;
  };
  const { checkpointTo } = follower.replica!.status();
  for (let n = 0; n < 600; n++) client.write(KIB);
  cluster.time.run(10_000);
  cluster.settle();
  assert.ok(follower.replica!.status().checkpointTo > checkpointTo, "the follower took no checkpoint");
});

test("after a checkpoint, a snapshot transfer that has stopped takes no disk space", () => {
  const { cluster, client, follower } = withStoppedTransfer();
  cluster.time.run(10_000);
  const { checkpointTo } = follower.replica!.status();
  for (let n = 0; n < 600; n++) client.write(KIB);
  cluster.settle();
  assert.ok(follower.replica!.status().checkpointTo > checkpointTo, "the follower took no checkpoint");
  assert.deepEqual(follower.host!.status().arriving, []);
  const files = follower.disk.paths().filter((path) => path.startsWith("snapshot/"));
  assert.deepEqual(
    files.map((path) => path.slice(path.lastIndexOf("."))),
    [".snap", ".space"],
  );
});
