import assert from "node:assert/strict";
import { test } from "node:test";
import { KnownOutcomes } from "../../packages/client/src/requests/settlement.ts";

test("the client remembers only the newest outcomes", () => {
  const outcomes = new KnownOutcomes(2);
  const requests = [1, 2, 3].map((number) => ({ session: 4, number }));
  const known = () => requests.map((request) => outcomes.findOutcome(request) !== null);
  for (const request of requests) outcomes.add(request, { outcome: "not-applied" });
  assert.deepEqual(known(), [false, true, true]);
  outcomes.clear();
  assert.deepEqual(known(), [false, false, false]);
});
