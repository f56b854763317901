import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeReportCodec, stepCodec, TOPICS } from "@quorate/placement";
import { NodePlacement } from "../../packages/cluster/src/node-placement.ts";
import { bugs, failure, fakeCluster, fakeReplica, gate, inTurn, NO_BYTES, nodeReportOf, TestClock } from "./fakes.ts";

/** Node 3, which has a replica of group 2. Its controller gets no answer. */
function start() {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const relay = (answer: Promise<unknown>, done) => void answer.then((value) => done(null, value), done);
  const placement = new NodePlacement({
    bugs,
    ...{ node: 3, clock, machines: [], replicas: () => [fakeReplica()] },
    connect: () => ({
      machine: () => ({ read: gate }),
      lock: { tryAcquire: gate, acquire: gate },
      close: async () => undefined,
    }),
    port: () => ({ askNode: (node, topic, content, done) => relay(cluster.ask(node, topic, content), done) }),
    startStep: (step, _replica, done) => relay(cluster.answer(step), done),
  } as never);
  return { clock, cluster, placement };
}

test("a request to another node ends with its answer, its error, or after 3 s", async () => {
  const { clock, cluster, placement } = start();
  cluster.on.echo = inTurn(NO_BYTES, failure("NO_REPLICA"), gate());
  assert.deepEqual([await placement.ask(1, "echo", NO_BYTES), clock.timers], [NO_BYTES, 0]);
  await assert.rejects(placement.ask(1, "echo", NO_BYTES), { code: "NO_REPLICA" });
  await assert.rejects(clock.finish(placement.ask(1, "echo", NO_BYTES)), { code: "DEADLINE" });
  assert.equal(clock.nowMs(), 3_000);
});

test("a step needs a replica of its group, and the controller gets its refusal", async () => {
  const { cluster, placement } = start();
  const step = async (group: number) =>
    placement.topics[TOPICS.step]!(stepCodec.encode({ kind: "hand-over", group, leader: 3, slot: 1, to: 1, why: "" }));
  assert.deepEqual(await step(2), NO_BYTES);
  await assert.rejects(step(4), { code: "NO_LEADER" });
  cluster.on["hand-over"] = failure("TOO_STALE");
  await assert.rejects(step(2), { code: "TOO_STALE" });
});

test("a node has caught up once it serves and all leaders say so, and that stays true", async () => {
  const { cluster, placement } = start();
  const reporting = (chosenTo: number, isLeaderUp = true) => {
    cluster.on[TOPICS.report] = ({ at }) => {
      if (at === 1 && !isLeaderUp) return failure("DEADLINE");
      return nodeReportCodec.encode(
        nodeReportOf(at, at === 1 ? [{ role: "leader" }] : isLeaderUp ? [{ chosenTo }] : []),
      );
    };
    return placement.hasCaughtUp();
  };
  assert.deepEqual([await reporting(20), placement.liveReplicas()], [false, []]);
  placement.start({ leaders: () => new Map([[1, 1]]) } as never);
  assert.deepEqual(
    [await reporting(20, false), await reporting(19), await reporting(20), await reporting(0)],
    [false, false, true, true],
  );
});
