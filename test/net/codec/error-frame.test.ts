import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, refusalFields } from "@quorate/base";
import { encodeFrame } from "../../../packages/net/src/codec/check.ts";
import { decodeServerFrames, encodeServerFrames } from "../../../packages/net/src/codec/client-frame.ts";
import { ServerTag } from "../../../packages/net/src/codec/tags.ts";
import { decodeErrorItems, encodeErrorItems } from "../../../packages/net/src/codec/error-frame.ts";

const ERROR = { kind: "error", id: 1, reason: null, outcome: "not-applied", settled: true, leader: 0 } as const;
const CODE_AND_DATA = new Uint8Array(encodeCbor(["NO_FUNDS", { missing: 3 }]));

function receive(message: string, causes: readonly unknown[], reason = "") {
  const error = [ServerTag.error, 1, "REFUSED", 1, true, message, 0];
  return decodeServerFrames(encodeFrame([[ServerTag.causes, 0, ...causes], [ServerTag.reason, 0, reason], error]))[0];
}

test("the fields of errors are the same after any number of nodes have forwarded them", () => {
  const refusals = [refusalFields("no", CODE_AND_DATA), refusalFields(""), refusalFields("a \uFFFE b")];
  const frames = [
    ...refusals.map((refusal) => ({ ...ERROR, code: "REFUSED", message: `refused: ${refusal.reason}`, refusal })),
    { ...ERROR, code: "OVERLOADED", message: "in other words", innerReason: "rows-missing" },
    { ...ERROR, code: "REFUSED", message: "no machine has refused", reason: "key-reused" },
  ];
  assert.deepEqual(decodeServerFrames(encodeServerFrames(frames)), frames);
});

test("the words of a message do not count if the fields precede it", () => {
  const { innerReason, refusal } = receive("the machine refused it: the tenant needs a transaction", ["", null]);
  assert.deepEqual({ innerReason, refusal }, { innerReason: undefined, refusal: undefined });
  assert.deepEqual(receive("anything", ["", ["no", CODE_AND_DATA]]).refusal.refused, {
    code: "NO_FUNDS",
    data: { missing: 3 },
  });
});

test("a reason of a later release counts as none", () => {
  assert.equal(receive("no", ["", null], "of-a-later-release").reason, null);
});

test("malformed causes make the frame invalid", () => {
  for (const causes of [[""], [7, null], ["", ["no"]], ["", ["no", "text"]], ["", ["no", encodeCbor(7)]]])
    assert.throws(() => receive("no", causes), { name: "BadFrame" }, JSON.stringify(causes));
});

test("MACHINE_STOPPED keeps its detail, and has a final code for a client that skips the item", () => {
  const stop = { machine: "audit", revisionFrom: 3, revisionTo: 5 };
  const fields = { id: 1, reason: null, outcome: "not-applied", settled: true, message: "no", leader: 0 } as const;
  const frame = { kind: "error", code: "MACHINE_STOPPED", ...fields, stop } as const;
  const items = encodeErrorItems(frame);
  assert.deepEqual(decodeErrorItems(items, 3), frame);
  assert.deepEqual(decodeErrorItems(items.slice(1), 2), { kind: "error", code: "MACHINE_FAULT", ...fields });
});
