import assert from "node:assert/strict";
import { test } from "node:test";
import { standbyReportCodec, TOPICS } from "@quorate/placement";
import { MarkKeeper } from "../../../packages/cluster/src/standby/mark-keeper.ts";
import { failure, fakeCluster, fakeNode, fakeReplica, gate } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { arbiterNamed, fakeArbiter, fakeForcedNote, fakeHost, membersOf } from "./fake-sites.ts";

/** The progress of a leader whose latest request has this number. */
function progressOf(state: string, number = 1) {
  return {
    state,
    lagSlots: 3,
    lagMs: 1.4,
    mark: { ballot: 5, membersSlot: 10, number, isInSync: state === "in-sync" },
  };
}

/** Node 1 leads the main group, and has just heard its standby replicas 4 and 5. */
function start(state: string, terms: object = {}, record: object = {}) {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const [host, arbiter] = [fakeHost(1), fakeArbiter({ marks: [], ...record })];
  const membership = { members: membersOf([1, 2, 3], [4, 5], terms) };
  const main = fakeReplica({ group: 1, membership, standby: progressOf(state) });
  const replicas = [main];
  const node = fakeNode(clock, cluster, { replicas: () => replicas });
  host.silences = [4, 5].map((node) => ({ node, silentMs: 0 }));
  cluster.on[TOPICS.standby] = failure("NO_REPLICA");
  const forcedNote = fakeForcedNote();
  const keeper = new MarkKeeper({
    ...node,
    host,
    main,
    arbiter: arbiterNamed(arbiter),
    forcedNote,
    pauseMs: () => 60_000,
  } as never);
  /** Returns the number of requests that a tick after `ms` has sent to the arbiter. */
  const tick = async (ms = 0): Promise<number> => {
    await clock.pass(ms);
    const before = arbiter.requests;
    keeper.duty.wake();
    await clock.pass();
    return arbiter.requests - before;
  };
  return { clock, cluster, host, arbiter, main, replicas, warnings: node.warnings, keeper, tick, forcedNote };
}

test("a forced permit counts only once the node has stored its note (standby rule 66)", async () => {
  const { clock, arbiter, main, keeper, tick, forcedNote } = start("waiting");
  const fallBacks: unknown[] = [];
  main.fallBack = (mark) => void fallBacks.push(mark);
  arbiter.answer = gate();
  keeper.permit = { isForced: true };
  let finishWrite!: (value: undefined) => void;
  const written = new Promise<undefined>((resolve) => (finishWrite = resolve));
  Object.assign(forcedNote, { isStored: false, store: () => written });
  await tick();
  assert.equal(fallBacks.length, 0);
  forcedNote.isStored = true;
  finishWrite(undefined);
  await clock.pass();
  assert.equal(fallBacks.length, 1);
});

test("a waiting leader falls back only when the arbiter has stored its request (standby rule 2)", async () => {
  const { clock, arbiter, main, tick } = start("waiting");
  const answer = (arbiter.answer = gate());
  await tick();
  assert.equal(main.trace(), "");
  answer.open();
  await clock.pass();
  const mark = { ...progressOf("waiting").mark, group: 1 };
  assert.deepEqual([arbiter.record.marks, main.take()], [[mark], [{ kind: "fallBack", mark }]]);
  assert.equal(await tick(), 1, "a leader that still waits gets its answer again");
});

test("what a leader may store, and whether it needs the arbiter, follows from mode, state and permit", async () => {
  const protection = { mode: "protection" };
  for (const [state, terms, permit, requests, trace] of [
    ["waiting", protection, null, 0, ""],
    ["waiting", protection, { isForced: false }, 1, ""],
    ["waiting", protection, { isForced: true }, 1, "fallBack"],
    ["waiting", { arbiter: "" }, null, 0, "fallBack"],
    ["waiting", { ...protection, arbiter: "" }, null, 0, ""],
    ["in-sync", protection, null, 1, ""],
    ["in-sync", { arbiter: "" }, null, 0, ""],
    ["fallen-back", protection, null, 1, ""],
    ["catching-up", {}, null, 0, ""],
  ] as const) {
    const { arbiter, main, keeper, tick } = start(state, terms);
    [keeper.permit, arbiter.answer] = [permit, gate()];
    assert.deepEqual([await tick(), main.trace()], [requests, trace], `${state} ${JSON.stringify([terms, permit])}`);
  }
});

test("a group counts as in sync only when the arbiter has its latest mark, if there is an arbiter", async () => {
  const { main, replicas, keeper, tick } = start("in-sync");
  const stateOf = () => keeper.groups.map(({ state }) => state).join();
  const others = [{ standby: null }, { standby: undefined }, { membership: { members: {} } }];
  replicas.push(...others.map((other) => fakeReplica({ ...main.state(), ...other })));
  assert.deepEqual(keeper.groups, [{ group: 1, state: "catching-up", lagSlots: 3, lagMs: 1 }]);
  await tick();
  assert.equal(stateOf(), "in-sync");
  main.set({ standby: { ...progressOf("in-sync"), mark: null } });
  assert.deepEqual([stateOf(), await tick(30_000)], ["catching-up", 0]);
  main.set({ standby: progressOf("fallen-back", 2) });
  assert.equal(stateOf(), "fallen-back");
  assert.equal(start("in-sync", { arbiter: "" }).keeper.groups[0]!.state, "in-sync");
});

test("stored marks are compared with the arbiter now and then, and once when the standby falls silent", async () => {
  const { host, main, tick } = start("in-sync");
  assert.deepEqual([await tick(), await tick(1_000), await tick(30_000)], [1, 0, 1]);
  host.silences[0]!.silentMs = 5_000;
  assert.deepEqual([await tick(), await tick()], [1, 0]);
  main.set({ standby: progressOf("in-sync", 2) });
  assert.equal(await tick(), 1);
});

test("an arbiter that has lost its data or recorded a failover lets nobody fall back (standby rule 3)", async () => {
  for (const [record, expected] of [
    [{ id: "2" }, /^the arbiter has lost its data/],
    [{ timeline: { number: 1, id: 7 } }, /^the arbiter has recorded a failover to timeline 1/],
  ] as const) {
    const { arbiter, main, keeper, tick } = start("waiting", {}, record);
    await tick();
    assert.match(keeper.duty.problem, expected);
    assert.deepEqual([arbiter.record.marks, main.trace()], [[], ""]);
    const synced = start("in-sync");
    await synced.tick();
    Object.assign(synced.arbiter.record, record);
    await synced.tick(30_000);
    assert.equal(synced.keeper.groups[0]!.state, "catching-up");
  }
});

test("a leader whose mark is late does not fall back, and steps down if a higher ballot has stored one", async () => {
  for (const [newer, trace] of [
    [{ number: 2 }, ""],
    [{ ballot: 6 }, "stepDown"],
  ] as const) {
    const { main, tick } = start("waiting", {}, { marks: [{ ...progressOf("waiting").mark, group: 1, ...newer }] });
    await tick();
    assert.equal(main.trace(), trace);
  }
});

test("a round stores only the marks that may be stored at this arbiter, and none of a later timeline", async () => {
  const { arbiter, main, replicas, tick } = start("in-sync");
  replicas.push(
    fakeReplica({ ...main.state(), group: 2, standby: progressOf("catching-up") }),
    fakeReplica({ ...main.state(), group: 3, membership: { members: membersOf([1], [4], { arbiter: "" }) } }),
  );
  await tick();
  assert.deepEqual(
    arbiter.record.marks.map(({ group }) => group),
    [1],
  );
  const late = start("waiting");
  const answer = (late.arbiter.answer = gate());
  await late.tick();
  late.host.timelines.current = { ...late.host.timelines.current, number: 1 };
  answer.open();
  await late.clock.pass();
  assert.deepEqual([late.arbiter.record.marks, late.main.trace()], [[], ""]);
});

test("a silent arbiter is asked again, and reported once, until no mark needs it", async () => {
  const { arbiter, main, warnings, keeper, tick } = start("in-sync");
  await tick();
  assert.deepEqual(warnings, []);
  arbiter.answer = failure("DEADLINE");
  assert.deepEqual([await tick(30_000), warnings.length, await tick(500), keeper.duty.problem], [1, 1, 1, warnings[0]]);
  assert.deepEqual(warnings, ["the arbiter a cannot store marks: failed with DEADLINE"]);
  main.set({ standby: null });
  assert.deepEqual([await tick(500), keeper.duty.problem], [0, ""]);
});

test("a permit lasts until a majority of the standby is back, and no group needs it", async () => {
  for (const [state, heard, standby, lasts] of [
    ["waiting", [4, 5], [4, 5], true],
    ["fallen-back", [4, 5], [4, 5], true],
    ["catching-up", [4], [4, 5], true],
    ["catching-up", [4, 5], [4, 5], false],
    ["catching-up", [], [], false],
  ] as const) {
    const { host, main, keeper, tick } = start(state);
    main.set({ membership: { members: membersOf([1], [...standby]) } });
    host.silences = heard.map((node) => ({ node, silentMs: 0 }));
    keeper.permit = { isForced: false };
    await tick();
    assert.equal(keeper.permit !== null, lasts);
  }
});

test("only a waiting leader without a permit borrows that of another voter", async () => {
  for (const { state = "waiting", permit = null, lender = 3, expected } of [
    { expected: { isForced: true } },
    { lender: 0, expected: null },
    { permit: { isForced: false }, expected: { isForced: false } },
    { state: "in-sync", expected: null },
  ]) {
    const { cluster, main, keeper, tick } = start(state, { mode: "protection", arbiter: "" });
    const report = { timeline: 0, isPaused: false, problem: "", groups: [], lacksArbiter: false };
    cluster.on[TOPICS.standby] = ({ at }) =>
      standbyReportCodec.encode({ ...report, mayFallBack: at === lender, isForced: at === lender });
    keeper.permit = permit;
    await tick();
    assert.deepEqual([keeper.permit, main.trace()], [expected, expected === null ? "" : "fallBack"]);
  }
});
