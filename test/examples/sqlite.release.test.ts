import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { check, HistoryRecorder, kv } from "@quorate/check";
import { connect, startTestCluster } from "quorate";
import { seededRandom } from "../seeded-random.ts";
import { startShell } from "./sqlite-shell.ts";

const KEYS = ["a", "b", "c", "d", "e"];
const REPLICAS = [0, 1, 2];

/** Appends to rows and reads them, so that a lost or repeated call shows in every later read. */
function recordCalls() {
  const recorder = new HistoryRecorder();
  let calls = 0;
  async function call(shell, replica: number, f: "append" | "get", key: string) {
    const text = `${calls++} `;
    recorder.invoke(replica, f, key, f === "get" ? null : text);
    const answer = await shell.ask(
      f === "get"
        ? `SELECT list FROM lists WHERE key = '${key}'`
        : // The comment lets the log outgrow the database, which makes snapshots due.
          `INSERT /* ${"x".repeat(1_000)} */ INTO lists VALUES ('${key}', '${text}') ON CONFLICT DO UPDATE SET list = list || '${text}'`,
    );
    if (answer?.error !== undefined)
      assert.ok(["HALTED", "RESULT_LOST", "DEADLINE"].includes(answer.code), answer.error);
    const isApplied = answer?.rows !== undefined || answer?.outcome === "applied";
    const outcome = isApplied ? "ok" : answer?.outcome === "not-applied" ? "fail" : "unknown";
    recorder.complete(replica, f, key, outcome, answer?.rows?.[0]?.list ?? null);
    return answer;
  }
  return { recorder, call };
}

test("three SQLite replicas stay linearizable through kills, a wiped file and a full disk", async (t) => {
  await using cluster = await startTestCluster({ nodes: 1, groups: 1 });
  await using q = connect(cluster.endpoints);
  const fileOf = (replica: number) => join(cluster.folder, `${replica}.db`);
  const shells = REPLICAS.map((replica) => startShell(fileOf(replica), cluster.endpoints));
  t.after(() => Promise.all(shells.map((shell) => shell.kill())));
  const { recorder, call } = recordCalls();
  const randoms = REPLICAS.map((replica) => seededRandom(10 + replica));
  const callAtRandom = (replica: number) => {
    const random = randoms[replica];
    return call(shells[replica], replica, random() < 0.6 ? "append" : "get", KEYS[Math.floor(random() * KEYS.length)]);
  };
  async function work(replica: number, calls: number) {
    for (let left = calls; left > 0; left--) assert.notEqual((await callAtRandom(replica))?.code, "HALTED");
  }
  async function restart(replica: number, blocksMax?: number) {
    await shells[replica].kill();
    shells[replica] = startShell(fileOf(replica), cluster.endpoints, blocksMax);
  }
  const workAll = (calls: number) => Promise.all(REPLICAS.map((replica) => work(replica, calls)));

  assert.deepEqual(await shells[0].ask("CREATE TABLE lists (key TEXT PRIMARY KEY, list TEXT)"), { rows: [] });
  while ((await q.log("shop").read({ limit: 1 }))[0].index === 1) await workAll(10);

  // Another replica's calls time each kill, so that it hits the victim at any point of its own.
  const moments = seededRandom(1);
  for (const [round, victim] of [...REPLICAS, ...REPLICAS].entries()) {
    const [timer, other] = REPLICAS.filter((replica) => replica !== victim);
    const callUntilKilled = async () => {
      for (let answer; (answer = await callAtRandom(victim)) !== null;) assert.notEqual(answer.code, "HALTED");
    };
    const killing = work(timer, 1 + Math.floor(moments() * 20)).then(() => shells[victim].kill());
    await Promise.all([killing, callUntilKilled(), work(other, 15)]);
    // The log is trimmed, so this replica needs a snapshot. Its stale WAL stays behind.
    if (round === 2) rmSync(fileOf(victim));
    await restart(victim);
    await workAll(5);
  }

  // Replicas keep up so well that only a frozen one would show a stale read.
  shells[0].freeze();
  for (let count = 0; count < 3; count++) await call(shells[1], 1, "append", "b");
  const read = call(shells[0], 0, "get", "b");
  shells[0].thaw();
  await read;

  // 128 KiB hold the database, but only a few batches in its WAL.
  await restart(0, 256);
  let halted;
  while (halted?.code !== "HALTED") [halted] = await Promise.all([call(shells[0], 0, "append", "a"), work(1, 1)]);
  assert.match(halted.error, /disk I\/O error|disk is full/u);
  assert.equal((await call(shells[0], 0, "get", "a")).code, "HALTED");
  await Promise.all([work(1, 20), work(2, 20)]);
  await restart(0);

  for (const replica of REPLICAS)
    for (const key of KEYS) assert.equal((await call(shells[replica], replica, "get", key)).rows.length, 1);
  const result = check(recorder.history(), kv());
  assert.equal(result.verdict, "linearizable", JSON.stringify(result));
});
