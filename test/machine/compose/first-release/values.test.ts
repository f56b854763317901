import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeOldValue, withSortedKeys } from "../../../../packages/machine/src/compose/old-logs/values.ts";

const decode = (hex: string) => decodeOldValue(Buffer.from(hex, "hex"));

test("values of the first release decode as RFC 8949 says, and large integers stay numbers", () => {
  for (const [hex, value] of [
    ["17", 23],
    ["1818", 24],
    ["3903e7", -1_000],
    ["1b000000e8d4a51000", 1e12],
    ["fb3ff199999999999a", 1.1],
    ["84f4f5f6f7", [false, true, null, undefined]],
    ["420102", Uint8Array.of(1, 2)],
    ["a26161016162820203", { a: 1, b: [2, 3] }],
  ])
    assert.deepEqual(decode(hex), value);
});

test("what the first release cannot have written is refused", () => {
  decode(`${"81".repeat(64)}00`);
  assert.throws(() => decode(`${"81".repeat(65)}00`), /byte 0/);
  for (const hex of ["", "4201", "0000", "c000", `1c${"00".repeat(16)}`])
    assert.throws(() => decode(hex), TypeError, hex);
});

test("keys are sorted by the length of their UTF-8 and then by its bytes, at every depth", () => {
  const bare = Object.assign(Object.create(null), { b: null, a: "text" });
  const sorted = withSortedKeys({ é: 1, ba: 2, ab: 3, aa: 4, z: [bare] });
  assert.equal(JSON.stringify(sorted), '{"z":[{"a":"text","b":null}],"aa":4,"ab":3,"ba":2,"é":1}');
  for (const value of [Uint8Array.of(1), undefined]) assert.equal(withSortedKeys(value), value);
});
