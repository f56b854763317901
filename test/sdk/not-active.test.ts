/** With manual upgrades, nodes of this release run an old version of the log until an operator activates the new one. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { UntypedRooms } from "../../packages/sdk/src/untyped-rooms.ts";
import { startCluster } from "../cluster/virtual-cluster.ts";

const NOT_ACTIVE = { code: "NOT_ACTIVE", outcome: "not-applied", message: /quorate upgrade status/u };
const counters = keyed(
  fromReducer({ name: "counters", version: 1, initial: 0, apply: (sum, add: number) => [sum + add, sum + add] }),
);

async function connectToLogOf(t: TestContext, versionMax: number) {
  const beforeOpen = (options) => {
    options.machine.machines[0] = { name: "session", versionMin: 1, versionMax };
    return options;
  };
  const perNode = () => ({ hooks: { beforeOpen } });
  return (await startCluster(t, { nodes: 1, groups: 1, machines: [counters], perNode })).connect();
}

test("in an old log, rooms can be listed, but watchAll and edits wait for the upgrade", async (t) => {
  const q = await connectToLogOf(t, 2);
  const rooms = q.keyed(counters);
  await rooms.at("a").call(1);
  const untyped = new UntypedRooms(q.client, counters.name);
  assert.deepEqual(await untyped.get("a", {}), { state: 1 });
  await assert.rejects(rooms.watchAll()[Symbol.asyncIterator]().next(), NOT_ACTIVE);
  await assert.rejects(untyped.edit({ replaceRoom: "a", record: null, overwrites: true }, {}), NOT_ACTIVE);
});

test("in a log that lacks shared appends, a transaction still appends at its commit", async (t) => {
  const q = await connectToLogOf(t, 7);
  const log = q.log("events");
  await q.transact((tx) => tx.in(log).appendAtCommit("a"));
  assert.equal(await log.append("b"), 2);
});
