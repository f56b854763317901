import assert from "node:assert/strict";
import { test } from "node:test";
import { DATE_MACHINE } from "@quorate/machine";
import { DATE_TOPIC, dateCodec } from "@quorate/sdk";
import { DATE_STEP_TOPIC, groupCodec } from "../../../packages/cluster/src/dates/group-date.ts";
import { NodeDates } from "../../../packages/cluster/src/dates/node-dates.ts";
import { callback, failure, fakeReplica, NO_BYTES, nothing } from "../fakes.ts";
import { startClocks } from "./clocks.ts";

const MACHINES = [{ name: "plain" }, { name: "dated", reducer: { dates: true, query: nothing } }];

function start({ machines = MACHINES, aheadMs = { 2: 0, 3: 0 }, main = fakeReplica({ group: 1 }) } = {}) {
  const run = startClocks(aheadMs);
  const dates = new NodeDates({ ...run.context, seed: 1, machines, mainReplica: () => main } as never);
  const open = (group = 2, dateAheadMs = 0) => {
    const replica = fakeReplica({ group, versions: new Map([[DATE_MACHINE, 1]]) });
    replica.on.date = ({ date: [earliestMs] }) => [earliestMs, earliestMs + dateAheadMs];
    return Object.assign(replica, { served: dates.serve(replica as never, replica as never) });
  };
  return { ...run, dates, open };
}

test("a group that runs no code of the application pays nothing for dates", () => {
  const { clock, open } = start({ machines: MACHINES.slice(0, 1) });
  const replica = open();
  assert.deepEqual([replica.served === (replica as never), clock.timers], [true, 0]);
});

test("a command whose date cannot be set is not applied, whatever has become of the date", async () => {
  const { clock, open } = start();
  const [replica, done] = [open(), callback()];
  replica.on.date = failure("NO_LEADER", "unknown");
  replica.served.submit({ session: 1, number: 1 }, 0, "dated", NO_BYTES, done);
  await clock.pass();
  assert.deepEqual([replica.trace(), done.codes, done.value.outcome], ["date", ["NO_LEADER"], "not-applied"]);
});

test("a node notices a jump of its clock, and compares the clocks regularly", async () => {
  const { clock, cluster, open } = start();
  const replica = open();
  await clock.pass();
  replica.take();
  clock.wallAheadMs += 60_000;
  await clock.until(() => replica.take("date").length > 0);
  cluster.take();
  await clock.until(() => cluster.sent.length > 0);
  assert.equal(cluster.trace(), "wall-clock@2 wall-clock@3");
});

test("a step for a follower is refused for a group that this node lacks, or whose replica has stopped", async () => {
  const { clock, dates, open } = start();
  const step = async (group: number) => dates.topics[DATE_STEP_TOPIC]!(groupCodec.encode(group));
  const replica = open();
  await clock.pass(1_000);
  await step(2);
  await assert.rejects(step(3), { code: "NO_LEADER" });
  replica.set({ error: failure("CLOSED") });
  await clock.pass(1_000);
  await assert.rejects(step(2), { code: "NO_LEADER" });
});

test("a client gets the date of the main group's majority, but not from a node that starts", async () => {
  const ask = async (setup: object) => dateCodec.decode(await start(setup).dates.topics[DATE_TOPIC]!(NO_BYTES));
  assert.equal(await ask({ aheadMs: { 2: 700, 3: 900 } }), 1_000_700);
  await assert.rejects(ask({ main: null }), { code: "NO_LEADER" });
});

test("the status shows wrong clocks and the first date that stands still, as long as this node leads", async () => {
  const { clock, dates, open } = start({ aheadMs: { 2: 0, 3: 9_000 } });
  assert.deepEqual(dates.status(), {});
  const replicas = [open(2), open(3, 5_000), open(4, 5_000)];
  await clock.pass(1_000);
  assert.match(`${dates.status()["clockProblems"]}`, /^the clock of node 3 .*\nthe date of group 3 .*$/);
  for (const replica of replicas) replica.set({ leader: 2 });
  await clock.pass(1_000);
  assert.deepEqual(dates.status(), {});
});
