import assert from "node:assert/strict";
import { test } from "node:test";
import { readLossReport, untilRepaired } from "@quorate/cluster";
import { spanOfKey } from "@quorate/ranges";
import { storeHalves } from "../../../packages/cluster/src/ranges/repair-report.ts";
import { catalogOf, failure, fakeCluster } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

const LIMIT = { timeoutMs: 1_000 };

function halfOf(id: string, ...keys: string[]) {
  return { id, applied: [], lost: [{ group: 3, spans: keys.map((key) => ({ machine: "m", span: spanOfKey(key) })) }] };
}

test("a loss report has all pages of half transactions, and is null if the catalog has none", async () => {
  const [cluster, halves] = [fakeCluster(), ["a", "b", "c"].map((id) => halfOf(id))];
  cluster.on = { catalog: catalogOf(1), halves: ({ offset }) => ({ page: halves.slice(offset, offset + 2) }) };
  assert.equal(await readLossReport(cluster.quorate, LIMIT), null);
  cluster.on.catalog = catalogOf(1, { report: { uncertain: [2] } });
  assert.deepEqual(await readLossReport(cluster.quorate, LIMIT), { uncertain: [2], halves });
});

test("the wait for a repair ends when the last group is open, or at its time limit if it has one", async () => {
  for (const [timeoutMs, expected] of [
    [1_000, ["DEADLINE", 1_000]],
    [0, [undefined, 1_500]],
  ] as const) {
    const [clock, cluster] = [new TestClock(), fakeCluster()];
    cluster.on = { catalog: catalogOf(2), status: ({ at }) => ({ isClosed: at === 3 && clock.nowMs() < 1_500 }) };
    const code = await clock.finish(untilRepaired(cluster.quorate, clock, { timeoutMs })).catch((error) => error.code);
    assert.equal(code, expected[0]);
    clock.assertSoonAfter(expected[1]);
  }
});

test("half transactions that are too large are sent in halves, and a single one with spans that cover its keys", async () => {
  const [cluster, stored] = [fakeCluster(), [] as unknown[]];
  cluster.on["add-halves"] = ({ halves }) =>
    halves.flatMap(({ lost }) => lost[0].spans).length > 1 ? failure("TOO_LARGE") : void stored.push(halves);
  await storeHalves(cluster.quorate, [halfOf("a", "x"), halfOf("b", "x", "y")], LIMIT);
  const covering = [{ group: 3, spans: [{ machine: "m", span: { from: "x", end: "y\0" } }] }];
  assert.deepEqual(stored, [[halfOf("a", "x")], [{ ...halfOf("b"), lost: covering }]]);
  cluster.on["add-halves"] = failure("DISK_FULL");
  cluster.take();
  await assert.rejects(storeHalves(cluster.quorate, [halfOf("a")], LIMIT), { code: "DISK_FULL" });
  assert.equal(cluster.trace(), "add-halves@2");
});
