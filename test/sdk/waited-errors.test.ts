import assert from "node:assert/strict";
import { test } from "node:test";
import { codes, isUnavailable, QuorateError } from "@quorate/base";
import { mayTryAgain } from "../../packages/actor/src/worker/ownership.ts";
import { logWaitsOut } from "../../packages/sdk/src/logs/failures.ts";
import { isTransient, recipeWaitsOut } from "../../packages/sdk/src/recipes/holding.ts";

const UNREACHABLE = "DEADLINE NO_LEADER NO_REPLICA NOT_FORMED OVERLOADED";
const HALTED = "DIVERGED LOG_CORRUPT LOG_FAILED OUT_OF_RESOURCES SUPERSEDED UPGRADE_FAILED WIPED";
const OUTAGE = `${UNREACHABLE} ${HALTED} TOO_STALE CLOSED-node`;
const FULL_OR_LOST = "DISK_FULL MEMORY_FULL SESSION_ENDED LOCK_LOST COMPACTED";

const ERRORS = new Map<string, unknown>([
  ...codes.map(({ code }) => [code, new QuorateError(code, "", { outcome: "not-applied" })] as const),
  ["CLOSED-node", new QuorateError("CLOSED", "", { outcome: "not-applied", detail: { endpoint: "ws://a" } })],
  ["foreign", Object.assign(new Error(), { code: "DEADLINE" })],
]);

for (const { who, accepts, expected } of [
  { who: "requests to nodes", accepts: isUnavailable, expected: `${UNREACHABLE} TOO_STALE CLOSED-node` },
  { who: "commands", accepts: isTransient, expected: `${UNREACHABLE} ${FULL_OR_LOST}` },
  { who: "recipes", accepts: recipeWaitsOut, expected: `${OUTAGE} ${FULL_OR_LOST}` },
  { who: "actors", accepts: mayTryAgain, expected: `${OUTAGE} CLOSED FENCED SESSION_ENDED` },
  {
    who: "logs",
    accepts: logWaitsOut,
    expected: `${OUTAGE} BURNT NOT_ACTIVE RELEASED SESSION_ENDED UNKNOWN_MACHINE WRONG_GROUP`,
  },
])
  test(`${who} retry after exactly the errors that they should`, () => {
    const accepted = [...ERRORS].filter(([, error]) => accepts(error)).map(([name]) => name);
    assert.deepEqual(accepted.sort(), expected.split(" ").sort());
  });
