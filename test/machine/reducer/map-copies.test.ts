import assert from "node:assert/strict";
import { test } from "node:test";
import * as own from "@quorate/machine";
import * as other from "quorate";
import { KINDS, OneReducer } from "../one-reducer.ts";

function defineLists({ fromReducer }, { PersistentMap }) {
  return fromReducer({
    name: "lists",
    version: 1,
    initial: { made: PersistentMap.empty(), sent: null },
    apply({ made }, sent) {
      const next = PersistentMap.from(made).with(made.size, [...sent]);
      return [{ made: next, sent }, [made instanceof PersistentMap, sent instanceof PersistentMap, next.size]];
    },
  });
}

for (const [kind, setup] of KINDS) {
  test(`${kind}: maps and machines from another copy of the package give the same results and bytes`, () => {
    assert.notEqual(own.PersistentMap, other.PersistentMap);
    const run = (reducer, restarts: boolean) => {
      const machine = new OneReducer(reducer, { ...setup, restarts });
      assert.deepEqual(machine.call(own.PersistentMap.from([["a", new Date(1)]])), [true, true, 1]);
      assert.deepEqual(machine.call(other.PersistentMap.from([[["b", 1], -0]])), [true, true, 2]);
      return machine.image();
    };
    const expected = run(defineLists(own, own), false);
    for (const reducer of [defineLists(own, other), defineLists(other, own), defineLists(other, other)])
      for (const restarts of [false, true]) assert.deepEqual(run(reducer, restarts), expected);
  });
}
