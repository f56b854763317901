import assert from "node:assert/strict";
import { test } from "node:test";
import { EFFECTS_MACHINE, effectsCommands } from "@quorate/keyed";
import { NodeEffects } from "../../../packages/cluster/src/effects/node-effects.ts";
import { callback, failure, fakeCluster, fakeNode, fakeReplica, inTurn, NO_BYTES } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

function start(machines: object[] = [{ name: "plain" }, { name: "carts", reducer: { effects: true } }]) {
  const clock = new TestClock();
  const cluster = fakeCluster();
  const node = fakeNode(clock, cluster, { machines });
  const effects = new NodeEffects(node, {} as never);
  const open = (group: number, answer: object = {}) => {
    const replica = fakeReplica({ group });
    replica.on.next = answer;
    return Object.assign(replica, { served: effects.serve(replica as never, replica as never) });
  };
  return { clock, cluster, effects, warnings: node.warnings, open };
}

const CHANNEL = JSON.stringify(["carts", "a", "", "mails"]);
const EFFECT = { id: 7, channel: CHANNEL, bytes: NO_BYTES, awaits: null, failures: 0, reason: "", retryMs: 0 };

test("a courier ends with its replica, and a new replica of the group gets a new one", async () => {
  const { clock, effects, open } = start();
  const old = open(2, { sources: [3] });
  effects.wake(2);
  await clock.pass();
  const replica = open(2, { pending: 5, sources: [3] });
  await clock.pass();
  old.set({ leader: 0, error: failure("CLOSED") });
  replica.set({ leader: 1 });
  await clock.pass();
  assert.equal(effects.backlog.pending, 5);
  replica.set({ leader: 0, error: failure("CLOSED") });
  assert.deepEqual(effects.status(), {});
});

test("failed effects cause warnings at a limited rate", async () => {
  const { clock, cluster, effects, warnings, open } = start();
  const replica = open(2);
  cluster.on.deliver = failure("REFUSED");
  for (; warnings.length < 2; await clock.pass(1_000)) {
    replica.on.next = inTurn({ effects: [EFFECT] }, {});
    effects.wake(2);
  }
  assert.ok(cluster.take("deliver").length > 5);
  assert.match(warnings[0]!, /^effect 2:7 from carts "a" to queue "mails" was not delivered \(REFUSED/);
});

test("only commands to the effects wait for the standby, and only if the application has effects", async () => {
  for (const [machines, address, codes] of [
    [undefined, EFFECTS_MACHINE, []],
    [undefined, `${EFFECTS_MACHINE}@2`, []],
    [undefined, "carts", ["ok"]],
    [[{ name: "plain" }], EFFECTS_MACHINE, ["ok"]],
  ] as const) {
    const { clock, open } = start(machines as never);
    const [replica, done] = [open(2), callback()];
    replica.set({ standby: { lagSlots: 1, standbyTo: 9, lagMs: 0 } });
    replica.served.submit({ session: 1, number: 1 }, 0, address, effectsCommands.encode({ kind: "drop", id: 1 }), done);
    await clock.pass();
    assert.deepEqual(done.codes, codes);
    await clock.until(() => done.codes[0] === "ok");
  }
});
