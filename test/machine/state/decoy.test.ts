import assert from "node:assert/strict";
import { test } from "node:test";
import { adopt } from "../../../packages/machine/src/state/adopt.ts";
import { Decoy } from "../../../packages/machine/src/state/decoy.ts";
import { SEALED_STATES } from "../../../packages/machine/src/state/state-rules.ts";

const STATE = {
  list: [1, undefined],
  fields: { a: 1 },
  map: new Map([[1, 2]]),
  set: new Set([1]),
  date: new Date(5),
  bytes: new Uint8Array(6),
  none: new Uint8Array(0),
};
const detach = (bytes: Uint8Array) => structuredClone(bytes.buffer, { transfer: [bytes.buffer] });

for (const [what, part, change] of [
  ["a new prototype", "fields", (fields) => Object.setPrototypeOf(fields, null)],
  ["a renamed field", "fields", (fields) => delete Object.assign(fields, { b: 1 }).a],
  ["a deleted field", "fields", (fields) => delete fields.a],
  ["a changed field", "fields", (fields) => (fields.a = 2)],
  ["a changed item", "list", (list) => (list[0] = 2)],
  ["a property of a list", "list", (list) => (list.name = 2)],
  ["a property of a map", "map", (map) => (map.name = 2)],
  ["a changed entry", "map", (map) => map.set(1, 3)],
  ["an emptied set", "set", (set) => set.clear()],
  ["a changed date", "date", (date) => date.setTime(6)],
  ["a changed first byte", "bytes", (bytes) => (bytes[0] = 1)],
  ["a changed last byte", "bytes", (bytes) => (bytes[5] = 1)],
  ["a transferred buffer", "bytes", detach],
] as const) {
  test(`${what} is noticed, and named by its place`, () => {
    const decoy = new Decoy(adopt({ other: [], inner: STATE }), "all");
    detach(decoy.state.inner.none);
    decoy.requireUnchanged("apply");
    change(decoy.state.inner[part]);
    assert.throws(
      () => decoy.requireUnchanged("apply"),
      ({ message }) => message.startsWith(`"apply" changed state["inner"]["${part}"] in place`),
    );
  });
}

test("a state up to the weight of 256 is copied for a call, and of a heavier one only the way to its bytes", () => {
  const isCopied = (state, guard = "small") => {
    const sealed = adopt(state);
    return SEALED_STATES.lend(sealed, guard).state !== sealed;
  };
  const [light, heavy] = [216, 217].map((length) => ["x".repeat(length)]);
  assert.deepEqual(
    [isCopied(light), isCopied(heavy), isCopied(heavy, "all"), isCopied(light, "bytes")],
    [true, false, true, false],
  );
  const sealed = adopt({ heavy, bytes: [new Uint8Array(1)] });
  const { state } = SEALED_STATES.lend(sealed, "small");
  assert.deepEqual([state.heavy === sealed.heavy, state.bytes[0] === sealed.bytes[0]], [true, false]);
});
