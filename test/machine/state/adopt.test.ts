import assert from "node:assert/strict";
import { test } from "node:test";
import { adopt } from "../../../packages/machine/src/state/adopt.ts";
import { weightOf } from "../../../packages/base/src/value/sealed.ts";

const nested = (levels: number, inner: unknown = 0): unknown => (levels === 0 ? inner : [nested(levels - 1, inner)]);

test("a state may have 64 levels, whether its parts are new, sealed or seen twice", () => {
  const shared = nested(60);
  for (const stateOf of [
    nested,
    (levels) => nested(levels - 60, adopt(shared)),
    (levels) => [shared, nested(levels - 61, shared)],
  ]) {
    adopt(stateOf(64));
    assert.throws(() => adopt(stateOf(65)), /more than 64 levels/);
  }
});

test("a refusal names the path to the part, also in maps and sets", () => {
  const getter = Object.defineProperty({ a: 1, b: 2 }, "b", { get: () => 2 });
  for (const [state, place] of [
    [() => 0, "the value:"],
    [{ a: 1, b: [0, () => 0] }, 'the value at ["b"]["1"]:'],
    [
      new Map([
        ["a", 1],
        [null, Symbol("s")],
      ]),
      'the value at ["null"]:',
    ],
    [new Map([[{}, () => 0]]), 'the value at ["an instance of Object"]:'],
    [new Set([1, "\uD83E"]), 'the value at ["1"]:'],
    [getter, 'the value at ["b"]:'],
  ] as const)
    assert.throws(
      () => adopt(state),
      ({ message }) => message.startsWith(`Cannot encode ${place}`),
      place,
    );
});

test("NaNs in typed arrays get the same bits as after a restart", () => {
  const floats = new Float32Array(Uint32Array.of(0xffc0_0001).buffer);
  const doubles = new Float64Array(BigUint64Array.of(0xfff8_0000_0000_0001n).buffer);
  assert.deepEqual(
    [new Uint32Array(adopt(floats).buffer)[0], new BigUint64Array(adopt(doubles).buffer)[0]],
    [0x7fc0_0000, 0x7ff8_0000_0000_0000n],
  );
});

test("the weight, on which results depend, counts 32 for an object, 8 for a value, and all characters and bytes", () => {
  assert.deepEqual(
    [7, "abc", {}, { a: "abc", b: 1 }, [new Uint8Array(5)]].map((state) => weightOf(adopt(state))),
    [8, 11, 32, 51, 77],
  );
});

test("a state that is adopted again stays the same object, also if it is empty", () => {
  for (const state of [{}, [{ a: 1 }]].map((each) => adopt(each))) assert.equal(adopt(state), state);
});
