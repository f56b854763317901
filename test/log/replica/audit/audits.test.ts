import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeTuple } from "@quorate/base";
import { encodeBatch, noteActivation } from "@quorate/machine";
import { Scope } from "../../../../packages/log/src/replica/audit/audit-plan.ts";
import { Audits } from "../../../../packages/log/src/replica/audit/audits.ts";
import { assertCases, Calls, membersOf, senderOf } from "../fakes.ts";

const CHUNK = new Uint8Array(64 << 10);
const ORDER = encodeBatch(0, [], [noteActivation(encodeTuple([Scope.all, 0, []]))]);
const NO_DOUBTS = {
  isRefuted: () => false,
  agreed: () => undefined,
  raise: () => assert.fail("no machine can be stopped"),
};
const SLOTS = Array.from({ length: 20 }, (_, index) => index + 1);

/** A replica whose state has this many chunks, and whose peers never answer. */
function start(chunks: number) {
  const frozen = new Set<object>();
  const read = { chunks: 0 };
  const freezeMachines = () => {
    let left = chunks;
    const image = {
      next: () => (left-- > 0 && ++read.chunks > 0 ? CHUNK : null),
      release: () => frozen.delete(image),
    };
    const keys = { next: () => ({ done: true }), return: () => frozen.delete(keys) };
    frozen.add(image).add(keys);
    return [{ name: "words", image, parts: { [Symbol.iterator]: () => keys } }];
  };
  const auditBudget = { set: () => undefined, periodMs: () => 1_000, burst: () => 1 };
  const audits = new Audits({
    context: { node: 1, group: 1, clock: { nowMs: () => 0 }, auditBudget, send: () => undefined, sender: () => null },
    view: { otherMembers: [2, 3], membership: { members: { voters: [1, 2, 3].map((node) => ({ node })) } } },
    applier: { appliedTo: 0, composite: { digest: 0, freezeMachines } },
    doubts: NO_DOUBTS,
    onDiverged: () => assert.fail("nothing differs"),
  } as never);
  let nowMs = 0;
  const turn = (...slots: number[]): void => {
    audits.beginTurn((nowMs += 100));
    for (const slot of slots) audits.batchApplied({ slot, bytes: ORDER } as never);
    audits.endTurn();
  };
  const assertComesToRest = (): void => {
    for (let turns = 0; turns < 200; turns++) turn();
    assert.deepEqual([audits.dueMs, frozen.size], [Infinity, 0]);
  };
  const listKept = (): number[] => SLOTS.filter((slot) => audits.find(slot) !== undefined);
  return { read, turn, listKept, assertComesToRest };
}

test("only the last eight audits are kept, and at rest none has a frozen state or a timer", () => {
  const { turn, listKept, assertComesToRest } = start(1);
  for (const slot of SLOTS) turn(slot);
  assert.deepEqual(listKept(), SLOTS.slice(-8));
  assertComesToRest();
});

test("a large state is read over many turns, and if audits pile up, the oldest and the two newest go on", () => {
  const { read, turn, listKept, assertComesToRest } = start(10);
  turn(...SLOTS);
  assert.deepEqual([read.chunks, listKept()], [4, [1, 19, 20]]);
  assertComesToRest();
  assert.equal(read.chunks, 30);
});

/** Digests that tell states apart by one number. That of node 1 is 0. */
const digestsOf = (state: number) => [[0, state]];

/** Node 1 among peers whose reports the test supplies. */
function startAmongPeers({ voters = [1, 2, 3], chunks = 0, isTrusted = false, leader = 2 } = {}) {
  const calls = new Calls();
  const composite = {
    digest: 0,
    auditedChanges: 0,
    freezeMachines: () => {
      let left = chunks;
      const image = { next: () => (left-- > 0 ? CHUNK : null), release: () => undefined };
      return [{ name: "words", image, parts: [] }];
    },
  };
  const send = (_from, to, { slot, wantsAnswer, isInDoubt }) =>
    calls.of(`${wantsAnswer ? "asks" : "answers"} ${to.join()}${isInDoubt ? " in doubt" : ""} about`)(slot);
  const auditBudget = { set: () => undefined, periodMs: () => 1_000, burst: () => 1 };
  const audits = new Audits({
    context: {
      node: 1,
      group: 1,
      clock: { nowMs: () => 0 },
      isTrusted,
      auditBudget,
      directory: {},
      send,
      sender: () => null,
    },
    view: {
      leader,
      otherLeader: 2,
      otherMembers: voters.filter((node) => node !== 1),
      membership: { members: membersOf(voters) },
    },
    applier: { appliedTo: 0, composite },
    doubts: NO_DOUBTS,
    onDiverged: ({ kind, peer }) => calls.of(`diverged ${kind}`)(peer),
  } as never);
  const apply = (slot: number, ...note: unknown[]): void =>
    audits.batchApplied({ slot, bytes: encodeBatch(0, [], [noteActivation(encodeTuple(note))]) } as never);
  const turn = (nowMs: number, ...slots: number[]): string[] => {
    audits.beginTurn(nowMs);
    for (const slot of slots) apply(slot, Scope.often, 0, []);
    audits.endTurn();
    return calls.take();
  };
  const report = (node: number, state: number, { incarnation = 7, ...fields } = {}): void =>
    audits.receive(senderOf(node, incarnation), { slot: 1, digests: digestsOf(state), ...fields } as never);
  const seal = (state: number): void => apply(50, Scope.none, 1, digestsOf(state));
  const isFrozen = (slot: number): boolean => (audits.find(slot)?.readKeys("words", 0, 1) ?? null) !== null;
  return { audits, calls, composite, apply, turn, report, seal, isFrozen };
}

test("rule 29: a replica agrees with a majority or a seal, and diverges if either has another state", () => {
  const verdictOf = ({ reports = {}, sealed = null, incarnation = 7, ...setup }): string => {
    const { audits, calls, turn, report, seal } = startAmongPeers(setup);
    turn(0, 1);
    for (const [node, state] of Object.entries(reports)) report(Number(node), state, { incarnation });
    if (sealed !== null) seal(sealed);
    return [
      ...calls.take(),
      ...(audits.agreedTo > 0 ? ["agrees"] : []),
      ...(audits.isSuspect ? ["doubts"] : []),
    ].join();
  };
  assertCases(verdictOf, [
    [{}, ""],
    [{ voters: [1] }, "agrees"],
    [{ reports: { 2: 0 } }, "agrees"],
    [{ reports: { 2: 0 }, incarnation: 8 }, ""],
    [{ reports: { 4: 0 } }, ""],
    [{ reports: { 2: 0 }, voters: [1, 2, 3, 4] }, ""],
    [{ reports: { 2: 0 }, voters: [2, 3, 4] }, ""],
    [{ reports: { 2: 1 } }, "doubts"],
    [{ reports: { 2: 1 }, isTrusted: true }, ""],
    [{ reports: { 2: 1, 3: 0 } }, "agrees"],
    [{ reports: { 2: 1, 3: 2 } }, "doubts"],
    [{ reports: { 2: 1, 3: 1 } }, "diverged minority 2"],
    [{ reports: { 2: 1, 3: 1 }, sealed: 1 }, "diverged minority 2"],
    [{ reports: { 2: 0 }, sealed: 1 }, "diverged sealed 2"],
    [{ reports: { 2: 0 }, sealed: 1, isTrusted: true }, "agrees"],
    [{ sealed: 0 }, "agrees"],
    [{ sealed: 1 }, "diverged sealed 2"],
    [{ sealed: 1, reports: { 3: 1 } }, "diverged sealed 3"],
    [{ sealed: 1, isTrusted: true }, ""],
  ]);
});

test("a note says which machines are audited, if any", () => {
  const { audits, apply } = startAmongPeers();
  const scopes = [Scope.none, Scope.often, Scope.all];
  for (const scope of scopes) apply(scope + 1, scope, 0, []);
  assert.deepEqual(
    scopes.map((scope) => audits.find(scope + 1)?.isFull),
    [undefined, false, true],
  );
});

test("an audit is judged and answered only once it is read; until then, a seal makes the state suspect", () => {
  const { audits, calls, turn, report, seal } = startAmongPeers({ chunks: 5 });
  turn(10, 1);
  report(2, 0, { wantsAnswer: true });
  assert.deepEqual([calls.take(), audits.agreedTo, audits.isSuspect, audits.dueMs], [[], 0, false, 10]);
  seal(0);
  assert.equal(audits.isSuspect, true);
  assert.deepEqual([turn(20), audits.agreedTo, audits.isSuspect], [[], 1, false]);
  report(2, 0, { wantsAnswer: true });
  report(3, 0);
  assert.deepEqual(calls.take(), ["answers 2 about 1"]);
});

test("an audit without a majority is sent again a few times, and one with a majority is not", () => {
  const { audits, turn, report } = startAmongPeers();
  const countSends = (fromMs: number): number =>
    Array.from({ length: 99 }, (_, index) => fromMs + 100 * (index + 1)).filter((ms) => turn(ms).length > 0).length;
  for (const slot of [1, 2]) {
    assert.deepEqual(turn(slot * 10_000, slot), [`asks 2,3 about ${slot}`]);
    assert.equal(countSends(slot * 10_000), 4);
  }
  turn(30_000, 3);
  report(2, 0, { slot: 3 });
  assert.ok(Number.isFinite(audits.dueMs), "its frozen state is released later");
  assert.equal(countSends(30_000), 0);
});

test("a replica in doubt asks again until it diverges after some seconds, and then audits nothing more", () => {
  const { audits, turn, report } = startAmongPeers();
  turn(0, 1);
  for (const nowMs of [1_000, 2_000, 3_000, 4_000]) turn(nowMs);
  report(2, 1);
  for (const nowMs of [5_000, 6_000]) assert.deepEqual(turn(nowMs), ["asks 2,3 in doubt about 1"]);
  assert.deepEqual([turn(15_000).at(-1), audits.isSuspect], ["diverged no-majority 2", false]);
  assert.deepEqual([turn(16_000, 2), audits.find(2)], [["asks 2,3 about 1"], undefined]);
});

test("a doubt ends by agreement at its slot or a later one, not at an earlier one", () => {
  const staysInDoubt = (slot: number): boolean => {
    const { audits, turn, report } = startAmongPeers();
    turn(0, 1, 2, 3);
    report(2, 1, { slot: 2 });
    report(3, 0, { slot });
    return audits.isSuspect;
  };
  assert.deepEqual([1, 2, 3].map(staysInDoubt), [true, false, false]);
});

test("the leader orders an audit at once for a peer in doubt", () => {
  const dueMsOf = ({ leader, isInDoubt }): number => {
    const { audits, report } = startAmongPeers({ leader });
    report(2, 0, { isInDoubt });
    return audits.plan.dueMs;
  };
  assertCases(dueMsOf, [
    [{ leader: 1, isInDoubt: true }, 0],
    [{ leader: 1, isInDoubt: false }, Infinity],
    [{ leader: 2, isInDoubt: true }, Infinity],
  ]);
});

test("the keys of an audit that is unfinished, in doubt or wrong can be read for longer", () => {
  const unfinished = startAmongPeers({ chunks: 9 });
  unfinished.turn(0, 1);
  unfinished.turn(5_000);
  assert.equal(unfinished.isFrozen(1), true);
  for (const dissenters of [[2], [2, 3]]) {
    const { audits, turn, report, isFrozen } = startAmongPeers();
    turn(0, 1);
    turn(4_000);
    for (const node of dissenters) report(node, 1);
    turn(5_000);
    turn(5_001, ...SLOTS.slice(1));
    assert.deepEqual([isFrozen(1), audits.find(2)], [true, undefined]);
  }
});

test("a snapshot ends all audits, doubts and divergence", () => {
  for (const dissenters of [[2], [2, 3]]) {
    const { audits, calls, apply, turn, report } = startAmongPeers({ chunks: 3 });
    for (const slot of [1, 2]) apply(slot, Scope.often, 0, []);
    for (const node of dissenters) report(node, 1);
    const first = audits.find(1)!;
    audits.reset();
    calls.take();
    assert.deepEqual(
      [turn(0), audits.isSuspect, audits.find(1), first.readKeys("words", 0, 1)],
      [[], false, undefined, null],
    );
    assert.deepEqual(turn(1, 3), ["asks 2,3 about 3"]);
  }
});

/** One of three voters, whose leader is node 2. Its state has ten chunks, and reading one takes a millisecond. */
function startWithCalls(node: number) {
  const time = { nowMs: 0, readMs: 0, longestTurnMs: 0 };
  const freezeMachines = () => {
    const next = () => (time.readMs === 10 ? null : (time.nowMs++, time.readMs++, CHUNK));
    return [{ name: "words", image: { next, release: () => undefined }, parts: null }];
  };
  const auditBudget = { set: () => undefined, periodMs: () => 1_000, burst: () => 1 };
  const clock = { nowMs: () => time.nowMs };
  const audits = new Audits({
    context: { node, group: 1, clock, auditBudget, send: () => undefined, sender: () => null },
    doubts: NO_DOUBTS,
    view: { leader: 2, otherMembers: [], membership: { members: membersOf([1, 2, 3]) } },
    applier: { appliedTo: 0, composite: { digest: 0, freezeMachines } },
    onDiverged: () => undefined,
  } as never);
  const turn = (...batches: Uint8Array[]): void => {
    const beganMs = time.nowMs;
    audits.beginTurn(beganMs);
    for (const bytes of batches) audits.batchApplied({ slot: 1, bytes } as never);
    audits.endTurn();
    time.longestTurnMs = Math.max(time.longestTurnMs, time.nowMs - beganMs);
  };
  /** Returns when the audit is complete. Without calls, the replica gets a turn only when it is due. */
  const finish = (hasCalls: boolean): number => {
    while (!audits.find(1)!.isComplete) {
      time.nowMs = hasCalls ? time.nowMs + 1 : Math.max(time.nowMs, audits.dueMs);
      turn(...(hasCalls ? [encodeBatch(0, [])] : []));
    }
    return time.nowMs;
  };
  const report = (from: number, state: number, isInDoubt = false): void =>
    audits.receive(senderOf(from), { slot: 1, digests: digestsOf(state), isInDoubt } as never);
  turn(encodeBatch(0, []), ORDER);
  return { time, turn, finish, report };
}

test("beside calls, the voters read a large state one after the other, for a quarter of the time", () => {
  for (const { what, node, reports = [], fromMs } of [
    { what: "the leader is first", node: 2, fromMs: 0 },
    { what: "a follower waits for the leader", node: 1, fromMs: 1_000 },
    { what: "it begins with the leader's report", node: 1, reports: [2], fromMs: 0 },
    { what: "the last waits for both", node: 3, reports: [2], fromMs: 2_000 },
    { what: "it begins with both reports", node: 3, reports: [1, 2], fromMs: 0 },
  ]) {
    const { time, finish, report } = startWithCalls(node);
    for (const from of reports) report(from, 0);
    const tookMs = finish(true) - fromMs;
    assert.ok(tookMs >= 30 && tookMs <= 45, `${what}: ${tookMs} ms`);
    assert.equal(time.longestTurnMs, 2, what);
  }
});

test("an audit no longer gives way once the calls end, or a difference is possible", () => {
  const seal = encodeBatch(0, [], [noteActivation(encodeTuple([Scope.none, 1, digestsOf(0)]))]);
  for (const { what, happen, hasCalls = true, msMax = 15 } of [
    { what: "no calls", happen: () => undefined, hasCalls: false, msMax: 110 },
    { what: "a peer is in doubt", happen: ({ report }) => report(2, 0, true) },
    { what: "two peers differ", happen: ({ report }) => (report(1, 0), report(2, 1)) },
    { what: "a replay meets the seal", happen: ({ turn }) => turn(seal) },
  ]) {
    const started = startWithCalls(3);
    happen(started);
    assert.ok(started.finish(hasCalls) <= msMax, what);
  }
});
