import assert from "node:assert/strict";
import { test } from "node:test";
import { Checkpoints } from "../../../packages/log/src/replica/checkpoints.ts";

test("snapshots are read one at a time, and only if they are ahead of the state", () => {
  const reads: ((error: Error | null, head: { slot: number } | null) => void)[] = [];
  const applier = {
    appliedTo: 10,
    composite: { describeFormats: () => "", restore: () => null },
    replace: () => assert.fail("the state must not go back"),
  };
  const checkpoints = new Checkpoints(
    {
      context: { snapshots: { read: (_group: number, _push: unknown, done: never) => reads.push(done) } },
      inbox: { add: (run: () => void) => run() },
      counters: { add: () => undefined },
      applier,
      fail: assert.ifError,
    } as never,
    { base: 0, memberships: [{ slot: 0 }] } as never,
  );
  const install = (...slots: number[]): void => slots.forEach((slot) => checkpoints.install({ slot } as never));
  const assertReads = (count: number): void =>
    assert.deepEqual([reads.length, checkpoints.isInstalling], [count, count > 0]);

  install(9, 10);
  assertReads(0);
  install(11, 12);
  assertReads(1);
  reads.shift()!(new Error("damaged"), null);
  assertReads(1);
  // The log brings the same entries during the read.
  applier.appliedTo = 12;
  reads.shift()!(null, { slot: 12 });
  assertReads(0);
});
