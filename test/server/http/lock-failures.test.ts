import assert from "node:assert/strict";
import { test } from "node:test";
import { errorWithReason, QuorateError, SETTLE_HINT } from "@quorate/base";
import { toFailure } from "../../../packages/server/src/http/locks/failures.ts";

test("a lock that another HTTP caller holds in the node's session is merely busy", () => {
  const detail = { lock: "a, b", busyLock: "b", holder: "ann", holderState: "held", heldForMs: 1_500 };
  const { status, body } = toFailure(
    errorWithReason("lock-held-by-self", "this client holds the lock itself", { detail }),
    "",
  );
  assert.deepEqual([status, body.reason], [409, "lock-busy"]);
  assert.match(body.message, /^The lock b is busy: "ann" acquired it 1\.5 s ago\./u);
});

test("errors of the cluster keep their code and outcome, and never advise settle()", () => {
  const cases = [
    { code: "DEADLINE", outcome: "unknown", status: 503, message: /quorum.* Repeat it\.$/u },
    { code: "DISK_FULL", outcome: "not-applied", status: 503, message: /^The cause\.$/u },
    { code: "NOT_ACTIVE", outcome: "not-applied", status: 503, message: /quorate upgrade status$/u },
    { code: "OVERLOADED", outcome: "not-applied", status: 429, message: /^The cause\.$/u },
    { code: "RELEASED", outcome: "unknown", status: 503, message: /^The cause\.$/u },
  ] as const;
  for (const { code, outcome, status, message } of cases) {
    const failure = toFailure(new QuorateError(code, `The cause. ${SETTLE_HINT}`, { outcome }), "Repeat it.");
    assert.deepEqual([failure.status, failure.body.code, failure.body.outcome], [status, code, outcome]);
    assert.match(failure.body.message, message);
  }
});

test("a wait that may have ended with a lease is not reported as a busy lock", () => {
  const error = new QuorateError("DEADLINE", "the lease may exist", { outcome: "unknown", reason: "lock-busy" });
  assert.equal(toFailure(error, "Repeat it.").status, 503);
});
