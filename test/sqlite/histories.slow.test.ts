import assert from "node:assert/strict";
import { test } from "node:test";
import { checkListAppend } from "quorate/check";
import { sampleRows } from "../abridged.ts";
import { assertCoverage, seededRandom } from "../seeded-random.ts";
import { firstValue, startReplicas } from "./virtual-replicas.ts";

const KEYS = ["a", "b", "c", "d"];
const SCHEMA = `CREATE TABLE lists (key PRIMARY KEY, list); INSERT INTO lists VALUES ${KEYS.map((key) => `('${key}', '[]')`).join()}`;
const APPEND = "UPDATE lists SET list = json_insert(list, '$[#]', ?) WHERE key = ?";
const EXPECTED_CODES = ["DEADLINE", "CLOSED", "RESULT_LOST", "NO_LEADER", "NO_REPLICA", "SESSION_ENDED"];

/** An append reads the list and writes it back, so a missed conflict loses an element. */
async function runSteps(tx, steps, pause) {
  const seen = [];
  for (const step of steps) {
    const list = JSON.parse(await firstValue(tx, "SELECT list FROM lists WHERE key = ?", [step.key]));
    await pause();
    if (step.f === "append")
      await tx.run("UPDATE lists SET list = ? WHERE key = ?", [JSON.stringify([...list, step.element]), step.key]);
    seen.push(step.f === "read" ? { ...step, list } : step);
  }
  return seen;
}

for (const seed of sampleRows([3, 4, 5, 6])) {
  test(`transactions on three replicas are strictly serializable under faults (seed ${seed})`, async (t) => {
    const { cluster, world, replicas, open } = await startReplicas(
      t,
      SCHEMA,
      { nodes: 3, seed },
      { snapshotBytes: 30_000 },
    );
    const random = seededRandom(seed);
    const pick = (list) => list[Math.floor(random() * list.length)];
    const history = [];
    let [isOver, elements, repeats] = [false, 0, 0];

    async function perform(steps) {
      const kind = pick(["ordinary", "ordinary", "once", "keyed", "throwing", "plain"]);
      const options = { timeoutMs: pick([100, 1500, 8000]) };
      if (kind === "plain" && steps.every(({ f }) => f === "append")) {
        await pick(replicas).transaction(
          steps.map(({ element, key }) => [APPEND, [element, key]]),
          options,
        );
        return steps;
      }
      let runs = 0;
      async function work(tx) {
        if (++runs > 1) repeats += 1;
        const seen = await runSteps(tx, steps, () => random() < 0.5 && world.sleep(30 * random()));
        if (kind === "throwing") throw Object.assign(new Error("mine"), { outcome: "not-applied" });
        return seen;
      }
      if (kind !== "keyed") return pick(replicas).transaction(work, { ...options, retry: kind !== "once" });
      for (const idempotencyKey = `${++elements}`; ; await world.sleep(50)) {
        const seen = await pick(replicas)
          .transaction(work, { timeoutMs: 1000, idempotencyKey, request: steps })
          .catch(requireExpected);
        if (seen !== undefined) return seen;
      }
    }

    const callers = Array.from({ length: 9 }, async (_, process) => {
      while (!isOver) {
        const steps = Array.from({ length: pick([1, 2, 3]) }, () =>
          random() < 0.5
            ? { f: "read", key: pick(KEYS), list: [] }
            : { f: "append", key: pick(KEYS), element: ++elements },
        );
        const invokedAt = world.nowMs;
        const ended = await perform(steps).then(
          (seen) => ({ steps: seen, outcome: "ok" }),
          (error) => {
            requireExpected(error);
            return { steps, outcome: error.outcome === "not-applied" ? "not-applied" : "unknown" };
          },
        );
        history.push({ process, invokedAt, returnedAt: world.nowMs, ...ended });
        await world.sleep(300 * random());
      }
    });

    for (const fault of ["power", "cut replica", "restart", "cut leader", "slow replica", "replace", "cut replica"]) {
      await world.sleep(1000);
      const [leader, at, ms] = [await cluster.leader(), pick([0, 1, 2]), 500 + 5000 * random()];
      if (fault === "power") {
        leader.losePower();
        await world.sleep(ms);
        await leader.start();
      } else if (fault === "restart" || fault === "replace") {
        // Unlike db.close(), this releases no claim.
        await replicas[at].replica.close();
        replicas[at] = await open(fault === "restart" ? replicas[at].name : "new");
      } else {
        const { client } = replicas[at];
        const heal =
          fault === "slow replica"
            ? world.delay(client, cluster.nodes, 200)
            : world.isolate(fault === "cut leader" ? leader : client);
        await world.sleep(ms).then(heal);
      }
    }
    isOver = true;
    await Promise.all(callers);
    for (const db of replicas) {
      const invokedAt = world.nowMs;
      const steps = await db.transaction((tx) =>
        runSteps(
          tx,
          KEYS.map((key) => ({ f: "read", key })),
          () => undefined,
        ),
      );
      history.push({ process: 9, invokedAt, returnedAt: world.nowMs, steps, outcome: "ok" });
    }
    assert.deepEqual(checkListAppend(history), { verdict: "strictly-serializable", anomalies: [] });
    assert.equal((await replicas[0].replica.compare()).agreeing.length, 2);
    const count = (wanted) => history.filter(({ outcome }) => outcome === wanted).length;
    t.diagnostic(`${count("ok")} ok, ${count("unknown")} unknown, ${repeats} repeats`);
    assertCoverage(count("ok") > 50 && repeats > 10, "too few transactions have committed or conflicted");
  });
}

function requireExpected(error): void {
  if (!EXPECTED_CODES.includes(error.code) && error.detail?.sqliteCode !== 517 && error.message !== "mine") throw error;
}
