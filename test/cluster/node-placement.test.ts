import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeReportCodec, TOPICS } from "@quorate/placement";
import { NodePlacement } from "../../packages/cluster/src/node-placement.ts";
import { failure, fakeCluster, fakeNode, fakeReplica, nodeReportOf } from "./fakes.ts";
import { TestClock } from "../test-clock.ts";

/** Node 3, which has a replica of group 2. */
function start() {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const relay = (answer: Promise<unknown>, done) => void answer.then((value) => done(null, value), done);
  const node = fakeNode(clock, cluster, { node: 3, replicas: () => [fakeReplica()] });
  const placement = new NodePlacement(node, {
    machines: [],
    catalog: () => null,
    startStep: (step, _replica, done) => relay(cluster.answer(step), done),
  } as never);
  return { clock, cluster, placement };
}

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
