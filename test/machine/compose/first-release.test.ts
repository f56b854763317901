import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import {
  type Activation,
  type Composite,
  compose,
  encodeBatch,
  fromReducer,
  sessionCommands,
  type Settlement,
} from "@quorate/machine";

const sum = fromReducer({
  name: "sum",
  version: 1,
  initial: 0,
  apply: (total: number, add: number) => [total + add, 0],
});
const extra = fromReducer({ name: "extra", version: 1, initial: 0, apply: (state: number) => [state, 0] });

function call(composite: Composite, session: number, number: number, machine: string, command: Uint8Array): Settlement {
  const settlements: Settlement[] = [];
  const batch = encodeBatch(1, [{ request: { session, number }, releasedTo: 0, machine, command }]);
  composite.step(batch, (_request, settlement) => settlements.push(settlement));
  return settlements[0]!;
}

/** A log that activates nothing, in which session 1 has added 5. */
function oldLog(): Composite {
  const composite = compose([sum, extra] as never);
  call(composite, 0, 1, "session", sessionCommands.encodeOpen({ ttlMs: 1000 }));
  call(composite, 1, 1, "sum", encodeCbor(5));
  return composite;
}

function begin(composite: Composite, logVersion: number): unknown {
  const activations: Activation[] = [
    composite.activation("session", logVersion),
    composite.activation("sum", 1, logVersion),
  ];
  composite.step(encodeBatch(2, [], activations), () => undefined);
  return decodeCbor(composite.query("sum", encodeCbor(null)));
}

test("a log of the first release is handed over with the machines that its leader has, and its sessions only expire", () => {
  const composite = oldLog();
  assert.throws(() => composite.query("sum", encodeCbor(null)), { code: "NOT_FORMED" });
  assert.equal(begin(composite, 3), 5);
  assert.deepEqual([...composite.versions.keys()], ["session", "sum"]);
  assert.equal(call(composite, 1, 2, "sum", encodeCbor(1)).error, "RELEASED");
  assert.equal(composite.dueMs(), 1001);
});

test("a log of the first release that a later one has taken for empty replays to the results of that one", () => {
  const composite = oldLog();
  assert.equal(begin(composite, 2), 0);
  assert.equal(composite.revision, 0);
  // The digest that commit 6162fca6 has after the same batches.
  assert.equal(composite.digest, 3801012142);
});
