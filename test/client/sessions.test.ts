import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { LeaseClock, QuorateError } from "@quorate/base";
import { CLIENT_LIMITS } from "@quorate/client";
import { sessionCommands, sessionResults } from "@quorate/machine";
import { KnownOutcomes } from "../../packages/client/src/requests/settlement.ts";
import { Sessions } from "../../packages/client/src/sessions/sessions.ts";
import { TestClock } from "../test-clock.ts";
import { clientWithSession, NO_BYTES, settledAsApplied, track } from "./scripted-nodes.ts";

const TTL_MS = 9000;
const errorOf = (code) => new QuorateError(code, code, { outcome: "not-applied" });

/** The test answers the session commands in `sent`. */
function setUp(endsWithClient = true) {
  const clock = new TestClock();
  const leaseClock = new LeaseClock(clock);
  const outcomes = new KnownOutcomes(10);
  const sent = [];
  const send = (session, number, bytes, _timeoutMs, onEnd) => {
    const answer = (result) => (result instanceof Error ? onEnd(result, null) : onEnd(null, { bytes: result }));
    sent.push({
      ...sessionCommands.decode(bytes),
      session,
      number,
      firstSent: leaseClock.read(),
      clusterId: 0,
      answer,
    });
    return sent.at(-1);
  };
  const report = () => ({ code: "NO_LEADER", words: "No leader.", detail: {} });
  const common = { group: 1, clock, leaseClock, seed: 1, limits: CLIENT_LIMITS, ttlMs: TTL_MS, drift: 0.02 };
  const sessions = new Sessions({ ...common, outcomes, endsWithClient, send, report, wakeAt: () => undefined });
  return {
    clock,
    outcomes,
    sessions,
    sent,
    kinds: () => sent.map(({ kind }) => kind).join(" "),
    open(session = 7, clusterId = 0) {
      sessions.sessionForCalls();
      Object.assign(sent.at(-1), { clusterId }).answer(sessionResults.encodeOpened({ session, ttlMs: TTL_MS }));
      return sessions.find(session);
    },
    /** Returns in how many milliseconds the next run is due. */
    advance: (afterMs = 0) => (clock.freeze(afterMs), sessions.advance(clock.nowMs()) - clock.nowMs()),
  };
}

const renewed = (ttlMs = TTL_MS) => sessionResults.encodeRenewed({ ttlMs, expiresAtLogTimeMs: 0 });

test("no session is opened until it is needed, and all who need it share one request", async () => {
  const { clock, sessions, kinds, open, advance } = setUp();
  assert.deepEqual([advance(), kinds()], [Infinity, ""]);
  const { signal } = new AbortController();
  const waiters = [track(sessions.waitForSession({ signal })), track(sessions.waitForSession({}))];
  const session = open();
  await clock.settle();
  assert.ok(waiters.every(({ value }) => value === session));
  assert.deepEqual([kinds(), clock.timers, getEventListeners(signal, "abort")], ["open", 0, []]);
  sessions.handleSessionEnd(session);
  advance();
  assert.deepEqual([kinds(), session.isOver], ["open", true]);
});

test("a wait for a session names the cause at its deadline, but not when it is aborted", async () => {
  const { clock, sessions } = setUp();
  const waiters = [{ timeoutMs: 5 }, { signal: AbortSignal.abort() }].map((each) =>
    track(sessions.waitForSession(each)),
  );
  await clock.pass(5);
  assert.deepEqual([waiters[0].state, waiters[1].state], ["NO_LEADER not-applied", "ABORTED not-applied"]);
});

test("a refused request for a session is repeated after a pause under a new number; only DENIED ends the wait", async () => {
  const { clock, sessions, sent, kinds, advance } = setUp();
  const waiter = track(sessions.waitForSession({}));
  sent[0].answer(errorOf("OVERLOADED"));
  assert.deepEqual([advance(199), kinds()], [1, "open"]);
  assert.deepEqual([advance(1), kinds()], [Infinity, "open open"]);
  assert.notEqual(sent[1].number, sent[0].number);
  await clock.settle();
  assert.equal(waiter.state, "pending");
  sent[1].answer(errorOf("DENIED"));
  await clock.settle();
  assert.equal(waiter.state, "DENIED not-applied");
  sessions.rejectWaiters(errorOf("DENIED"));
  sessions.sessionForCalls();
  assert.equal(kinds(), "open open open");
});

test("a session id that the client has had before is not used again", () => {
  const { sessions, open } = setUp();
  sessions.handleSessionEnd(open(7));
  sessions.handleSessionEnd(open(8));
  assert.equal(open(7), null);
});

test("known outcomes are forgotten only if a session is known to come from another cluster", () => {
  for (const [clusterIds, isKept] of [
    [[5, 5], true],
    [[0, 5], true],
    [[5, 0], true],
    [[5, 6], false],
    [[5, 0, 6], false],
    [[5, 6, 6], true],
  ]) {
    const { outcomes, sessions, open } = setUp();
    const request = { session: 1, number: 1 };
    for (const [index, clusterId] of clusterIds.entries()) {
      outcomes.add(request, { outcome: "not-applied" });
      sessions.handleSessionEnd(open(index + 1, clusterId));
    }
    assert.equal(outcomes.findOutcome(request) !== null, isKept, String(clusterIds));
  }
});

test("at most two renewals wait for their answers, and a new session starts afresh", () => {
  const { sessions, sent, kinds, open, advance } = setUp();
  const session = open();
  for (let times = 0; times < 4; times++) advance(3000);
  assert.deepEqual([kinds(), sessions.sessionForCalls()], ["open renew renew", null]);
  sent[1].answer(errorOf("DENIED"));
  advance();
  assert.deepEqual([kinds(), session.isOver], ["open renew renew renew", false]);
  sessions.handleSessionEnd(session);
  const next = open(8);
  sessions.handleSessionEnd(session);
  sent[2].answer(errorOf("SESSION_ENDED"));
  assert.equal(sessions.sessionForCalls(), next);
  for (let times = 0; times < 4; times++) advance(3000);
  assert.equal(kinds(), "open renew renew renew open renew renew");
});

test("a caller that waits while the session may have expired gets it after the next renewal", async () => {
  const { clock, sessions, sent, kinds, open, advance } = setUp();
  const session = open();
  clock.freeze(TTL_MS);
  const waiter = track(sessions.waitForSession({}));
  advance();
  sent.at(-1).answer(renewed());
  await clock.settle();
  assert.deepEqual([waiter.value === session, kinds()], [true, "open renew"]);
});

test("a session whose opening took longer than its lifetime is still used for the waiting call", () => {
  const { clock, sessions, open } = setUp(false);
  sessions.sessionForCalls();
  clock.freeze(TTL_MS);
  const session = open();
  sessions.sessionForCalls();
  assert.equal(sessions.sessionForCalls(), session);
});

test("after close, no session is adopted or opened, and nobody waits for one", async () => {
  const { clock, sessions, kinds, open } = setUp();
  const waiter = track(sessions.waitForSession({}));
  sessions.close(() => undefined);
  assert.deepEqual([open(), sessions.sessionForCalls(), kinds()], [null, null, "open"]);
  await clock.settle();
  assert.equal(waiter.state, "CLOSED not-applied");
});

test("all who ask for one outcome share a query, and its answer is remembered", () => {
  const { sessions, sent, kinds, open } = setUp();
  const session = open();
  const number = session.nextNumber();
  const got = [];
  const ask = () => sessions.settle(session, number, (settled) => got.push(settled?.outcome ?? null));
  ask();
  sent[1].answer(errorOf("CLOSED"));
  ask();
  ask();
  assert.equal(session.releasedTo, 0);
  sent[2].answer(settledAsApplied());
  ask();
  assert.deepEqual([got, kinds()], [[null, "applied", "applied", "applied"], "open settle settle"]);
  assert.deepEqual([session.releasedTo, session.isOver], [1, false]);
});

test("an outcome is forgotten if the query fails because the session has ended", () => {
  for (const [endsFirst, code] of [
    [true, "CLOSED"],
    [false, "SESSION_ENDED"],
  ]) {
    const { sessions, sent, open } = setUp();
    const session = open();
    const got = [];
    sessions.settle(session, 1, (settled) => got.push(settled));
    if (endsFirst) session.end();
    sent[1].answer(errorOf(code));
    assert.deepEqual(got, [{ outcome: "forgotten" }]);
  }
});

test("settle throws the error of an applied request, also from memory after the client has closed", async () => {
  const { clock, client, node } = await clientWithSession();
  const { signal } = new AbortController();
  const settle = (number) => track(client.settle({ session: 7, number }, { signal }));
  const results = [settle(1), settle(2)];
  node.reply(node.sent("settle")[0], settledAsApplied("MACHINE_FAULT"));
  node.reply(node.sent("settle")[1], settledAsApplied());
  assert.deepEqual(getEventListeners(signal, "abort"), []);
  void client.close();
  results.push(settle(1), settle(2), settle(3));
  await clock.settle();
  assert.deepEqual(
    results.map(({ state }) => state),
    ["MACHINE_FAULT applied", "done", "MACHINE_FAULT applied", "done", "CLOSED not-applied"],
  );
});

test("settle asks nobody about a foreign session, and fails as unknown at its deadline", async () => {
  const { clock, client, node } = await clientWithSession();
  const settle = (request) => track(client.settle({ number: 1, ...request }, { timeoutMs: 5 }));
  const [foreign, otherGroup, late] = [{ session: 6 }, { session: 7, group: 2 }, { session: 7 }].map(settle);
  await clock.pass(5);
  assert.deepEqual([foreign.value.outcome, otherGroup.value.outcome], ["forgotten", "forgotten"]);
  assert.deepEqual([late.state, node.sent("settle").length], ["DEADLINE unknown", 1]);
});

test("a query for an outcome survives until the session is closed, and then reports it as forgotten", async () => {
  const { clock, client, node } = await clientWithSession();
  const result = track(client.settle({ session: 7, number: 1 }));
  const closing = track(client.close());
  await clock.settle();
  assert.deepEqual([result.state, closing.state], ["pending", "pending"]);
  node.reply(node.last("close"), NO_BYTES);
  await clock.settle();
  assert.deepEqual([result.value, closing.state, node.isClosed], [{ outcome: "forgotten" }, "done", true]);
});

test("settle fails if the node denies the query", async () => {
  const { clock, client, node } = await clientWithSession();
  const result = track(client.settle({ session: 7, number: 1 }));
  node.refuse(node.last("settle"), "DENIED");
  await clock.settle();
  assert.ok(result.error instanceof QuorateError);
});

test("a session of calls has one renewal under way, and asks for a longer life after it has expired under them", () => {
  const { sessions, sent, kinds, open, advance } = setUp(false);
  const session = open();
  session.nextNumber();
  for (let count = 0; count < 3; count++) advance(TTL_MS / 3);
  assert.equal(kinds(), "open renew");
  sessions.handleSessionEnd(session);
  sessions.sessionForCalls();
  assert.deepEqual([sent.at(-1).kind, sent.at(-1).ttlMs], ["open", 2 * TTL_MS]);
});
