import assert from "node:assert/strict";
import { test } from "node:test";
import { RoundTrips } from "../../../packages/lock/src/client/round-trips.ts";

for (const { what, sentMs, repliedMs, estimateMs } of [
  { what: "commands that were in flight together count once", sentMs: [0, 500], repliedMs: [900, 900] },
  { what: "a quick reply corrects a slow first one", sentMs: [0, 900], repliedMs: [900, 902], estimateMs: 2 },
  { what: "a stall after a rest is ignored", sentMs: [0, 60e3, 64e3], repliedMs: [2, 69e3, 69e3], estimateMs: 2 },
  { what: "a lasting delay counts", sentMs: [0, 3_000, 6_000], repliedMs: [2, 3_080, 6_090], estimateMs: 80 },
])
  test(`in the estimate of a round trip, ${what}`, () => {
    const trips = new RoundTrips();
    for (const [index, ms] of sentMs.entries()) trips.add(ms, repliedMs[index]!);
    assert.equal(trips.isReliable ? trips.estimateMs : undefined, estimateMs);
  });

test("replies that the leader may have held back neither raise the estimate nor make it reliable", () => {
  const trips = new RoundTrips();
  trips.addUpperBound(0, 30);
  trips.addUpperBound(100, 130);
  assert.equal(trips.isReliable, false);
  trips.add(200, 202);
  for (const sentMs of [3_000, 6_000, 9_000]) trips.addUpperBound(sentMs, sentMs + 30);
  assert.deepEqual([trips.isReliable, trips.estimateMs], [true, 2]);
});
