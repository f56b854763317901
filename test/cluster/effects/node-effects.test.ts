import assert from "node:assert/strict";
import { test } from "node:test";
import { EFFECTS_MACHINE, effectsCommands } from "@quorate/machine";
import { NodeEffects } from "../../../packages/cluster/src/effects/node-effects.ts";
import { bugs, callback, failure, fakeCluster, fakeReplica, inTurn, NO_BYTES, TestClock } from "../fakes.ts";

function start(machines: object[] = [{ name: "plain" }, { name: "carts", reducer: { effects: true } }]) {
  const clock = new TestClock();
  const cluster = fakeCluster();
  const warnings: string[] = [];
  const warn = (_kind: string, what: string) => warnings.push(what);
  const effects = new NodeEffects({ bugs, node: 1, clock, machines, connect: cluster.connect, warn } as never);
  const open = (group: number, answer: object = {}) => {
    const replica = fakeReplica({ group });
    replica.on.next = answer;
    return Object.assign(replica, { served: effects.serve(replica as never, replica as never) });
  };
  return { clock, cluster, effects, warnings, open };
}

const CHANNEL = JSON.stringify(["carts", "a", "", "mails"]);
const EFFECT = { id: 7, channel: CHANNEL, bytes: NO_BYTES, awaits: null, failures: 0, reason: "", retryMs: 0 };

test("a node looks only into logs that have reported effects, and its status adds up their backlogs", async () => {
  const { clock, effects, open } = start();
  const replicas = [open(2, { pending: 3, failed: 1 }), open(3, { pending: 4, failed: 0 }), open(4)];
  await clock.pass();
  assert.deepEqual(effects.status(), {});
  for (const group of [2, 2, 3]) effects.wake(group);
  await clock.pass();
  assert.deepEqual(effects.status(), { effectsPending: 7, effectsFailed: 1 });
  effects.wake(2);
  assert.equal(effects.backlog.pending, 7);
  await clock.pass();
  assert.deepEqual(
    replicas.map((replica) => replica.trace()),
    ["next next", "next", ""],
  );
});

test("effects that are reported while a replica replays its log are delivered once it is open", async () => {
  const { clock, effects, open } = start();
  effects.wake(2);
  await clock.pass();
  const replica = open(2);
  await clock.pass();
  assert.equal(replica.trace(), "next");
});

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
  assert.deepEqual([effects.backlog.pending, clock.timers], [5, 1]);
  replica.set({ leader: 0, error: failure("CLOSED") });
  assert.deepEqual([effects.status(), clock.timers], [{}, 0]);
});

test("a closed node has no timer and no client, and starts no courier", async () => {
  const { clock, cluster, effects, open } = start();
  open(2, inTurn({ effects: [EFFECT], sources: [3] }, {}));
  const late = open(3);
  effects.wake(2);
  await clock.pass();
  assert.equal(cluster.open, 1);
  effects.wake(3);
  await effects.close();
  await clock.pass();
  assert.deepEqual([clock.timers, cluster.open, late.trace()], [0, 0, ""]);
});

test("failed effects cause at most one warning in 10 s", async () => {
  const { clock, cluster, effects, warnings, open } = start();
  const replica = open(2);
  cluster.on.deliver = failure("REFUSED");
  for (const [pauseMs, count] of [
    [0, 1],
    [9_999, 1],
    [1, 2],
  ]) {
    await clock.pass(pauseMs);
    replica.on.next = inTurn({ effects: [EFFECT] }, {});
    effects.wake(2);
    await clock.pass();
    assert.equal(warnings.length, count);
  }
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
    await clock.pass(499);
    assert.deepEqual(done.codes, codes);
    await clock.pass(1);
    assert.deepEqual(done.codes, ["ok"]);
  }
});
