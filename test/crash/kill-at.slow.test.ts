import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync, watch } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { checkByRevision } from "@quorate/check";
import { connect, startTestCluster, type TestCluster } from "quorate";

import { IS_ABRIDGED, releaseTest } from "../abridged.ts";
import { until } from "../../bench/sites/local-sites.ts";
import { BIN, quorate } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";
import { caughtUp } from "./kills.ts";
import { Load } from "./load.ts";
import { lostWrites } from "./lost-writes.ts";

/**
 * Limits so small that within a second the log starts new segments, takes checkpoints and is
 * trimmed.
 */
const SMALL = {
  segmentBytes: 256 * 1024,
  unitBytesMax: 128 * 1024,
  batchBytesMax: 32 * 1024,
  commandBytesMax: 32 * 1024,
  batchCommandsMax: 256,
  checkpointEntries: 300,
  checkpointBytes: 256 * 1024,
  // By default, the leader keeps its log for minutes while a member is away.
  heldEntriesMax: 1_000,
  chunkBytes: 16 * 1024,
  // Lower than the write rate of the load, so a node falls behind again while it receives a
  // snapshot.
  sendBytesPerSecond: 2 * 1024 * 1024,
};
const VALUE_BYTES = 600;
const SETTLE_MS = 60_000;

/**
 * Resolves once a file whose name matches `name` is created in the folder; older files do not
 * count. It watches the folder, because polling on a busy machine could miss a short-lived file.
 */
async function appears(folder: string, name: RegExp): Promise<string> {
  const before = new Set(existsSync(folder) ? readdirSync(folder) : []);
  while (!existsSync(folder)) await aMoment();
  const watcher = watch(folder, { signal: AbortSignal.timeout(limitMs(SETTLE_MS)) });
  try {
    return await new Promise((resolve, reject) => {
      const look = (file: string | Buffer | null): void => {
        if (typeof file === "string" && name.test(file) && !before.has(file)) resolve(file);
      };
      watcher.on("change", (_event, file) => look(file));
      watcher.on("error", reject);
      watcher.on("close", () => reject(new Error(`no file like ${name} has appeared in ${folder}`)));
      for (const file of readdirSync(folder)) look(file);
    });
  } finally {
    watcher.close();
  }
}

/** Waits until all replicas have caught up, and returns the id of the leader. */
async function settled(cluster: TestCluster): Promise<number> {
  const leader = await caughtUp(cluster, performance.now() + SETTLE_MS);
  assert.notEqual(leader, 0, `the replicas did not catch up within ${SETTLE_MS} ms of load`);
  return leader;
}

/**
 * Waits until no other node has the entries that the stopped node `away` needs next, so that it needs a snapshot.
 * Deleted segments would not prove that: a log may first copy their entries, and a follower can supply entries too.
 */
async function leaveBehind(cluster: TestCluster, away: number): Promise<void> {
  const others = cluster.endpoints.filter((_, index) => cluster.nodes[index] !== away);
  const { client, close } = connect(others);
  const read = (field: "chosen" | "checkpoint"): Promise<number[]> =>
    Promise.all(others.map(async (endpoint) => Number((await client.status(endpoint))[field])));
  try {
    // One more checkpoint allows for the entries in flight, and for the trim that follows a checkpoint.
    const goal = Math.max(...(await read("chosen"))) + SMALL.heldEntriesMax + SMALL.checkpointEntries;
    await until("checkpoints beyond the held entries", async () => Math.min(...(await read("checkpoint"))) > goal);
  } finally {
    await close();
  }
}

/**
 * Waits 1 ms, the shortest timer. Polling without a pause would take processor time from the
 * processes under test.
 */
function aMoment(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 1));
}

describe("a process that is killed at the worst moment, under load", () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-kill-"));
  let cluster: TestCluster;
  let load: Load;

  before(async () => {
    cluster = await startTestCluster({ folder, limits: SMALL });
    load = new Load(cluster.endpoints, 6, 2, VALUE_BYTES);
  });
  after(async () => {
    await load.stop();
    await cluster.stop();
    rmSync(folder, { recursive: true });
  });

  const wal = (node: number): string => join(cluster.folder, String(node), "wal");
  const snapshots = (node: number): string => join(cluster.folder, String(node), "snapshot");

  /** Kills a node as soon as a matching file appears in its folder, and restarts it. */
  async function killAt(node: number, folderOf: (node: number) => string, file: RegExp): Promise<void> {
    await appears(folderOf(node), file);
    await cluster.kill(node);
    await cluster.start(node);
  }

  test("while a segment is made, and when it is just made", async () => {
    const leader = await settled(cluster);
    await killAt(leader, wal, /\.seg\.new$/);
    await killAt((leader % 3) + 1, wal, /\.seg$/);
  });

  test("while a snapshot is written, and when it is just written", async () => {
    const leader = await settled(cluster);
    await killAt(leader, snapshots, /\.snap\.new$/);
    await killAt((leader % 3) + 1, snapshots, /\.snap$/);
  });

  releaseTest("while a snapshot comes from a peer, twice, and when it is just installed", async () => {
    const leader = await settled(cluster);
    const away = (leader % 3) + 1;
    await cluster.kill(away);
    for (const file of [/\.snap\.part$/, /\.snap\.part$/, /\.snap$/]) {
      // On a busy machine, the node may have been killed late, with a complete log.
      await leaveBehind(cluster, away);
      const seen = appears(snapshots(away), file);
      await cluster.start(away);
      await seen;
      await cluster.kill(away);
    }
    await cluster.start(away);
  });

  releaseTest(
    "a restore that is killed leaves nothing that starts by itself; restored anew, all of it is there",
    async () => {
      await load.stop();
      const file = join(folder, "saved");
      const data = join(folder, "restored");
      const saved = await quorate(["snapshot", "save", file, "--endpoints", cluster.endpoints.join(",")]);
      assert.equal(saved.code, 0, saved.stderr);
      const restore = ["snapshot", "restore", file, "--data", data, "--cluster", "other"];
      for (const [node, name] of [
        ["1", /^snapshot$/],
        ["2", /^identity/],
        ["3", /^identity/],
      ] as const) {
        const seen = appears(join(data, node), name);
        const child = spawn(process.execPath, [BIN, ...restore], { stdio: "ignore" });
        await seen;
        child.kill("SIGKILL");
        await once(child, "exit");
        const again = await quorate(restore);
        assert.match(again.stderr, /is not empty/);
        rmSync(data, { recursive: true });
      }
      assert.equal((await quorate(restore)).code, 0);
      const started = await startTestCluster({ data, cluster: "other" });
      const [before, next] = [connect(cluster.endpoints), connect(started.endpoints)];
      try {
        const all = async ({ kv }: typeof next): Promise<string[]> => {
          const rows: string[] = [];
          for await (const { key, text, modRevision } of kv.scan({ from: "" }))
            rows.push(`${key} ${text} ${modRevision}`);
          return rows;
        };
        assert.deepEqual(await all(next), await all(before));
      } finally {
        await Promise.all([before.close(), next.close()]);
        await started.stop();
      }
    },
  );

  test("after all of it every acknowledged write is in every replica, and the history is linearizable", async () => {
    const hasEnoughWrites = async (): Promise<boolean> => load.acknowledgedMs.length > 1_000;
    // With fewer kills, a slow disk may have taken few writes so far. The wait fails if they do not come.
    if (IS_ABRIDGED) await until("more than 1,000 acknowledged writes", hasEnoughWrites);
    else assert.ok(await hasEnoughWrites(), `${load.acknowledgedMs.length} writes`);
    await load.stop();
    assert.notEqual(await caughtUp(cluster, performance.now() + SETTLE_MS), 0, "the replicas did not catch up");
    const complaints: string[] = [];
    assert.equal(await lostWrites(cluster, load.operations, complaints), 0);
    assert.deepEqual(complaints, []);
    assert.equal(checkByRevision(load.operations).verdict, "linearizable");
    const verified = await Promise.all(
      cluster.nodes.map(async (node) => {
        await cluster.kill(node);
        return quorate(["log", "verify", join(cluster.folder, String(node))]);
      }),
    );
    for (const { code, stdout, stderr } of verified) assert.equal(code, 0, stdout + stderr);
  });
});
