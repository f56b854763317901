import assert from "node:assert/strict";
import { test } from "node:test";
import { DATE_MACHINE } from "@quorate/machine";
import { DATE_STEP_TOPIC, GroupDate } from "../../../packages/cluster/src/dates/group-date.ts";
import { MajorityClock } from "../../../packages/cluster/src/dates/majority-clock.ts";
import { callback, failure, fakeReplica, gate } from "../fakes.ts";
import type { TestClock } from "../../test-clock.ts";
import { startClocks } from "./clocks.ts";

/** The log takes each date that the clocks agree on, and its date is `log.aheadMs` above that. */
function start(state: object = {}, aheadMs?: Record<number, number>) {
  const run = startClocks(aheadMs);
  const replica = fakeReplica({ versions: new Map([[DATE_MACHINE, 1]]), ...state });
  const log = { aheadMs: 0 };
  replica.on.date = ({ date: [earliestMs, , isAgreed] }) => (isAgreed ? [earliestMs, earliestMs + log.aheadMs] : null);
  const context = { ...run.context, majority: new MajorityClock(run.context), awaitsResult: true, nextNonce: () => 1 };
  return { ...run, replica, log, date: new GroupDate(context, replica as never) };
}

async function confirmed(...setup: Parameters<typeof start>) {
  const run = start(...setup);
  run.date.confirm();
  await run.clock.pass();
  run.replica.take();
  return run;
}

async function outcomeOf(clock: TestClock, begin: (done: ReturnType<typeof callback>) => void): Promise<string> {
  const done = callback();
  begin(done);
  await clock.pass();
  return done.codes.join(" ");
}

test("commands wait only on a running leader whose log has a date, or may have one", () => {
  const other = new Map([["m", 1]]);
  for (const [state, expected] of [
    [{}, true],
    [{ leader: 2 }, false],
    [{ error: failure("CLOSED") }, false],
    [{ versions: other }, false],
    [{ versions: other, openBallot: 0 }, true],
    [{ versions: new Map() }, true],
  ] as const)
    assert.equal(start(state).date.holdsCommands, expected);
});

test("commands wait again after the wall clock has jumped, even if it jumps back", async () => {
  const { clock, date } = await confirmed();
  clock.wallAheadMs -= 100;
  assert.equal(date.holdsCommands, false);
  clock.wallAheadMs -= 900;
  assert.equal(date.holdsCommands, true);
  clock.wallAheadMs += 1_000;
  assert.equal(date.holdsCommands, true);
});

test("an attempt of an earlier term confirms nothing, and its callers go on at once", async () => {
  for (const late of [[5, 5], failure("NO_LEADER")]) {
    const { clock, replica, date } = start();
    const [old, command, query, next] = [(replica.on.date = gate()), callback(), callback(), callback()];
    date.beforeCommand(command);
    date.beforeQuery(query);
    await clock.pass();
    replica.on.date = gate();
    replica.set({ leader: 1 });
    date.beforeCommand(next);
    old.open(late);
    await clock.pass();
    assert.deepEqual([command.codes, query.codes, next.codes, date.leads], [["ok"], ["NO_LEADER"], [], false]);
    assert.match(query.value.message, /its leader has changed/);
  }
});

test("if the date cannot be set, commands get the error, and queries pass only a full disk", async () => {
  for (const [code, command, query] of [
    ["DISK_FULL", "DISK_FULL", "ok"],
    ["OVERLOADED", "OVERLOADED", "NO_LEADER"],
    ["BAD_COMMAND", "ok", "NO_LEADER"],
  ] as const) {
    const { clock, replica, date } = start();
    replica.on.date = failure(code);
    assert.equal(await outcomeOf(clock, (done) => date.beforeCommand(done)), command);
    assert.equal(await outcomeOf(clock, (done) => date.beforeQuery(done)), query);
  }
});

test("a query fails without a leader, unless the log has no date", async () => {
  for (const [state, expected] of [
    [{ leader: 0 }, "NO_LEADER"],
    [{ leader: 0, versions: new Map() }, "ok"],
  ] as const) {
    const { clock, cluster, date } = start(state);
    assert.deepEqual([await outcomeOf(clock, (done) => date.beforeQuery(done)), cluster.trace()], [expected, ""]);
  }
});

test("only the leader takes a step for a follower, and only if its last one is old", async () => {
  const { clock, replica, date } = start();
  await date.stepForFollower();
  await date.stepForFollower();
  assert.equal(replica.trace(), "date");
  await clock.pass(1_000);
  replica.on.date = failure("OVERLOADED");
  await assert.rejects(date.stepForFollower(), { code: "NO_LEADER" });
  await assert.rejects(start({ leader: 2 }).date.stepForFollower(), { code: "NO_LEADER" });
});

test("a check writes to the log only if the date is well behind the clocks, or ahead", async () => {
  for (const [driftMs, trace] of [
    [100, ""],
    [400, "date"],
    [-300, ""],
    [-900, "date"],
  ] as const) {
    const { clock, aheadMs, replica, date } = await confirmed();
    aheadMs[2] = aheadMs[3] = driftMs;
    await date.check();
    await clock.pass();
    assert.equal(replica.trace(), trace, `${driftMs} ms`);
  }
});

test("a check does nothing on a follower, without a majority, or after the leader has changed", async () => {
  const follower = start({ leader: 2 });
  await follower.date.check();
  assert.equal(follower.cluster.trace(), "");
  const alone = await confirmed({}, { 2: 0 });
  delete alone.aheadMs[2];
  await alone.date.check();
  const { clock, cluster, aheadMs, replica, date } = await confirmed();
  aheadMs[2] = aheadMs[3] = 1_000;
  const checked = date.check();
  replica.set({ leader: 2 });
  await checked;
  await clock.pass();
  assert.deepEqual([alone.replica.trace(), cluster.take(DATE_STEP_TOPIC)], ["", []]);
});

test("a log gets its first date once the clocks differ by at most 2 s", async () => {
  const { clock, aheadMs, replica, date } = await confirmed({}, { 2: 2_001 });
  assert.equal(date.holdsCommands, false);
  for (const [ms, agreed] of [
    [2_001, []],
    [2_000, [true]],
  ] as const) {
    aheadMs[2] = ms;
    await date.check();
    await clock.pass();
    assert.deepEqual(
      replica.take().map((command) => command.date[2]),
      agreed,
    );
  }
});

test("a date that is more than 2 s ahead is reported once, until the clocks reach it or the term ends", async () => {
  const { clock, replica, log, warnings, date } = start();
  log.aheadMs = 9_000;
  date.confirm();
  await clock.pass();
  assert.match(date.problem, /^the date of group 2 is 9 s ahead of the clocks/);
  for (const [aheadMs, stands] of [
    [2_001, true],
    [2_000, false],
  ] as const) {
    log.aheadMs = aheadMs;
    await date.check();
    await clock.pass();
    assert.equal(date.problem !== "", stands);
  }
  await date.stepForFollower();
  await clock.pass(501).then(() => date.stepForFollower());
  assert.equal(warnings.length, 1);
  log.aheadMs = 9_000;
  await clock.pass(501).then(() => date.stepForFollower());
  replica.set({ leader: 2 });
  assert.deepEqual([date.problem, warnings.length], ["", 2]);
});
