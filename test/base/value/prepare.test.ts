import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, SizeExceeded } from "@quorate/base";
import { encodeSealed } from "../../../packages/machine/src/state/state-codec.ts";
import { weighState } from "../../../packages/machine/src/state/state-rules.ts";
import { checkState } from "../../../packages/base/src/value/prepare.ts";

const nested = (levels: number, inner: unknown = 0): unknown => (levels === 0 ? inner : [nested(levels - 1, inner)]);

test("a value may have 64 levels, also if some of them were checked before", () => {
  assert.deepEqual(decodeCbor(encodeCbor(nested(64))), nested(64));
  assert.throws(() => encodeCbor(nested(65)), /more than 64 levels/);
  const known = new WeakMap();
  const [checked] = checkState([[nested(59), []], nested(63)], known);
  checkState(nested(4, checked), known);
  assert.throws(() => checkState(nested(5, checked), known), /more than 64 levels/);
});

test("a value fits into exactly its length", () => {
  for (const value of [null, 1, "é", "text", { key: [1n, new Uint8Array(3)] }, new Date(1e12)]) {
    const { length } = encodeCbor(value);
    assert.equal(encodeCbor(value, length).length, length);
    assert.throws(() => encodeCbor(value, length - 1), SizeExceeded);
  }
});

test("symbols on arrays, maps and dates are refused", () => {
  for (const value of [[], new Map(), new Date(0)])
    assert.throws(() => encodeCbor(Object.assign(value, { [Symbol("s")]: 1 })), /properties of its own/);
});

test("under the old rules, a state has a Uint8Array for each Buffer, and keeps its other parts", () => {
  const known = new WeakMap();
  const [kept, date, bytes] = [checkState({ a: 1 }, known), new Date(5), Uint8Array.of(2)];
  const stateWith = (part) => ({
    list: [part, null, undefined, "text"],
    set: new Set([part]),
    map: new Map([[part, part]]),
    kept,
    date,
    bytes,
  });
  const state = checkState(stateWith(Buffer.of(1)), known);
  assert.deepEqual(state, stateWith(Uint8Array.of(1)));
  assert.deepEqual([state.kept === kept, state.date === date, state.bytes === bytes], [true, true, true]);
  assert.throws(() => state.map.clear(), /read-only/);
});

test("every NaN has the same bytes, in values and in states", () => {
  const odd = new Float64Array(BigUint64Array.of(0xfff8_0000_0000_0001n).buffer)[0];
  for (const encode of [encodeCbor, encodeSealed]) assert.equal(Buffer.from(encode(odd)).toString("hex"), "d907d1f5");
});

test("a state of the old rules weighs as much as its encoding, and may be frozen twice", () => {
  const state = { date: new Date(5), text: "x".repeat(100) };
  for (let count = 0; count < 2; count++) checkState(state, new WeakMap());
  assert.equal(weighState(state), encodeCbor(state).length);
});
