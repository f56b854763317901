import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { sessionCommands } from "@quorate/machine";
import { frameOf, PromptReplica, scriptedPort } from "../scripted-socket.ts";

const replyOf = (revision) => ({ bytes: new Uint8Array(0), revision, logTimeMs: 0 });
const callOf = (number, fields = {}) => frameOf("call", number, { number, ...fields });

/** `seen` has a list of numbers for each run, a number for each single call, and `read` for each read. */
function setUp({ takesRuns = true, limits = {}, refusesAtOnce = 0 } = {}) {
  const seen = [];
  const runs = [];
  const replica = Object.assign(new PromptReplica(), {
    submit({ number }, _releasedTo, _machine, _command, done) {
      if (number !== refusesAtOnce) seen.push(number);
      else done(new QuorateError("OVERLOADED", "too many bytes", { outcome: "not-applied" }));
    },
    submitRun(calls, done) {
      if (takesRuns) seen.push(calls.map(({ request }) => request.number));
      if (takesRuns) runs.push({ calls, done });
      return takesRuns;
    },
    read: () => seen.push("read"),
  });
  const { clock, connect } = scriptedPort({ replica: () => replica, limits });
  return { clock, client: connect(), seen, runs };
}

test("a run ends where the session, the address or the numbers change, and before any other request", () => {
  const renewal = { machine: "session", command: sessionCommands.encodeRenew() };
  for (const [third, expected] of [
    [callOf(3), [[1, 2, 3, 4, 5]]],
    [callOf(3, { session: 9 }), [[1, 2], 3, [4, 5]]],
    [callOf(3, { machine: "kv@2" }), [[1, 2], 3, [4, 5]]],
    [callOf(3, { number: 7 }), [[1, 2], 7, [4, 5]]],
    [callOf(3, { isPatient: true }), [[1, 2], 3, [4, 5]]],
    [callOf(3, renewal), [[1, 2], 3, [4, 5]]],
    [frameOf("read", 3), [[1, 2], "read", [4, 5]]],
  ]) {
    const { client, seen } = setUp();
    client.say(callOf(1), callOf(2), third, callOf(4), callOf(5));
    assert.deepEqual(seen, expected);
  }
});

test("urgent calls and openings of sessions are in no run", () => {
  const { client, seen } = setUp();
  const renewal = { machine: "session", command: sessionCommands.encodeRenew() };
  client.say(callOf(1, renewal), callOf(2, renewal), callOf(3, { session: 0 }), callOf(4, { session: 0 }));
  assert.deepEqual(seen, [1, 2, 3, 4]);
});

test("the calls to several groups make a run for each, and each call keeps what it releases", () => {
  const { client, seen, runs } = setUp();
  client.say(
    ...[1, 11, 2, 12].map((number, index) => callOf(index + 1, { number, group: 1 + (index % 2), releasedTo: index })),
  );
  assert.deepEqual(seen, [
    [1, 2],
    [11, 12],
  ]);
  assert.deepEqual(
    runs[1].calls.map(({ releasedTo }) => releasedTo),
    [1, 3],
  );
});

test("each call of a run gets its own answer, unless it was cancelled", async () => {
  const { clock, client, runs } = setUp();
  client.say(...[1, 2, 3, 4, 5].map((number) => callOf(number)));
  client.say(frameOf("cancel", 5));
  runs[0].done(0, null, [replyOf(10), replyOf(20)]);
  runs[0].done(2, new QuorateError("REFUSED", "no", { outcome: "not-applied" }), []);
  runs[0].done(3, null, [replyOf(40), replyOf(50)]);
  await clock.settle();
  assert.deepEqual(
    client.take().map(({ id, revision, code }) => `${id} ${revision ?? code}`),
    ["1 10", "2 20", "3 REFUSED", "4 40"],
  );
});

test("each call of a run counts against the limit of its connection", async () => {
  const { clock, client, seen } = setUp({ limits: { inFlightMax: 3 } });
  client.say(...[1, 2, 3, 4, 5].map((number) => callOf(number)));
  await clock.settle();
  assert.deepEqual([seen, client.takeShort()], [[[1, 2, 3]], ["4 OVERLOADED", "5 OVERLOADED"]]);
});

test("if a replica declines a run and refuses one of its calls at once, no later call overtakes that one", async () => {
  const { clock, client, seen } = setUp({ takesRuns: false, refusesAtOnce: 2 });
  client.say(callOf(1), callOf(2), callOf(3), callOf(4, { machine: "lock" }));
  await clock.settle();
  assert.deepEqual([seen, client.takeShort()], [[1], ["2 OVERLOADED", "3 OVERLOADED", "4 OVERLOADED"]]);
});

test("no call overtakes a refused one although the connection has refused a later call of the same run", async () => {
  const { clock, client, seen } = setUp({ takesRuns: false, refusesAtOnce: 1, limits: { inFlightMax: 3 } });
  client.say(...[1, 2, 3, 4, 5].map((number) => callOf(number)));
  await clock.settle();
  assert.deepEqual([seen, client.takeShort()], [[], [1, 2, 3, 4, 5].map((id) => `${id} OVERLOADED`)]);
});
