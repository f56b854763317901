import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBatch } from "@quorate/machine";
import { tallyMachine } from "../../../../sim/src/campaign/clients/tally-machine.ts";
import { Coverage } from "../../../../sim/src/world/facts/coverage.ts";
import { withApplyHook } from "../../../../sim/src/campaign/model/apply-hook.ts";
import { ShortStacks } from "../../../../sim/src/campaign/model/short-stacks.ts";

test("D8 is found if one node skips a command that another one applies", () => {
  const found: string[] = [];
  const stacks = new ShortStacks((id, witness) => found.push(`${id}: ${witness}`), new Coverage());
  const context = { resultBytesMax: 1024, holdsLock: () => false, sessionLives: () => true };
  const definition = withApplyHook(tallyMachine(1) as never);
  const restore = definition.restore(context, 1);
  restore.push(
    definition
      .create(context)
      .image()
      .next(1 << 16)!,
  );
  const machine = restore.end();
  const batch = encodeBatch(0, [
    { request: { session: 1, number: 1 }, releasedTo: 0, machine: "tally", command: new Uint8Array() },
  ]);
  const applyOn = (node: number): void => {
    stacks.batchBegins(node, 2, 3, batch);
    machine.apply(["room", { kind: "add", amount: 1 }], { revision: 1, logTimeMs: 0, session: 1, version: 1 });
  };
  // Only the latest fault counts.
  stacks.strike([1, 2]);
  stacks.strike([1]);
  assert.throws(() => applyOn(1), RangeError);
  assert.ok(stacks.isSkip(1, 2, 3));
  assert.deepEqual(found, []);
  applyOn(2);
  assert.deepEqual(found, ["D8: node 1 skips the command in slot 3 of group 2, but node 2 has applied it"]);
});
