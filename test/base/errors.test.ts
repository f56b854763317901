import assert from "node:assert/strict";
import { test } from "node:test";
import { codeEntry, codes, QuorateError, SETTLE_HINT } from "@quorate/base";
import { settlementError } from "@quorate/machine";

test("every code has a meaning and says what to do", () => {
  assert.equal(new Set(codes.map(({ code }) => code)).size, codes.length);
  for (const { code, meaning, action } of codes) {
    assert.match(code, /^[A-Z]+(_[A-Z]+)*$/);
    for (const words of [meaning, action]) assert.ok(/^[A-Z].{10,}[.]$/.test(words), `${code}: ${words}`);
    assert.deepEqual(codeEntry(code), { code, meaning, action });
  }
});

test("an error carries code, outcome, request and detail", () => {
  const cause = new Error("below");
  const error = new QuorateError("BURNT", "words", {
    outcome: "not-applied",
    detail: { slot: 3 },
    request: { session: 1, number: 2 },
    cause,
  });
  assert.ok(error instanceof Error);
  assert.deepEqual(
    [error.name, error.code, error.outcome, error.message, error.detail, error.request, error.cause],
    ["QuorateError", "BURNT", "not-applied", "words", { slot: 3 }, { session: 1, number: 2 }, cause],
  );
});

test("the fields of an error can also be given by position", () => {
  const fields = { detail: { slot: 3 }, request: { session: 1, number: 2 }, cause: new Error("below") };
  assert.deepEqual(
    new QuorateError("REFUSED", "applied", "words", fields.detail, fields.request, fields.cause, "key-reused"),
    new QuorateError("REFUSED", "words", { outcome: "applied", ...fields, reason: "key-reused" }),
  );
  const shortest = new QuorateError("DEADLINE", "unknown", "words");
  assert.deepEqual(shortest, new QuorateError("DEADLINE", "words", { outcome: "unknown" }));
  assert.deepEqual([shortest.detail, shortest.request, shortest.reason], [{}, null, null]);
});

test("a caught error may stand in the position of the message", () => {
  const { message, outcome } = new QuorateError("REFUSED", "not-applied", new Error("boom"));
  assert.deepEqual({ message, outcome }, { message: "Error: boom", outcome: "not-applied" });
});

test("a message that reads like an outcome is still the message", () => {
  const { message, outcome } = new QuorateError("REFUSED", "unknown", { outcome: "not-applied" });
  assert.deepEqual({ message, outcome }, { message: "unknown", outcome: "not-applied" });
});

const settlement = { bytes: new Uint8Array(0), revision: 0, logTimeMs: 0 };
const request = { session: 4, number: 5 };

test("a result is no error", () => {
  assert.equal(settlementError(request, { ...settlement, error: "" }), null);
});

test("only what the log burnt is called not applied; what may have been applied before is unknown", () => {
  const outcomes = (
    ["MACHINE_FAULT", "SESSION_ENDED", "RELEASED", "BURNT", "OVERLOADED", "UNKNOWN_MACHINE"] as const
  ).map((error) => settlementError(request, { ...settlement, error })!.outcome);
  assert.deepEqual(outcomes, ["applied", "unknown", "unknown", "not-applied", "not-applied", "not-applied"]);
});

test("a refused opening is unknown: its number cannot be burnt, and a copy of it may still open", () => {
  const error = settlementError({ session: 0, number: 9 }, { ...settlement, error: "OVERLOADED" })!;
  assert.equal(error.outcome, "unknown");
});

test("the words of a settlement stand in its error", () => {
  const error = settlementError(request, {
    ...settlement,
    error: "OVERLOADED",
    bytes: new TextEncoder().encode("too many"),
  })!;
  assert.match(error.message, /Request 5 of session 4: too many\. To do: /);
});

test("only an error whose outcome is unknown says so, also if it quotes another error", () => {
  const quoted = `The claim had no answer. ${SETTLE_HINT}`;
  assert.equal(new QuorateError("DEADLINE", quoted, { outcome: "unknown" }).message, quoted);
  assert.equal(new QuorateError("DEADLINE", quoted, { outcome: "not-applied" }).message, "The claim had no answer.");
});
