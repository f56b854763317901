import assert from "node:assert/strict";
import { test } from "node:test";
import { whileLeader } from "quorate";

import { killLeader } from "../../quorate/kill-leader.ts";
import { ClientProcess } from "./client-process.ts";
import { cluster, quorate } from "./shared-cluster.ts";

/** A leader in another process. It writes under its token once its signal has aborted. */
const LEADER = `
  await quorate.whileLeader(q, "scheduler", async (signal, { token }) => {
    console.log(token);
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    const { succeeded } = await q.kv.transaction()
      .when(quorate.compare.lockHeld("scheduler", token))
      .do(quorate.operation.put("written", "by a former leader"))
      .commit();
    console.log(signal.reason.code, succeeded);
  });`;

/** Leads once, and returns the fencing token of that term. */
async function leadOnce(): Promise<number> {
  let token = 0;
  await whileLeader(quorate, "scheduler", (_, held) => {
    held.assertHeld();
    token = held.token;
  });
  return token;
}

test("another process leads, with a higher token, when the leader's process is killed", async () => {
  await using leader = new ClientProcess(cluster.endpoints, LEADER);
  const token = Number(await leader.line());
  const next = leadOnce();
  await leader.kill();
  assert.ok((await next) > token);
});

test("a leader that was frozen is told to stop, and can no longer write under its token", async () => {
  await using leader = new ClientProcess(cluster.endpoints, LEADER);
  const token = Number(await leader.line());
  leader.freeze();
  assert.ok((await leadOnce()) > token);
  leader.resume();
  assert.equal(await leader.line(), "LOCK_LOST false");
  assert.ok(Number(await leader.line()) > token, "it is elected again");
});

test("work continues while the cluster elects another leader, and ends when the caller aborts", async () => {
  const stop = new AbortController();
  await whileLeader(
    quorate,
    "steady",
    async (signal, held) => {
      const killed = await killLeader(cluster, quorate);
      await quorate.kv.put("steady", "1");
      held.assertHeld();
      assert.equal(signal.aborted, false);
      await cluster.start(killed);
      stop.abort();
      signal.throwIfAborted();
    },
    { signal: stop.signal },
  );
  assert.equal((await quorate.lock.describe("steady")).occupants.length, 0);
});

test("the signal aborts when the work has ended, so that what it started ends too", async () => {
  let signal: AbortSignal | null = null;
  await whileLeader(quorate, "returns", (given) => {
    signal = given;
  });
  assert.equal((signal as AbortSignal | null)?.aborted, true);
});

test("an error of the work reaches the caller, and the next candidate leads at once", async () => {
  const failing = whileLeader(quorate, "failing", () => Promise.reject(new RangeError("a fault in the work")));
  await assert.rejects(failing, RangeError);
  assert.notEqual(await quorate.lock.tryAcquire("failing"), null);
});

test("a leadership that is taken away by force stops the work, which then leads again", async () => {
  const tokens: number[] = [];
  await whileLeader(quorate, "forced", async (signal, { token }) => {
    tokens.push(token);
    if (tokens.length === 2) return;
    await quorate.lock.forceRelease("forced", { reason: "test" });
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    signal.throwIfAborted();
  });
  assert.equal(new Set(tokens).size, 2);
});
