import assert from "node:assert/strict";
import { test } from "node:test";
import { resetDates } from "@quorate/cluster";
import { catalogOf, failure, fakeCluster, inTurn } from "../fakes.ts";

test("a reset visits all groups until no date is more than 2 s ahead, and skips logs without a date", async () => {
  const cluster = fakeCluster();
  const readings = {
    1: inTurn(failure("UNKNOWN_MACHINE")),
    2: inTurn([1_000, 3_000], [1_000, 9_000], null),
    3: inTurn([1_000, 3_001], null),
  };
  cluster.on = { catalog: catalogOf(2), date: ({ at }) => readings[at]() };
  assert.deepEqual(await resetDates(cluster.quorate, {}), [
    { group: 3, fromMs: 3_001, toMs: 1_000 },
    { group: 2, fromMs: 9_000, toMs: 1_000 },
  ]);
  assert.equal(cluster.take("catalog").length, 3);
  cluster.on.date = failure("NO_LEADER");
  await assert.rejects(resetDates(cluster.quorate, {}), { code: "NO_LEADER" });
});
