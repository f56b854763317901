import assert from "node:assert/strict";
import { test } from "node:test";
import { FIRST_TIMELINE, type Identity, type StoredGroup, type Timeline } from "@quorate/log";
import { TimelineFence } from "../../../packages/log/src/host/timeline-fence.ts";
import { Turns } from "../turns.ts";
import { breakDisk, Calls, diskOf, errorOf, mendDisk, senderOf } from "./fakes.ts";

test("a late announcement of an earlier timeline does not shut out a peer", () => {
  const timeline = { ...FIRST_TIMELINE, number: 1, id: 7 };
  const fence = new TimelineFence({ formation: { identity: { state: "formed", timeline } } } as never);
  const peer = { node: 2, incarnation: 20, life: 1, unit: 0, unitAtStart: 0 };
  const admits = (life: number) => fence.admits({ ...peer, life }, 1, { kind: "fetch", slotFrom: 1 });
  fence.hear(peer, { timeline } as never);
  fence.hear(peer, {} as never);
  assert.ok(admits(1));
  fence.hear({ ...peer, life: 2 }, {} as never);
  assert.ok(!admits(2));
});

const timelineOf = (number: number, isOpen = true, id = 7): Timeline =>
  number === 0 ? FIRST_TIMELINE : { ...FIRST_TIMELINE, number, id, isOpen };

/** Returns the fence of node 1. A folder that is not `formed`, and has no `stored` groups, is empty. */
function createFence(timeline = FIRST_TIMELINE, state: Identity["state"] = "formed", stored: StoredGroup[] = []) {
  const clock = new Turns();
  const disk = diskOf(clock);
  const calls = new Calls();
  const host = {
    error: null as Error | null,
    isWriting: false,
    replicas: new Map(),
    leftAt: new Map(),
    missing: [] as number[],
  };
  const formation = {
    identity: { cluster: "c", node: 1, incarnation: 100, state, members: [], timeline },
    isSettled: state !== "new",
    adopt: (identity) => (formation.identity = identity),
  };
  const fence = new TimelineFence({
    options: { id: 1, disk, clock },
    formation,
    groups: { replicas: host.replicas, findStored: () => stored, findLeftAt: (group) => host.leftAt.get(group) ?? -1 },
    snapshotReceiver: host,
    missingSnapshots: { groups: host.missing, complete: calls.to("complete") },
    stopError: () => host.error,
    announce: calls.to("announce"),
    retire: ({ code }) => calls.to(code)(),
  } as never);
  return {
    clock,
    disk,
    calls,
    host,
    formation,
    fence,
    hear: (theirs: Timeline, node = 2) => fence.hear(senderOf(node), { timeline: theirs } as never),
    admits: (kind: string, group = 1, life = 1) => fence.admits(senderOf(2, life), group, { kind } as never),
    enter: (next: Timeline) => clock.finish((done) => fence.enter(next, done)),
    turn: () => (fence.turn(), clock.run(), calls.take()),
  };
}

test("groups talk only within one open timeline, and relays also pass during a failover and from newer timelines", () => {
  for (const [own, theirs, admitted] of [
    [timelineOf(0), null, ["fetch", "relay"]],
    [timelineOf(0), timelineOf(1), ["relay"]],
    [timelineOf(1), timelineOf(1), ["fetch", "relay"]],
    [timelineOf(1), timelineOf(1, true, 8), ["relay"]],
    [timelineOf(1), timelineOf(0), []],
    [timelineOf(1), null, []],
    [timelineOf(1, false), timelineOf(1, false), ["relay"]],
    [timelineOf(1, false), timelineOf(0), ["relay"]],
  ] as const) {
    const { hear, admits } = createFence(own);
    if (theirs !== null) hear(theirs);
    assert.deepEqual(
      ["fetch", "relay", "announcement", "forming"].filter((kind) => admits(kind)),
      [...admitted, "announcement", "forming"],
    );
  }
});

test("after a failover, a new process of a peer must announce its timeline first", () => {
  const { hear, admits } = createFence(timelineOf(1));
  hear(timelineOf(1, true, 8));
  hear(timelineOf(1));
  assert.deepEqual([admits("fetch", 1, 1), admits("fetch", 1, 2)], [true, false]);
});

test("the fence is idle only while the folder has data and no failover is known", () => {
  assert.equal(createFence(timelineOf(1)).fence.isIdle, false);
  assert.equal(createFence(FIRST_TIMELINE, "joined", [{ group: 1, hasLeft: false }]).fence.isIdle, true);
  const { fence, hear, admits } = createFence(FIRST_TIMELINE, "joined");
  admits("node-heartbeat", 0);
  assert.equal(fence.isIdle, false);
  admits("heartbeat", 1);
  hear(FIRST_TIMELINE);
  assert.equal(fence.isIdle, true);
  hear(timelineOf(1, false));
  assert.equal(fence.isIdle, false);
});

test("a node with data stops once a peer has opened a timeline that leaves it behind", () => {
  for (const [own, theirs, isSuperseded] of [
    [timelineOf(0), timelineOf(1), true],
    [timelineOf(0), timelineOf(1, false), false],
    [timelineOf(2), timelineOf(1), false],
    [timelineOf(1), timelineOf(1, true, 8), false],
    [timelineOf(1, false), timelineOf(1), false],
    [timelineOf(1, false), timelineOf(1, true, 8), true],
  ] as const) {
    const { hear, turn } = createFence(own);
    hear(theirs);
    assert.deepEqual([turn(), turn()], [isSuperseded ? ["SUPERSEDED"] : [], []]);
  }
});

test("an empty node adopts the newest open timeline, once it has joined", () => {
  const { formation, fence, hear, admits, turn } = createFence(FIRST_TIMELINE, "new");
  hear(timelineOf(1), 3);
  hear(timelineOf(2), 2);
  assert.deepEqual(turn(), []);
  formation.isSettled = true;
  assert.deepEqual([turn(), fence.current, admits("fetch")], [["announce"], timelineOf(2), true]);
});

test("an empty node that has begun another failover adopts none", () => {
  const { hear, turn } = createFence(timelineOf(1, false), "joined");
  hear(timelineOf(2));
  assert.deepEqual(turn(), ["SUPERSEDED"]);
});

test("a node that cannot store the timeline takes no data meanwhile, and tries again after a pause", () => {
  const { clock, disk, fence, hear, admits, turn } = createFence(FIRST_TIMELINE, "joined");
  hear(timelineOf(1), 3);
  breakDisk(disk, "create", "", "full");
  turn();
  mendDisk(disk);
  hear(FIRST_TIMELINE, 2);
  assert.deepEqual([turn(), admits("fetch")], [[], false]);
  clock.advance(10_000);
  assert.deepEqual([turn(), fence.current.number], [["announce"], 1]);
});

test("replicas are steered when the timeline changes or opens, but not for new notes", () => {
  const { calls, host, fence, enter } = createFence();
  host.replicas.set(1, calls.of("steer"));
  for (const [timeline, expected] of [
    [timelineOf(1, false), ["announce", "steer"]],
    [{ ...timelineOf(1, false), notes: "more" }, ["announce"]],
    [timelineOf(2, false), ["announce", "steer"]],
    [timelineOf(2), ["announce", "steer"]],
  ] as const) {
    enter(timeline);
    assert.deepEqual([calls.take(), fence.current, fence.isIdle], [expected, timeline, false]);
  }
});

test("groups that start empty stop waiting for a snapshot", () => {
  const { calls, host, enter } = createFence();
  host.missing.push(2, 3);
  enter({ ...timelineOf(1), takeover: { groups: [{ group: 3, emptyAt: 9 }] } as never });
  assert.deepEqual(calls.take(), ["announce", "complete 3"]);
});

test("a timeline is not entered if the write fails or the host has stopped", () => {
  const { clock, disk, host, fence, enter } = createFence();
  breakDisk(disk, "create");
  assert.throws(() => enter(timelineOf(1)), { code: "LOG_FAILED" });
  mendDisk(disk);
  host.error = errorOf("CLOSED");
  assert.throws(() => enter(timelineOf(1)), { code: "CLOSED" });
  assert.deepEqual(disk.paths(), []);
  host.error = null;
  const stopMeanwhile = (done) => (fence.enter(timelineOf(1), done), (host.error = errorOf("CLOSED")));
  assert.throws(() => clock.finish(stopMeanwhile), { code: "CLOSED" });
  assert.equal(fence.current.number, 0);
});

test("only a node whose replicas all run, undamaged, takes part in a failover", () => {
  const describe = (state: object, isSettled = true, isWriting = false) => {
    const { host, fence } = createFence(FIRST_TIMELINE, "formed", [{ group: 1, hasLeft: false }]);
    host.isWriting = isWriting;
    host.replicas.set(1, {
      state: () => ({ damage: { faulty: 0 }, error: null, ...state }),
      holdings: { revision: 4, isSettled },
    });
    return fence.describeReplicas();
  };
  assert.deepEqual(describe({}), [{ group: 1, revision: 4, isSettled: true }]);
  for (const unsettled of [describe({}, false), describe({}, true, true)])
    assert.deepEqual(unsettled, [{ group: 1, revision: 4, isSettled: false }]);
  for (const damage of [{ faulty: 1 }, { faulty: 0, abstains: true }])
    assert.equal(describe({ damage }), "its log of group 1 is damaged");
  for (const state of [{ error: errorOf("CLOSED") }, { halt: errorOf("DIVERGED") }])
    assert.equal(describe(state), "its replica of group 1 has stopped");
});

test("a group counts as left only once its last slot is known", () => {
  const { host, fence } = createFence(FIRST_TIMELINE, "formed", [{ group: 2, hasLeft: true }]);
  assert.deepEqual([fence.describeReplicas(), fence.describeLeft()], ["its replica of group 2 does not run", []]);
  host.leftAt.set(2, 0);
  assert.deepEqual([fence.describeReplicas(), fence.describeLeft()], [[], [{ group: 2, slot: 0 }]]);
});

test("a rival is a peer that another failover with the same number has opened", () => {
  const { fence, hear } = createFence(timelineOf(2));
  [timelineOf(2), timelineOf(2, false, 8), timelineOf(1, true, 8), timelineOf(2, true, 8)].forEach((theirs, index) =>
    hear(theirs, index + 2),
  );
  assert.equal(fence.describeRivals().length, 1);
  assert.match(fence.describeRivals()[0]!, /two primaries: node 5 and node 1/u);
});
