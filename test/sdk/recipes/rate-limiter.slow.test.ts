import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, type Quorate, QuorateError, type RateLimiter, rateLimiter, startTestCluster } from "quorate";

test("a limiter for each request, in many processes, counts exactly with about one write each", async (t) => {
  await using cluster = await startTestCluster({ nodes: 1, groups: 1 });
  await using quorate = connect(cluster.endpoints);
  const { kv } = quorate;
  let transactions = 0;
  /** Limiters on different objects `kv` share nothing, as in different processes. */
  const newProcess = () =>
    ({ kv: { transaction: () => (transactions++, kv.transaction()), watch: kv.watch.bind(kv) } }) as unknown as Quorate;
  const limit = { limit: 100, periodMs: 3_600_000 };
  const burst = async (name: string, count: number, processOf: () => Quorate): Promise<number> => {
    transactions = 0;
    const asking = Array.from({ length: count }, () => rateLimiter(processOf(), name, limit).tryAcquire());
    return (await Promise.all(asking)).filter(Boolean).length;
  };

  await t.test("one process", async () => {
    const one = newProcess();
    assert.equal(await burst("ann", 120, () => one), 100);
    assert.ok(transactions <= 4, `${transactions} reads and writes`);
  });

  await t.test("a process for each request", async () => {
    assert.equal(await burst("ben", 60, newProcess), 60);
    assert.equal(transactions, 2 * 60);
    assert.equal(await burst("ben", 60, newProcess), 40);
    assert.ok(transactions <= 2 * 60 + 20, `${transactions} reads and writes`);
  });

  await t.test("grants count that an earlier release has stored with an empty turn", async () => {
    await kv.put("quorate/rates/cat/turn", "");
    await kv.put("quorate/rates/cat/grants/7", "98");
    assert.equal(await burst("cat", 5, newProcess), 2);
  });

  await t.test("callers that gave up have used nothing", async () => {
    const stop = new AbortController();
    const waiting = rateLimiter(quorate, "dan", limit).acquire({ signal: stop.signal });
    stop.abort();
    await assert.rejects(waiting, { code: "ABORTED" });
    assert.equal(await burst("dan", 101, () => quorate), 100);
  });
});

/** Returns a rate limiter of one action, whose transactions get these answers. */
function limiterWithAnswers(answers: readonly unknown[]): RateLimiter {
  const rest = [...answers];
  const commit = (): Promise<unknown> => {
    const answer = rest.shift();
    return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer);
  };
  const transaction = { do: () => transaction, commit };
  const kv = { transaction: () => transaction };
  return rateLimiter({ kv } as unknown as Quorate, "calls", { limit: 1, periodMs: 1_000 });
}

const lastAnswer = new Error("the nodes serve again");

test("a caller keeps waiting while the restarted nodes do not serve yet", async () => {
  const starting = new QuorateError("NOT_FORMED", "this node does not serve yet", { outcome: "not-applied" });
  await assert.rejects(limiterWithAnswers([starting, lastAnswer]).acquire(), lastAnswer);
});

test("a caller keeps waiting while its token is missing, if the cluster has answered before", async () => {
  const denial = new QuorateError("DENIED", "no node knows this token", {
    outcome: "not-applied",
    detail: { refused: "client" },
  });
  await assert.rejects(limiterWithAnswers([denial, lastAnswer]).acquire(), denial);
  const grants = { kind: "range", entries: [{ text: "1" }], next: "" };
  const limitReached = { results: [{ kind: "range", entries: [] }, grants], revision: 1 };
  const later = new QuorateError("DENIED", denial.message, {
    outcome: "not-applied",
    detail: { ...denial.detail, served: "earlier" },
  });
  const limiter = limiterWithAnswers([limitReached, later, lastAnswer]);
  assert.equal(await limiter.tryAcquire(), false);
  await assert.rejects(limiter.acquire(), lastAnswer);
});
