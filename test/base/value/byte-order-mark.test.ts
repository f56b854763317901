import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { doubleLostMarks } from "../../../packages/base/src/value/byte-order-mark.ts";
import { scanValue } from "../../../packages/base/src/value/scan.ts";

const MARK = "\uFEFF";

test("only texts of more than 64 bytes that begin with a mark get a second one", () => {
  const doubled = (value: unknown) => {
    const bytes = encodeCbor(value);
    return doubleLostMarks(bytes, scanValue(bytes, new DataView(bytes.buffer), bytes.length).markedTexts);
  };
  const [short, long] = [61, 62].map((length) => MARK + "x".repeat(length));
  assert.deepEqual(doubled([short, "é".repeat(40)]), encodeCbor([short, "é".repeat(40)]));
  assert.deepEqual(decodeCbor(doubled([long, 1, long])), [MARK + long, 1, MARK + long]);
});
