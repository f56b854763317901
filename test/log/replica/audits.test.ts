import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBatch, encodeTuple, noteActivation } from "@quorate/machine";
import { Scope } from "../../../packages/log/src/replica/faults/audit-plan.ts";
import { Audits } from "../../../packages/log/src/replica/faults/audits.ts";

const CHUNK = new Uint8Array(64 << 10);
const ORDER = encodeBatch(0, [], [noteActivation(encodeTuple([Scope.all, 0, []]))]);
const SLOTS = Array.from({ length: 20 }, (_, index) => index + 1);

/** A replica whose state has this many chunks, and whose peers never answer. */
function start(chunks: number) {
  const frozen = new Set<object>();
  const read = { chunks: 0 };
  const freezeMachines = () => {
    let left = chunks;
    const image = {
      next: () => (left-- > 0 && ++read.chunks > 0 ? CHUNK : null),
      release: () => frozen.delete(image),
    };
    const keys = { next: () => ({ done: true }), return: () => frozen.delete(keys) };
    frozen.add(image).add(keys);
    return [{ name: "words", image, parts: { [Symbol.iterator]: () => keys } }];
  };
  const auditBudget = { set: () => undefined, periodMs: () => 1_000, burst: () => 1 };
  const audits = new Audits({
    context: { node: 1, group: 1, auditBudget, send: () => undefined, sender: () => null },
    view: { otherMembers: [2, 3], membership: { members: { voters: [1, 2, 3].map((node) => ({ node })) } } },
    applier: { appliedTo: 0, composite: { digest: 0, freezeMachines } },
    onDiverged: () => assert.fail("nothing differs"),
  } as never);
  let nowMs = 0;
  const turn = (...slots: number[]): void => {
    audits.beginTurn((nowMs += 100));
    for (const slot of slots) audits.batchApplied({ slot, bytes: ORDER } as never);
    audits.endTurn();
  };
  const assertComesToRest = (): void => {
    for (let turns = 0; turns < 200; turns++) turn();
    assert.deepEqual([audits.dueMs, frozen.size], [Infinity, 0]);
  };
  const listKept = (): number[] => SLOTS.filter((slot) => audits.find(slot) !== undefined);
  return { read, turn, listKept, assertComesToRest };
}

test("only the last eight audits are kept, and at rest none has a frozen state or a timer", () => {
  const { turn, listKept, assertComesToRest } = start(1);
  for (const slot of SLOTS) turn(slot);
  assert.deepEqual(listKept(), SLOTS.slice(-8));
  assertComesToRest();
});

test("a large state is read over many turns, and if audits pile up, the oldest and the two newest go on", () => {
  const { read, turn, listKept, assertComesToRest } = start(10);
  turn(...SLOTS);
  assert.deepEqual([read.chunks, listKept()], [4, [1, 19, 20]]);
  assertComesToRest();
  assert.equal(read.chunks, 30);
});
