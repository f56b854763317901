import assert from "node:assert/strict";
import { test } from "node:test";
import { Health } from "../../../../packages/log/src/replica/apply/health.ts";
import { Repair } from "../../../../packages/log/src/replica/repair/repair.ts";
import { assertCases, Calls, entryOf, errorOf, failureOf, membersOf, senderOf, NO_DOUBTS } from "../fakes.ts";

/** Well below and well above all times for which a replica waits for its peers. */
const SHORT_MS = 500;
const LONG_MS = 20_000;
/** By then, requests have waited long enough for a skip, and a peer that was heard at the start still counts. */
const HALTED_MS = 1_500;

const nothing = (): void => undefined;

/** Node 1 leads, and has diverged at slot 5. Returns whether it steps down, `afterMs` after the report of node 2. */
function stepsDown({ voters = [1, 2, 3], isTracked = true, report = null as object | null, afterMs = 0 }): boolean {
  let hasSteppedDown = false;
  const membership = { members: { voters: voters.map((node) => ({ node })), nonVoters: [] } };
  const repair = new Repair({
    doubts: NO_DOUBTS,
    context: {
      node: 1,
      group: 1,
      clock: { nowMs: () => 0 },
      limits: { digestSlots: 100 },
      log: { slotFirst: 6 },
      wake: nothing,
      report: nothing,
      send: nothing,
      sender: nothing,
    },
    engine: { stepDown: () => (hasSteppedDown = true) },
    view: { leader: 1, otherLeader: 0, otherMembers: voters.slice(1), membership },
    applier: { appliedTo: 5 },
    queue: { isTracked, findObstacle: () => "broken", confirm: nothing },
    health: new Health(),
    agreement: { hear: nothing, failedIndexIn: () => 0 },
    audits: { agreedTo: 0, plan: { auditNow: nothing } },
    digests: { differingPeerCount: 0 },
    digestExchange: { repeat: nothing },
    checkpoints: { error: null, isInstalling: true, restoredTo: 0 },
    membershipHistory: { membershipAt: () => membership },
    counters: { add: nothing },
  } as never);
  repair.diverge({ kind: "minority", machine: "words", slotFrom: 1, slotTo: 5 }, 0);
  repair.turn(0);
  const progress = { kind: "progress", appliedTo: 9, agreedTo: 5, divergedAt: 0, rulings: [], ...report };
  if (report !== null) repair.receive({ node: 2, incarnation: 7 } as never, progress as never);
  repair.turn(afterMs);
  assert.deepEqual([repair.halt?.code, repair.mayCampaign(afterMs)], ["DIVERGED", !hasSteppedDown]);
  return hasSteppedDown;
}

test("a halted leader steps down and stops campaigning only if another voter may be able to serve", () => {
  for (const [setup, expected] of [
    [{}, false],
    [{ report: {} }, true],
    [{ report: {}, afterMs: LONG_MS }, false],
    [{ report: {}, voters: [1, 3] }, false],
    [{ report: { divergedAt: 5 } }, false],
    [{ report: { agreedTo: 4 } }, false],
    // In a log of an old version, peers send no reports.
    [{ isTracked: false }, true],
    [{ isTracked: false, voters: [1] }, false],
  ] as const)
    assert.equal(stepsDown(setup as never), expected, JSON.stringify(setup));
});

/** Node 1 has applied slot 5, and `obstacle` keeps it from applying slot 6. */
function start({
  obstacle = "failed" as string | null,
  leader = 2,
  isMember = true,
  isTorn = false,
  isSkipping = false,
  isRequested = false,
  isTrusted = false,
  voters = [1, 2, 3],
} = {}) {
  const calls = new Calls();
  const world = {
    nowMs: 0,
    obstacle,
    isMember,
    isSkipping,
    isReceiving: false,
    stored: null,
    progress: null,
    reads: [],
  };
  const send = (_from, to, message): void => {
    if (message.kind !== "progress") return calls.of(`${message.kind} ${to.join()}`)(message.slot);
    world.progress = message;
    calls.of(`${message.wantsAnswer ? "ask" : "tell"} ${to.join()}`)();
  };
  const membership = { members: membersOf(voters) };
  const health = new Health();
  if (obstacle === "failed" || obstacle === "torn") health.stepStopped(failureOf(1));
  if (!isTorn) health.rebuilt();
  const parts = {
    health,
    context: {
      node: 1,
      group: 1,
      isTrusted,
      clock: { nowMs: () => world.nowMs },
      limits: { digestSlots: 100 },
      log: { slotFirst: 99 },
      rulings: { error: null },
      store: {
        get head() {
          return world.stored;
        },
        use: nothing,
        restore: (_like, done) => world.reads.push(done),
      },
      snapshotReceiver: { isReceiving: () => world.isReceiving },
      wake: calls.of("wake"),
      report: ({ code }) => calls.of(`report ${code}`)(),
      send,
      sender: nothing,
    },
    engine: { stepDown: calls.of("step down") },
    view: { leader, otherLeader: leader === 1 ? 0 : leader, otherMembers: voters.slice(1), membership },
    inbox: { isClosed: false, add: (run) => run() },
    applier: { appliedTo: 5, composite: { digest: 77 }, rewind: calls.of("replace") },
    queue: {
      next: entryOf(6),
      isTracked: true,
      findObstacle: () => (health.isBroken ? "broken" : world.obstacle),
      isMemberAt: () => world.isMember,
      areMembersLostAt: () => false,
      confirm: nothing,
      snapshotInstalled: nothing,
    },
    agreement: {
      durableRulings: [],
      hear: nothing,
      decide: nothing,
      failedIndexIn: (slot) => (slot === 6 ? 1 : 0),
      isSkipping: () => world.isSkipping,
      findUndecided: nothing,
      findMissing: () => [{ node: 3 }],
    },
    audits: {
      agreedTo: 3,
      reset: calls.of("reset audits"),
      find: nothing,
      plan: { auditNow: calls.of("audit"), stateReplaced: nothing },
    },
    digests: {
      differingPeerCount: 0,
      differingPeer: 0,
      findDivergence: () => null,
      reset: calls.of("reset digests"),
      list: () => [],
    },
    doubts: NO_DOUBTS,
    digestExchange: { repeat: calls.of("repeat digest") },
    checkpoints: {
      error: null,
      isInstalling: false,
      isRequested,
      restoredTo: 2,
      request: calls.of("checkpoint"),
      install: ({ slot }) => calls.of("install")(slot),
    },
    membershipHistory: { membershipAt: () => membership },
    watches: { closeAll: calls.of("close watches") },
    counters: { add: (name) => calls.of(`count ${name}`)() },
  };
  const repair = new Repair(parts as never);
  const turn = (nowMs: number, prefix = ""): string[] => {
    repair.turn((world.nowMs = nowMs));
    return calls.take(prefix);
  };
  const hear = (node: number, fields = {}): void =>
    repair.receive(senderOf(node), {
      kind: "progress",
      appliedTo: 6,
      agreedTo: 0,
      divergedAt: 0,
      rulings: [],
      ...fields,
    } as never);
  const diverge = (): void => repair.diverge({ kind: "minority", machine: "words", slotFrom: 4, slotTo: 5 }, 0);
  return { repair, parts, world, calls, turn, hear, diverge };
}

const timesUpTo = (endMs: number): number[] => Array.from({ length: endMs / 10 }, (_, index) => 10 * index);

function assertSlowsDown([first, second, third]: readonly number[]): void {
  assert.ok(third! - second! > second! - first!, `at ${first}, ${second} and ${third} ms`);
}

test("it asks the present members, those at its slot and the leader, and tells them how far it has come", () => {
  const { parts, world, turn } = start({ leader: 5 });
  parts.membershipHistory.membershipAt = () => ({ members: membersOf([1, 2], [4]) });
  assert.deepEqual(turn(0), ["ask 2,3,4,5"]);
  const progress = { appliedTo: 5, ranFrom: 2, failedIndex: 1, divergedAt: 0, agreedTo: 3, rulings: [] };
  assert.deepEqual(world.progress, { kind: "progress", wantsAnswer: true, ...progress });
  assert.deepEqual(start({ voters: [1], leader: 1 }).turn(0), []);
});

test("after a skip, a replica tells its peers, confirms no slot up to it, and takes a checkpoint", () => {
  const { repair, world, calls } = start({ obstacle: null });
  repair.skipped(5);
  assert.deepEqual([calls.take(), world.progress.ranFrom], [["tell 2,3", "count steps-skipped", "checkpoint 5"], 5]);
});

test("a member that waits for its own disk does not ask at once, and neither halts nor takes a snapshot", () => {
  const { repair, turn, hear } = start({ obstacle: "unconfirmed" });
  assert.deepEqual([turn(0), turn(10), turn(SHORT_MS)], [[], [], ["ask 2,3"]]);
  hear(2);
  assert.deepEqual([turn(2_000), repair.halt], [["ask 2,3"], null]);
});

test("a replica that was no member at an entry takes a snapshot if nobody confirms it for a while, and does not halt", () => {
  const { repair, turn, hear } = start({ obstacle: "unconfirmed", isMember: false, leader: 1 });
  assert.deepEqual(turn(0), ["ask 2,3"]);
  hear(2);
  assert.deepEqual(
    [turn(SHORT_MS, "snapshot"), turn(HALTED_MS, "snapshot"), repair.halt],
    [[], ["snapshot-wanted 2 6"], null],
  );
  assert.equal(repair.mayCampaign(HALTED_MS), true);
});

test("requests wait a while for a skip; then the replica halts and reports it once, until it gets on", () => {
  const { repair, parts, world, turn } = start();
  turn(0);
  assert.deepEqual([turn(500, "report"), repair.halt, repair.dueMs], [[], null, 0]);
  assert.deepEqual([turn(2_000, "report"), turn(2_001, "report")], [["report OUT_OF_RESOURCES"], []]);
  assert.match(repair.halt!.message, /step 1:6:1: apply of machine "words" failed.* node 3 may have applied it/);
  parts.applier.appliedTo = 6;
  turn(2_002);
  assert.deepEqual([repair.halt, repair.dueMs], [null, 2_002]);
  turn(4_002);
  world.obstacle = null;
  turn(4_003);
  assert.deepEqual([repair.halt, repair.dueMs], [null, Infinity]);
});

test("a replica halts for a snapshot from a peer that is past the entry, not diverged and heard lately", () => {
  const takesSnapshot = ({ report = {}, atMs = 1, ...setup }): boolean => {
    const { repair, turn, hear } = start(setup);
    turn(0);
    hear(2, report);
    const asks = turn(atMs, "snapshot-wanted 2 6").length > 0;
    assert.equal(repair.halt?.code === "NO_LEADER", asks);
    return asks;
  };
  assertCases(takesSnapshot, [
    [{}, true],
    [{ report: { appliedTo: 5 } }, false],
    [{ report: { divergedAt: 6 } }, false],
    [{ atMs: LONG_MS }, false],
    // Its own skip only has to become durable.
    [{ isSkipping: true, atMs: SHORT_MS }, false],
    [{ isSkipping: true, atMs: HALTED_MS }, true],
  ]);
});

test("requests for a snapshot slow down, and go to the next peer after a few", () => {
  const { turn, hear } = start();
  turn(0);
  const requests = timesUpTo(6_000).flatMap((nowMs) => {
    for (const node of [2, 3]) hear(node);
    return turn(nowMs, "snapshot").map((call) => ({ nowMs, peer: call.split(" ")[1] }));
  });
  assertSlowsDown(requests.map(({ nowMs }) => nowMs));
  assert.match(requests.map(({ peer }) => peer).join(""), /^222+3+$/);
});

test("no snapshot is requested while one arrives or is installed, and a newer one on this disk is used", () => {
  const callsOf = ({ isInstalling = false, ...state }): string[] => {
    const { parts, world, turn, hear } = start();
    turn(0);
    hear(2);
    Object.assign(world, state);
    parts.checkpoints.isInstalling = isInstalling;
    return turn(1);
  };
  assertCases(callsOf, [
    [{ isReceiving: true }, []],
    [{ isInstalling: true }, []],
    [{ stored: { slot: 6 } }, ["install 6"]],
    [{ stored: { slot: 5 } }, ["snapshot-wanted 2 6"]],
  ]);
});

test("a leader that is stuck at a call steps down only for a voter that has got further", () => {
  const callsOf = ({ leader, appliedTo }): string[] => {
    const { turn, hear } = start({ leader });
    turn(0);
    hear(2, { appliedTo });
    return turn(HALTED_MS).filter((call) => call === "step down" || call === "wake");
  };
  assertCases(callsOf, [
    [{ leader: 1, appliedTo: 6 }, ["step down", "wake"]],
    [{ leader: 1, appliedTo: 5 }, []],
    [{ leader: 2, appliedTo: 6 }, []],
  ]);
});

test("a diverged leader steps down for a voter without a majority, if that has not halted after a while", () => {
  const stepsDownAt = (nowMs: number): boolean => {
    const { world, turn, hear, diverge } = start({ obstacle: null, leader: 1 });
    diverge();
    turn(0);
    world.nowMs = nowMs;
    hear(2);
    return turn(nowMs).includes("step down");
  };
  assert.deepEqual([SHORT_MS, LONG_MS].map(stepsDownAt), [false, true]);
});

test("a diverged replica reports it once, and takes a snapshot only from a peer that has agreed with a majority since", () => {
  const { world, calls, turn, hear, diverge } = start();
  turn(0);
  turn(1_000);
  calls.take();
  diverge();
  diverge();
  assert.deepEqual(calls.take(), ["count diverged", "wake"]);
  assert.deepEqual([turn(1_001), world.progress.divergedAt], [["ask 2,3", "repeat digest", "report DIVERGED"], 5]);
  hear(2, { agreedTo: 4 });
  assert.deepEqual(turn(1_002), []);
  hear(3, { agreedTo: 5 });
  assert.deepEqual(turn(1_003), ["snapshot-wanted 3 6"]);
});

test("a snapshot ends a divergence, and counts as a repair only if the replica was stuck", () => {
  const { repair, world, calls, hear, diverge } = start({ obstacle: null });
  repair.snapshotInstalled();
  assert.deepEqual(calls.take(), ["reset audits", "reset digests 5 77"]);
  diverge();
  repair.snapshotInstalled();
  hear(2, { wantsAnswer: true });
  assert.deepEqual([calls.take("count repairs").length, world.progress.divergedAt], [1, 0]);
});

test("the leader orders one audit when results begin to differ", () => {
  const auditsOf = (leader: number): number[] => {
    const { parts, turn } = start({ obstacle: null, leader });
    return [0, 1, 1, 0, 1].map((count) => {
      parts.digests.differingPeerCount = count;
      return turn(0, "audit").length;
    });
  };
  assert.deepEqual(
    [auditsOf(1), auditsOf(2)],
    [
      [0, 1, 0, 0, 1],
      [0, 0, 0, 0, 0],
    ],
  );
});

test("a replica whose results differ from half of the voters halts, unless its state is trusted", () => {
  for (const isTrusted of [false, true]) {
    const { repair, parts, turn } = start({ obstacle: null, isTrusted });
    Object.assign(parts.digests, { differingPeerCount: 2, findDivergence: () => ({ slotFrom: 4, slotTo: 5 }) });
    turn(0);
    assert.equal(repair.halt?.code, isTrusted ? undefined : "DIVERGED");
  }
});

test("the leader orders an audit if a diverged peer needs a later slot or a later agreement than it has", () => {
  const audits = ({ leader = 1, ...report }): boolean => {
    const { calls, hear } = start({ obstacle: null, leader });
    hear(2, report);
    return calls.take("audit").length > 0;
  };
  assertCases(audits, [
    [{ divergedAt: 3, appliedTo: 4 }, false],
    [{ divergedAt: 3, appliedTo: 5 }, true],
    [{ divergedAt: 4, appliedTo: 4 }, true],
    [{ divergedAt: 0, appliedTo: 5 }, false],
    [{ divergedAt: 4, appliedTo: 5, leader: 2 }, false],
  ]);
});

test("a failed call closes the watches if they may have seen its effects, and a failed upgrade is remembered", () => {
  const effectsOf = ({ during = "apply", canResume = true, ranTo = 1 }) => {
    const { repair, calls } = start();
    repair.callFailed(Object.assign(failureOf(1, during), { ranTo, resume: canResume ? nothing : null }));
    return [...calls.take("close"), ...repair.failedUpgrades.keys()];
  };
  assertCases(effectsOf, [
    [{}, []],
    [{ canResume: false }, ["close watches"]],
    [{ ranTo: 2 }, ["close watches"]],
    [{ during: "upgrade" }, ["words"]],
  ]);
});

test("a removed replica stays for a while if it is stuck at an entry for which it was a member", () => {
  const mayLeave = ({ atMs = SHORT_MS, ...setup }): boolean => {
    const { repair, turn } = start(setup);
    turn(0);
    return repair.mayLeave(atMs);
  };
  assertCases(mayLeave, [
    [{}, false],
    [{ atMs: LONG_MS }, true],
    [{ isMember: false }, true],
    [{ obstacle: null }, true],
  ]);
});

test("a removed replica stays while a peer asks that is stuck at a step which this one has completed", () => {
  const mayLeave = ({ atMs = SHORT_MS, ...report }): boolean => {
    const { repair, hear } = start({ obstacle: null });
    hear(2, { appliedTo: 4, ...report });
    return repair.mayLeave(atMs);
  };
  assertCases(mayLeave, [
    [{}, true],
    [{ failedIndex: 1 }, false],
    [{ rulings: [{ slot: 5 }] }, false],
    [{ failedIndex: 1, atMs: LONG_MS }, true],
    [{ failedIndex: 1, appliedTo: 5 }, true],
  ]);
});

test("a torn state is rebuilt for a retry or a checkpoint, unless a peer has a snapshot", () => {
  const rebuilds = ({ hasSource = false, ...setup }): boolean => {
    const { parts, world, turn, hear } = start(setup);
    const { isTorn } = parts.health;
    parts.health.rebuilt();
    turn(0);
    if (hasSource) hear(2);
    if (isTorn) parts.health.stepStopped(null);
    turn(1);
    turn(2);
    assert.ok(world.reads.length <= 1);
    return world.reads.length === 1;
  };
  assertCases(rebuilds, [
    [{ isTorn: true, obstacle: "torn" }, true],
    [{ isTorn: true, obstacle: "torn", hasSource: true }, false],
    [{ isTorn: true, isRequested: true }, true],
    [{ isTorn: true }, false],
    [{ isRequested: true }, false],
  ]);
});

const RESTORED = { kind: "restored", head: { slot: 5, orderState: {} }, composite: {}, release: nothing };

test("a rebuilt state replaces the torn one and closes the watches, unless the replica has moved on", () => {
  const callsAfter = ({ inbox = {}, isMended = false, applier = {} }): string[] => {
    const { parts, world, calls, turn } = start({ obstacle: "torn", isTorn: true });
    turn(0);
    for (const [name, fields] of Object.entries({ inbox, applier })) Object.assign(parts[name], fields);
    if (isMended) parts.health.entryApplied();
    world.reads.pop()(RESTORED);
    return calls.take();
  };
  assertCases(callsAfter, [
    [{}, ["close watches", "replace", "count states-rebuilt"]],
    [{ inbox: { isClosed: true } }, []],
    [{ isMended: true }, []],
    [{ applier: { appliedTo: 9 } }, []],
  ]);
});

test("a failed rebuild is retried with exponential backoff, and reported for its entry even if the call is skipped", () => {
  const { repair, parts, world, calls, turn } = start({ obstacle: "torn", isTorn: true, isSkipping: true });
  const attemptsMs = timesUpTo(900).filter((nowMs) => {
    turn(nowMs);
    const done = world.reads.pop();
    done?.({ kind: "damaged", error: errorOf("LOG_CORRUPT") });
    assert.deepEqual(calls.take(), []);
    return done !== undefined;
  });
  assertSlowsDown(attemptsMs);
  assert.deepEqual(turn(HALTED_MS, "report"), ["report OUT_OF_RESOURCES"]);
  assert.match(repair.halt!.message, /Node 1 cannot go on: an injected LOG_CORRUPT/);
  parts.applier.appliedTo = 6;
  turn(2_000);
  assert.deepEqual(turn(LONG_MS, "report"), []);
  assert.doesNotMatch(repair.halt!.message, /cannot go on/);
});

test("a starved replica installs a stored snapshot that is ahead of it, from which no rebuild can succeed", () => {
  const installsOf = (slot: number): string[] => {
    const { repair, world, calls, turn } = start({ obstacle: null });
    world.stored = { slot };
    repair.rowsLost(errorOf("OVERLOADED"));
    turn(0);
    turn(SHORT_MS);
    world.reads.pop()({ ...RESTORED, head: { slot, orderState: {} } });
    return calls.take("install");
  };
  assert.deepEqual([5, 6].map(installsOf), [[], ["install 6"]]);
});

test("a starved replica whose machine cannot load intact files blames the machine, not the disk", () => {
  const { repair, world, turn } = start({ obstacle: null });
  const error = errorOf("MACHINE_FAULT");
  repair.rowsLost(errorOf("OVERLOADED"));
  turn(0);
  turn(SHORT_MS);
  world.reads.pop()({ kind: "refused", error });
  turn(LONG_MS);
  assert.equal(repair.halt!.code, "NO_LEADER");
  assert.ok(repair.halt!.message.endsWith(error.message));
});

test("a halted replica is due when its next request for a snapshot is", () => {
  const { repair, turn, hear } = start();
  for (const nowMs of [0, 100, 300]) turn(nowMs);
  hear(2);
  assert.equal(turn(310, "snapshot").length, 1);
  assert.equal(turn(repair.dueMs, "snapshot").length, 1);
  assert.ok(repair.dueMs < 1_000);
});

test("entries are run in place of other members only if these are lost and no peer has a snapshot", () => {
  const callsOf = ({ areLost = true, voters = [1], ...report }): string[] => {
    const { parts, turn, hear } = start({ obstacle: "unconfirmed", isMember: false, isSkipping: true, voters });
    parts.queue.areMembersLostAt = () => areLost;
    turn(0);
    hear(2, { appliedTo: 5, ...report });
    return [...turn(HALTED_MS), ...turn(HALTED_MS + 1)].filter((call) => !call.startsWith("ask"));
  };
  assertCases(callsOf, [
    [{}, ["wake"]],
    [{ areLost: false }, []],
    [{ voters: [1, 2], appliedTo: 6, divergedAt: 6 }, []],
    [{ appliedTo: 6 }, ["snapshot-wanted 2 6"]],
  ]);
});
