import assert from "node:assert/strict";
import { test } from "node:test";
import { compose } from "@quorate/machine";
import { words } from "../memory-cluster.ts";
import { assertCases, errorOf, membersOf, nothing, senderOf } from "./fakes.ts";
import { batchAt, OPEN_BALLOT, QUERY, startReplica } from "./scripted-replica.ts";

type Scripted = ReturnType<typeof startReplica>;

const REQUESTS: Record<string, (scripted: Scripted) => void> = {
  submit: ({ submit }) => submit(1),
  read: ({ replica, done }) => replica.read("session", 9, "words", QUERY, done),
  watch: ({ replica, done }) => replica.watch(9, "words", QUERY, nothing, done),
  snapshot: ({ replica, done }) => replica.snapshot(0, 0, 9, done),
  freeze: ({ replica, done }) => replica.freeze(done),
  transferTo: ({ replica, done }) => replica.transferTo(2, done),
};

test("a replica that has stopped or halted refuses every request at once, and names another leader only if it runs", () => {
  const answersOf = ({ leader = 0, halts = false, stops = false }): string[] => {
    const scripted = startReplica();
    if (halts) scripted.diverge();
    if (stops) scripted.replica.end(null);
    scripted.turn({ leader });
    return [...new Set(Object.values(REQUESTS).map((request) => (request(scripted), scripted.takeAnswers().join())))];
  };
  assertCases(answersOf, [
    [{ stops: true }, ["CLOSED not-applied"]],
    [{ halts: true }, ["DIVERGED not-applied"]],
    [{ halts: true, leader: 2 }, ["NO_LEADER not-applied"]],
    [{ halts: true, stops: true }, ["CLOSED not-applied"]],
  ]);
});

test("reads, watches and requests for snapshots get turns until they are answered", () => {
  for (const name of ["read", "watch", "snapshot"]) {
    const scripted = startReplica();
    const { replica, world, calls, turn, takeAnswers } = scripted;
    turn();
    assert.equal(replica.nextTurnMs(0), Infinity);
    REQUESTS[name]!(scripted);
    assert.deepEqual(calls.take("wake"), ["wake"], name);
    turn();
    assert.equal(replica.nextTurnMs(0), 0, name);
    world.nowMs = 1_000;
    turn();
    assert.deepEqual([takeAnswers(), replica.nextTurnMs(1_000)], [["TOO_STALE not-applied"], Infinity], name);
  }
});

test("a read that is postponed, or has lost its lease, asks for another turn", () => {
  for (const level of ["stale", "lease"] as const) {
    const { replica, calls, turn, done } = startReplica({ limits: { answerBytesPerTurn: 1 } });
    for (let count = 0; count < 2; count++) replica.read(level, 0, "words", QUERY, done);
    calls.take();
    turn({ reads: [{ token: 1, bound: 0, validUntilMs: 5 }] });
    assert.deepEqual(calls.take("wake"), ["wake"], level);
  }
});

test("a command waits for the next wave, unless it fills a batch or the node is not open", () => {
  const { calls, turn, lead, submit } = startReplica({ limits: { batchCommandsMax: 3 } });
  const callsOf = (number: number): string[] => (calls.take(), submit(number), calls.take());
  turn({ leader: 1 });
  assert.deepEqual(callsOf(1), ["wakeForSlot"]);
  lead();
  assert.deepEqual([-1, 2, 3, 4].map(callsOf), [[], ["joinWave"], ["joinWave"], ["wakeForSlot"]]);
});

test("a leader that ends refuses its requests, with an unknown outcome only if they were proposed, and falls silent", () => {
  const { replica, context, engine, calls, turn, lead, submit, done, takeAnswers } = startReplica();
  const leaders: number[] = [];
  replica.followLeader((leader) => leaders.push(leader));
  lead();
  submit(1);
  replica.watch(0, "words", QUERY, nothing, nothing);
  engine.standby = { state: "synchronous" };
  engine.dueMs = 50;
  turn({ chosen: [batchAt(1)] });
  submit(2);
  assert.deepEqual(
    [replica.replayBytes > 0, replica.notice.ballot, replica.state().standby],
    [true, OPEN_BALLOT, engine.standby],
  );
  context.auditBudget.set(2, 1e6);
  const periodMs = context.auditBudget.periodMs(2);
  calls.take();
  replica.end(errorOf("LOG_FAILED"));
  replica.end(null);
  replica.activate(false, done);
  replica.stepDown();
  turn();
  assert.deepEqual(calls.take(), ["wake"]);
  assert.deepEqual(takeAnswers(), ["LOG_FAILED unknown", "LOG_FAILED not-applied", "LOG_FAILED not-applied"]);
  const { openBallot, waiting, watchers, standby } = replica.state();
  assert.deepEqual([leaders, openBallot, waiting, watchers, standby], [[1, 0], 0, 0, 0, null]);
  assert.deepEqual([replica.notice.ballot, replica.replayBytes, replica.nextTurnMs(0)], [0, 0, Infinity]);
  assert.ok(context.auditBudget.periodMs(2) < periodMs);
});

test("a replica that ends gives up its activations, its frozen state and its place among the checkpoints", () => {
  const { replica, context, turn, lead, done, takeAnswers } = startReplica({
    members: membersOf([1]),
    composite: compose([words]),
  });
  for (const group of [2, 3]) context.checkpointQueue.enter(group);
  lead();
  turn({ chosen: [batchAt(1)] });
  replica.activate(false, done);
  replica.freeze(nothing);
  replica.snapshot(1, 0, 0, done);
  turn();
  assert.deepEqual([takeAnswers(), context.checkpointQueue.isWaiting(1)], [[], true]);
  replica.end(null);
  assert.deepEqual(
    [takeAnswers().sort(), context.checkpointQueue.isWaiting(1)],
    [["COMPACTED not-applied", "NO_LEADER unknown"], false],
  );
});

test("a replica that ends says that its frozen state is gone, not that a newer one exists", () => {
  const { replica, context, turn, lead } = startReplica({ members: membersOf([1]), composite: compose([words]) });
  for (const group of [2, 3]) context.checkpointQueue.enter(group);
  lead();
  turn({ chosen: [batchAt(1)] });
  replica.freeze(nothing);
  const messages = [];
  replica.snapshot(1, 0, 0, (error) => messages.push(error.message));
  turn();
  replica.end(null);
  turn();
  assert.deepEqual(messages, ["the snapshot of group 1 at slot 1 is no longer kept: start the download again"]);
});

test("holdings are settled only if they are durable and nothing is about to change them", () => {
  const changes: ((scripted: Scripted) => unknown)[] = [
    ({ engine }) => (engine.knownMembers.isDurable = false),
    ({ replica }) => replica.steer(nothing),
    ({ replica }) => replica.installSnapshot({ slot: 9 } as never),
    ({ outputs }) => outputs.push({}),
  ];
  for (const change of changes) {
    const scripted = startReplica();
    scripted.replica.steer(nothing);
    scripted.turn();
    assert.equal(scripted.replica.holdings.isSettled, true);
    change(scripted);
    assert.equal(scripted.replica.holdings.isSettled, false, String(change));
  }
});

test("the log is kept above a snapshot only if this node has had that snapshot, and has the next entry", () => {
  const { replica, context, calls, turn, settle } = startReplica();
  turn({ chosen: [1, 2, 3].map((slot) => batchAt(slot)) });
  replica.requestCheckpoint(3, "peer");
  turn();
  settle();
  context.log.slotFirst = 3;
  for (const slot of [1, 2, 3, 4]) replica.keepLogAbove(9, slot);
  assert.deepEqual(calls.take("keep"), ["keep 9 2", "keep 9 3"]);
});

test("a turn for a slot skips the timers unless they are due, and the upkeep unless it is due, or the log or the leadership changes", () => {
  const partsOf = ({ first = {}, output = {}, engineDueMs = 11, upkeepDueMs = 11, advances = true }): string => {
    const { engine, context, world, calls, turn, turnForSlot } = startReplica();
    Object.assign(engine, { dueMs: engineDueMs, advance: () => advances });
    context.retention.dueMs = upkeepDueMs;
    turn(first);
    calls.take();
    world.nowMs = 10;
    turnForSlot(output);
    return calls
      .take()
      .map((call) => call.split(" ")[0])
      .filter((name) => name === "tick" || name === "upkeep")
      .join();
  };
  assertCases(partsOf, [
    [{}, ""],
    [{ engineDueMs: 10 }, "tick"],
    [{ upkeepDueMs: 10 }, "upkeep"],
    [{ advances: false }, "tick"],
    [{ output: { chosenTo: 1 } }, "upkeep"],
    [{ output: { chosen: [batchAt(1)] } }, "upkeep"],
    [{ output: { leader: 2 } }, "upkeep"],
    [{ first: { leader: 1 }, output: { openBallot: OPEN_BALLOT } }, "upkeep"],
  ]);
});

test("entries that were read for a peer are not sent after the end", () => {
  const { replica, context, calls, turn } = startReplica();
  const reads: ((error: null, entries: unknown[]) => void)[] = [];
  context.log.entries = (_from, _to, _bytesMax, done) => reads.push(done);
  turn({ chosen: [batchAt(1)], supply: [{ to: 2, slotFrom: 1, slotTo: 1 }] });
  replica.end(null);
  replica.receive(senderOf(2), { kind: "fetch", slotFrom: 1 });
  reads.pop()!(null, []);
  assert.deepEqual(calls.take("offer"), []);
});
