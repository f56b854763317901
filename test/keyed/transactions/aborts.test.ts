import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError, refusalFields } from "@quorate/base";
import { readAbort } from "@quorate/keyed";
import { refusedError, settlementError } from "@quorate/machine";
import { abortSettlement } from "../../../packages/keyed/src/transactions/aborts.ts";

const abortAt = (part: number, cause = "unmet") => ({ cause, part, reason: "two\nlines" });

test("a client reads an abort from its refusal, but not from any other error", () => {
  const errorOf = (abort) => settlementError({ session: 1, number: 1 }, abortSettlement(abort, 0));
  assert.deepEqual(readAbort(errorOf(abortAt(3))), abortAt(3));
  assert.equal(readAbort(errorOf({ ...abortAt(3), reason: "", thrown: "boom" })).reason, "boom");
  assert.equal("reason" in abortSettlement(abortAt(3), 0), false);
  assert.equal(
    readAbort(new QuorateError("OVERLOADED", errorOf(abortAt(3)).message, { outcome: "not-applied" })),
    null,
  );
  assert.equal(readAbort(refusedError(refusalFields("no abort"), "The call", { outcome: "not-applied" })), null);
});
