import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { compose, encodeBatch, fromReducer } from "@quorate/machine";
import { ReplicaComparison } from "../../../sim/src/world/state/replica-comparison.ts";
import { begun } from "../../machine/begun.ts";

type Output = (node: number) => readonly [state: number, result: number];

const alike: Output = () => [1, 1];
const otherState: Output = (node) => [node, 1];
const otherResult: Output = (node) => [1, node];

/** Lets two replicas run one command of each machine and begin a snapshot. Returns the first invariant that this violates. */
function compare(outputs: Readonly<Record<string, Output>>): string | undefined {
  const violated: string[] = [];
  const run = { machinesOf: () => [], impureMachine: "impure" };
  const comparison = new ReplicaComparison({ run, group: 1, report: (invariant) => violated.push(invariant) });
  for (const node of [1, 2]) {
    const machines = Object.entries(outputs).map(([name, output]) =>
      fromReducer({ name, version: 1, initial: 0, apply: () => output(node) }),
    );
    const state = begun(compose(machines, { onFault: assert.ifError }));
    let slot = 0;
    const apply = (session: number, machine: string, command: unknown): void => {
      const request = { session, number: ++slot };
      const bytes = encodeBatch(0, [{ request, releasedTo: 0, machine, command: encodeCbor(command) }]);
      state.step(bytes, (id, settlement) => comparison.settled(node, id, settlement));
      comparison.applied(node, { slot, kind: "batch", bytes } as never, true, state);
    };
    apply(0, "session", [1, 10_000]);
    const session = state.revision;
    for (const name of Object.keys(outputs)) apply(session, name, null);
    comparison.snapshotBegun(node, { slot } as never, state);
  }
  return violated[0];
}

for (const { what, outputs, violates } of [
  { what: "the state of the impure machine", outputs: { impure: otherState, other: alike }, violates: undefined },
  { what: "the result of the impure machine", outputs: { impure: otherResult, other: alike }, violates: undefined },
  { what: "also the result of another machine", outputs: { impure: otherResult, other: otherResult }, violates: "D5" },
  { what: "also the state of another machine", outputs: { impure: otherResult, other: otherState }, violates: "D3" },
  { what: "also the state of the locks", outputs: { impure: otherResult, lock: otherState }, violates: "D5" },
]) {
  test(`replicas that differ in ${what} violate ${violates ?? "nothing"}`, () => {
    assert.equal(compare(outputs), violates);
  });
}
