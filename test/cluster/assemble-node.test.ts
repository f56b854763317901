import assert from "node:assert/strict";
import { test } from "node:test";
import { assembleNode } from "@quorate/cluster";
import { memoryNetwork } from "@quorate/log";
import { fromReducer } from "@quorate/machine";
import { hostLimitsOf } from "../../sim/src/world/node-options.ts";
import { servedOf } from "../../sim/src/world/node-replicas.ts";
import { failure, type Message } from "./fakes.ts";
import { TestClock } from "../test-clock.ts";
import { fakeDisk } from "./groups/fake-disk.ts";

/** The only node of its cluster. `heard` notes the calls of its hooks. */
function assemble(options: object = {}, { disk, faults } = fakeDisk()) {
  const [clock, network] = [new TestClock(), memoryNetwork(() => assert.fail("there is no peer"))];
  const [heard, opened] = [[] as string[], [] as Message[]];
  const note = (name: string) => (error) => void heard.push(`${name} ${error.code ?? error}`);
  const node = assembleNode({
    ...{
      disk,
      transport: network.transport(1),
      peers: { endpoints: new Map([[1, "node:1"]]), status: () => [] },
      clock,
    },
    ...{ seed: 1, cluster: "shop", id: 1, pid: 1, initialNodes: [1], join: false, zone: "", machines: [] },
    ...{ skippedRequests: [], upgradesAutomatically: true, hostLimits: hostLimitsOf({}), portLimits: {} },
    ...options,
    hooks: {
      beforeOpen: (replicaOptions) => (opened.push(replicaOptions), replicaOptions),
      serve: (replica) => servedOf(replica, false),
      onBug: note("bug"),
      ...{ onFailed: note("failed"), onGroupFailed: note("group"), onError: note("error"), onWaiting: note("waiting") },
    },
  } as never);
  const stop = () => clock.finish(node.handOver().then(() => node.close()));
  return { clock, storage: { disk, faults }, heard, opened, node, stop };
}

test("a node that has stopped leaves no timer, and calls no hook without a reason", async () => {
  const machines = [fromReducer({ name: "dated", version: 1, initial: 0, dates: true, apply: () => [0, 0] } as never)];
  const { clock, heard, node, stop } = assemble({ machines, leaseMs: 100, site: "east" });
  assert.equal(await clock.finish(node.start()), node.replica);
  await stop();
  await clock.pass(100);
  assert.deepEqual([node.replica, heard, clock.timers], [null, [], 0]);
});

test("a node that restarts with another lease changes that of its cluster", async () => {
  const first = assemble({ leaseMs: 100 });
  await first.clock.finish(first.node.start());
  await first.clock.pass(50);
  await first.stop();
  const { clock, node, stop } = assemble({ leaseMs: 50 }, first.storage);
  const replica = await clock.finish(node.start());
  assert.equal(replica.state().membership.members.leaseMs, 100);
  await clock.until(() => replica.state().membership.members.leaseMs === 50);
  await stop();
});

test("an error during the start rejects it, is not reported as a later failure, and leaves nothing running", async () => {
  const { clock, storage, heard, node } = assemble();
  storage.faults.error = failure("LOG_CORRUPT");
  await assert.rejects(clock.finish(node.start()), { code: "LOG_CORRUPT" });
  assert.deepEqual([node.replica, heard, clock.timers], [null, [], 0]);
});

test("a replica gets only the skipped steps and the trust of its own group", async () => {
  const skippedSteps = [1, 2].map((group) => ({ group, slot: 90 + group, index: 0 }));
  const { clock, opened, node, stop } = assemble({ skippedSteps, trustedGroups: [2] });
  await clock.finish(node.start());
  assert.deepEqual([opened[0].skippedSteps, opened[0].isTrusted], [[{ slot: 91, index: 0 }], false]);
  await stop();
});
