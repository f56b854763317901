import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { replaceFile } from "../../../packages/log/src/disk/whole-file.ts";
import { decodeIdleTimes, encodeIdleTimes } from "../../../packages/log/src/host/idle-times-file.ts";
import type { IdleTime } from "../../../packages/log/src/replica/context/log-clock.ts";
import { MemoryCluster } from "../memory-cluster.ts";

/** Kills the leader, waits for the next one, and starts the killed node again. */
function replaceLeader(cluster: MemoryCluster): void {
  const leader = cluster.leader();
  cluster.kill(leader);
  cluster.awaitLeader(leader);
  cluster.start(leader);
}

/** Opens a session that is never renewed. It owns the word "here" while it lives. */
function openSession(cluster: MemoryCluster, ttlMs: number): void {
  cluster.client(ttlMs).open().appended("here", "own");
}

/** Returns how long the session lives from now on, in steps of 100 ms. */
function remainingMs(cluster: MemoryCluster): number {
  const fromMs = cluster.time.nowMs;
  while (cluster.words(cluster.leader()).length > 0) {
    cluster.time.run(100);
    assert.ok(cluster.time.nowMs < fromMs + 60_000, "the session does not end");
  }
  return cluster.time.nowMs - fromMs;
}

/** Returns a cluster with a session of 25 s that has been idle for `idleMs`. */
function idleCluster(nodes: number, idleMs: number): MemoryCluster {
  const cluster = new MemoryCluster({ nodes, limits: { tickMs: 25 } });
  cluster.startAll();
  cluster.awaitLeader();
  openSession(cluster, 25_000);
  cluster.time.run(idleMs);
  return cluster;
}

function close(cluster: MemoryCluster, id: number): void {
  let isClosed = false;
  cluster.node(id).host!.close(() => (isClosed = true));
  cluster.time.until("the node is closed", () => isClosed);
  cluster.kill(id);
}

/** Starts all nodes after a minute, and checks how long the session then lives. */
function assertRestLasts(cluster: MemoryCluster, fromMs: number, toMs: number): void {
  cluster.time.run(60_000);
  cluster.startAll();
  cluster.awaitLeader();
  const leftMs = remainingMs(cluster);
  assert.ok(leftMs >= fromMs && leftMs <= toMs, `it ends after ${leftMs} ms`);
}

describe("log time of an idle group", () => {
  for (const nodes of [1, 3]) {
    it(`Survives two clean restarts of ${nodes} nodes.`, () => {
      const cluster = idleCluster(nodes, 11_000);
      for (const id of cluster.nodes.keys()) close(cluster, id);
      cluster.startAll();
      cluster.awaitLeader();
      cluster.time.run(11_000);
      for (const id of cluster.nodes.keys()) close(cluster, id);
      assertRestLasts(cluster, 2_800, 3_200);
    });

    it(`Loses less than 5 s when ${nodes} nodes are killed.`, () => {
      const cluster = idleCluster(nodes, 20_500);
      for (const id of cluster.nodes.keys()) cluster.kill(id);
      assertRestLasts(cluster, 4_400, 9_500);
    });
  }

  it("Survives if the next leader has been down for long.", () => {
    const cluster = idleCluster(3, 1_000);
    const [early, late] = [1, 2, 3].filter((id) => id !== cluster.leader()) as [number, number];
    close(cluster, early);
    cluster.time.run(21_000);
    close(cluster, cluster.leader());
    close(cluster, late);
    cluster.start(early);
    cluster.start(late, false, { protocol: { electionTimeoutMs: 5_000 } });
    assert.equal(cluster.awaitLeader(), early);
    assert.ok(remainingMs(cluster) <= 3_200);
  });

  it("Is not used after a later batch, whose session would end too early.", () => {
    const cluster = idleCluster(1, 20_000);
    const { disk } = cluster.node(1);
    const saved = disk.bytes("idle-times");
    openSession(cluster, 25_000);
    cluster.kill(1);
    const [{ group, revision, batchMs }] = decodeIdleTimes(saved) as [IdleTime];
    const farAhead = encodeIdleTimes([{ group, revision, batchMs, reachedMs: 3_600_000 }]);
    replaceFile(disk, "idle-times", farAhead, (error) => assert.equal(error, null));
    assertRestLasts(cluster, 24_900, 25_200);
  });

  it("Begins at the last batch if its file is damaged.", () => {
    const cluster = idleCluster(1, 20_000);
    close(cluster, 1);
    const { disk } = cluster.node(1);
    const damaged = disk.bytes("idle-times").map((byte, at) => (at === 39 ? byte ^ 1 : byte));
    replaceFile(disk, "idle-times", damaged, (error) => assert.equal(error, null));
    assertRestLasts(cluster, 24_900, 25_200);
    assert.equal(cluster.node(1).host!.status().counters["idle-times-unreadable"], 1);
  });
});

describe("log time", () => {
  for (const everyMs of [18_000, 50_000]) {
    it(`A timer of 60 s ends in time although the leader is killed every ${everyMs / 1_000} s and nobody writes.`, () => {
      const cluster = new MemoryCluster({ limits: { tickMs: 25 } });
      cluster.startAll();
      cluster.awaitLeader();
      openSession(cluster, 60_000);
      const fromMs = cluster.time.nowMs;
      for (let leftMs = 60_000; leftMs > everyMs; leftMs -= everyMs) {
        cluster.time.run(everyMs);
        replaceLeader(cluster);
      }
      const tookMs = cluster.time.nowMs - fromMs + remainingMs(cluster);
      assert.ok(tookMs >= 60_000 && tookMs < 63_000, `it took ${tookMs} ms`);
    });
  }

  it("Stands still without a leader, so that sessions survive.", () => {
    const cluster = new MemoryCluster({ limits: { tickMs: 25 } });
    cluster.startAll();
    const leader = cluster.awaitLeader();
    openSession(cluster, 10_000);
    for (const id of [1, 2, 3]) if (id !== leader) cluster.isolate(id);
    cluster.time.run(20_000);
    cluster.network.healAll();
    cluster.awaitLeader();
    const leftMs = remainingMs(cluster);
    assert.ok(leftMs > 9_000 && leftMs < 10_500, `it ends after ${leftMs} ms`);
  });

  it("A deposed leader's clock does not make a session expire early.", () => {
    const cluster = new MemoryCluster();
    cluster.startAll();
    const leader = cluster.awaitLeader();
    openSession(cluster, 10_000);
    const { openBallot } = cluster.node(leader).replica!.state();
    const [deposed, other] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
    const { incarnation } = cluster.node(deposed).host!.status();
    // It opened before the session, in a higher ballot that chose nothing. Its clock is an hour ahead.
    const notice = { group: 1, ballot: openBallot + 1_024, openedTo: 1, logOffsetMs: 3_600_000, membersSlot: 0 };
    const sender = { node: deposed, incarnation, life: 1, unit: 0, unitAtStart: 0 };
    const heartbeat = {
      kind: "node-heartbeat",
      clockMs: 0,
      base: 0,
      version: 1,
      heardLife: 0,
      heardVersion: 0,
    } as const;
    for (const to of [deposed, other]) {
      cluster.network.inject(deposed, to, [{ group: 0, sender, message: { ...heartbeat, claims: [notice] } }]);
    }
    cluster.kill(leader);
    cluster.awaitLeader(leader);
    const leftMs = remainingMs(cluster);
    assert.ok(leftMs > 8_000, `it ends after ${leftMs} ms`);
  });
});
