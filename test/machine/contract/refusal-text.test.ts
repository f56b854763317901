import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, joinRefusal, refusalOf, splitRefusal } from "@quorate/base";
import { fromReducer, refusalTextOf, refuse, refusedError, settlementError } from "@quorate/machine";
import * as fc from "fast-check";
import { OneReducer } from "../one-reducer.ts";

function textOf(reason, refusal) {
  try {
    return refuse(reason, refusal);
  } catch (thrown) {
    return refusalTextOf(thrown);
  }
}

const errorOf = (text) => refusedError(splitRefusal(text), "The call", { outcome: "not-applied" });

test("any reason arrives as text, with exactly the code and data that were given", async () => {
  const forged = textOf("", { code: "PAID" });
  const reasons = fc
    .array(fc.constantFrom("a", "\uFFFE", "😀", forged, "x".repeat(490)))
    .map((parts) => parts.join(""));
  const refusals = fc.option(fc.record({ code: fc.constant("A.b-1"), data: fc.bigInt({ min: 1n << 64n }) }), {
    nil: undefined,
  });
  await fc.assert(
    fc.property(reasons, refusals, (reason, refusal) => {
      const text = textOf(reason, refusal && { ...refusal });
      const error = errorOf(text);
      assert.ok(text.length <= 1_000);
      assert.deepEqual(error.refused, refusal && { ...refusal });
      assert.equal(error.detail.reason.slice(0, 300), reason.slice(0, 300));
      assert.equal(joinRefusal(refusalOf(error)), text);
    }),
  );
});

test("the error of a stored refusal has its code and data as fields, and not in its message", () => {
  const refused = { code: "NO_FUNDS", data: 3 };
  const bytes = new TextEncoder().encode(textOf("too little", refused));
  const error = settlementError({ session: 2, number: 1 }, { error: "REFUSED", bytes, revision: 0, logTimeMs: 0 });
  assert.equal(error.message, "Request 1 of session 2: the machine refused it: too little");
  assert.deepEqual([error.detail.reason, error.refused], ["too little", refused]);
});

test("an invalid code or data fail the command, and an older log stores only the reason", () => {
  const refusals = [
    { code: "OK" },
    "OK",
    { code: "a b" },
    { code: "OK", cents: 1 },
    { code: "OK", data: "x".repeat(400) },
    { code: "OK", data: () => 1 },
  ];
  const reducer = fromReducer({
    name: "m",
    version: 1,
    initial: 0,
    apply: (_, index) => refuse("no", refusals[index]),
  });
  const settle = (logVersion) => {
    const { log } = new OneReducer(reducer, { logVersion });
    const session = log.open(10_000);
    return refusals.map((_, index) => log.call(session, index + 1, "m", encodeCbor(index)));
  };
  const [valid, ...invalid] = settle(11);
  assert.deepEqual(errorOf(new TextDecoder().decode(valid.bytes)).refused, { code: "OK" });
  assert.deepEqual(new Set(invalid.map(({ error }) => error)), new Set(["MACHINE_FAULT"]));
  assert.match(invalid[3].reason, /have 403 bytes, and 400 are allowed/u);
  for (const { error, bytes } of settle(10))
    assert.deepEqual([error, new TextDecoder().decode(bytes)], ["REFUSED", "no"]);
});
