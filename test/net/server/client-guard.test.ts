import assert from "node:assert/strict";
import { test } from "node:test";
import { SESSION_MACHINE, sessionCommands, sessionResults } from "@quorate/machine";
import { CloseCode, guardClient } from "@quorate/net";
import { decodeClientFrames, decodeClientHello, encodeClientFrames, encodeServerFrames } from "@quorate/net/codec";
import { createCounters } from "../../../packages/net/src/counters.ts";
import { OPENINGS_MAX, REPEATED_ID_MIN } from "../../../packages/net/src/server/client-guard.ts";
import { frameOf, GARBAGE, ignore, ScriptedClient } from "../scripted-socket.ts";

const sessionCall = (id, command, fields = {}) => frameOf("call", id, { machine: SESSION_MACHINE, command, ...fields });
const opening = (id, fields = {}) =>
  sessionCall(id, sessionCommands.encodeOpen({ ttlMs: 5000 }), { session: 0, number: 100 + id, ...fields });

/** The test plays both the client and the port behind the guard. Only the token `good` is admitted. */
function setUp(changes = {}, saysHello = true) {
  const [client, passed, counted, turn, ends] = [new ScriptedClient(), [], [], [], []];
  const rights = {
    isAdmin: false,
    isCurrent: () => true,
    findRefusal: ({ kind }) => (kind === "members" ? { message: "forbidden" } : null),
    countSession: (...all) => counted.push(all.join(" ")) > 0,
    ...changes,
  };
  const port = guardClient(client.make, {
    access: { admit: (credential) => (credential === "good" ? rights : "unknown token") },
    owner: null,
    counters: createCounters(),
    limits: { clientFrameBytesMax: 1000, clientQueueBytesMax: 100 },
    endOfTurn: (run) => turn.push(run),
  })({ alive: ignore, closed: (end) => ends.push(end), message: (bytes) => passed.push(bytes) });
  if (saysHello) {
    client.hello("c", "good");
    passed.length = 0;
  }
  const answer = (...frames) => {
    port.send(encodeServerFrames(frames));
    client.take();
    for (const run of turn.splice(0)) run();
  };
  return {
    ...{ client, port, rights, passed, counted, ends, answer },
    /** The ids of the frames in each message that has reached the port since the last call. */
    takeIds: () =>
      passed.splice(0).map((bytes) =>
        decodeClientFrames(bytes)
          .map(({ id }) => id)
          .join(" "),
      ),
    grant: (id, session = 4) =>
      answer({
        kind: "reply",
        id,
        revision: 1,
        logTimeMs: 0,
        bytes: sessionResults.encodeOpened({ session, ttlMs: 3000 }),
      }),
    refuse: (id) =>
      answer({ kind: "error", id, code: "NO_LEADER", outcome: "not-applied", settled: false, message: "", leader: 3 }),
  };
}

test("the port gets a hello without the token, and nothing from a client with an unknown token", () => {
  const [admitted, denied] = [setUp({}, false), setUp({}, false)];
  admitted.client.hello("c", "good");
  assert.deepEqual(admitted.passed.map(decodeClientHello), [{ cluster: "c", credential: "" }]);
  denied.client.hello("c", "bad").hello("c", "good");
  assert.deepEqual([denied.passed, denied.client.ends], [[], [CloseCode.denied]]);
});

test("bytes that cannot be decoded are left to the port, which can also send, close and terminate", () => {
  for (const saysHello of [false, true]) {
    const { client, port, passed, ends } = setUp({}, saysHello);
    client.receive(GARBAGE);
    port.send(GARBAGE);
    port.close(CloseCode.badFrame, "");
    port.terminate();
    client.end();
    assert.equal(ends.length, 1);
    assert.deepEqual([passed, client.sent, client.ends], [[GARBAGE], [GARBAGE], [CloseCode.badFrame, "terminated"]]);
  }
});

test("only the allowed frames of a message reach the port", () => {
  const { client, takeIds, counted } = setUp();
  client.say(frameOf("read", 1), frameOf("members", 2), frameOf("call", 3, { session: 0 })).say(frameOf("members", 4));
  assert.deepEqual([takeIds(), client.takeShort(), counted], [["1 3"], ["2 DENIED", "4 DENIED"], []]);
});

test("once the rights have changed, nothing passes in either direction, and the connection is closed once", () => {
  for (const sendsFirst of [false, true]) {
    const { client, port, rights, passed } = setUp();
    rights.isCurrent = () => false;
    if (sendsFirst) port.send(GARBAGE);
    client.say(frameOf("read", 1));
    port.send(GARBAGE);
    assert.deepEqual([passed, client.sent, client.ends], [[], [], [CloseCode.goingAway]]);
  }
});

test("ids must ascend in each of their two ranges, except in cancellations and extensions", () => {
  const ping = (id) => frameOf("ping", id);
  for (const [frames, isValid] of [
    [[ping(2), ping(2)], false],
    [[ping(2), ping(1)], false],
    [[ping(REPEATED_ID_MIN), ping(1), ping(REPEATED_ID_MIN + 1)], true],
    [[ping(2), frameOf("cancel", 2), frameOf("more", 1, { bytes: 1 })], true],
  ]) {
    const { client, passed } = setUp();
    client.say(...frames);
    assert.deepEqual([passed.length, client.ends], isValid ? [1, []] : [0, [CloseCode.badFrame]]);
  }
});

test("a call in a foreign session ends as unknown, unless an admin sends it", () => {
  for (const isAdmin of [false, true]) {
    const { client, takeIds, counted } = setUp({ isAdmin });
    client.say(sessionCall(1, sessionCommands.encodeRenew()));
    const told = client.take().map(({ code, outcome, settled }) => `${code} ${outcome} ${settled}`);
    assert.deepEqual([takeIds(), told, counted], isAdmin ? [["1"], [], []] : [[], ["SESSION_ENDED unknown true"], []]);
  }
});

test("calls wait for the openings in their own group, and then only those of the client's sessions pass", () => {
  const { client, takeIds, grant, answer } = setUp();
  client.say(opening(1), opening(2, { group: 2 }));
  client.say(frameOf("call", 3), frameOf("call", 4, { session: 5 }), frameOf("call", 5, { group: 2 }));
  client.say(frameOf("call", 6, { group: 3 }));
  assert.deepEqual([takeIds(), client.takeShort()], [["1 2"], ["6 SESSION_ENDED"]]);
  answer({ kind: "leaders", leaders: [] }, { kind: "pong", id: 9 });
  assert.deepEqual(takeIds(), []);
  grant(1);
  assert.deepEqual([takeIds(), client.takeShort()], [["3"], ["4 SESSION_ENDED"]]);
  grant(2);
  assert.deepEqual([takeIds(), client.takeShort()], [["5"], []]);
});

test("a call that has waited for its session is rewritten by the client's rights like any other", () => {
  const narrow = (frame) => (frame.session === 4 ? { ...frame, machine: `${frame.machine} as narrowed` } : frame);
  const { client, passed, grant } = setUp({ narrow });
  const call = (id) => frameOf("call", id, { session: 4, machine: "m" });
  client.say(opening(1), call(2));
  passed.length = 0;
  grant(1);
  client.say(call(3));
  assert.deepEqual(
    passed.flatMap((bytes) => decodeClientFrames(bytes)).map(({ id, machine }) => [id, machine]),
    [
      [2, "m as narrowed"],
      [3, "m as narrowed"],
    ],
  );
});

test("the calls of a session get the error of its opening, until a later opening succeeds", () => {
  const { client, grant, refuse } = setUp();
  client.say(opening(1), opening(2), frameOf("call", 3, { session: 5 }));
  refuse(1);
  grant(2);
  assert.deepEqual(
    client.take().map(({ id, code, leader }) => [id, code, leader]),
    [[3, "NO_LEADER", 3]],
  );
  client.say(opening(4), frameOf("call", 5, { session: 5 }));
  grant(4);
  assert.deepEqual(client.takeShort(), ["5 SESSION_ENDED"]);
});

test("a cancelled opening proves no session, and no call waits for it", () => {
  const { client, grant } = setUp();
  client.say(opening(1), frameOf("cancel", 1));
  client.say(frameOf("call", 2));
  assert.deepEqual(client.takeShort(), ["2 SESSION_ENDED"]);
  grant(1);
  client.say(frameOf("call", 3));
  assert.deepEqual(client.takeShort(), ["3 SESSION_ENDED"]);
});

test("a call of a proven session passes once the last other opening in its group is cancelled", () => {
  const { client, takeIds, grant, answer } = setUp();
  client.say(opening(1), opening(2), frameOf("call", 3));
  grant(1);
  client.say(frameOf("cancel", 2));
  answer();
  assert.deepEqual(takeIds(), ["1 2", "2", "3"]);
});

test("waiting calls are limited in size, and make room when they pass", () => {
  const { client, grant } = setUp();
  const call = (id, size, session = 4) => frameOf("call", id, { session, command: new Uint8Array(size) });
  client.say(opening(1), call(2, 100), call(3, 701), call(4, 700));
  assert.deepEqual(client.takeShort(), ["3 OVERLOADED"]);
  grant(1);
  client.say(opening(5), call(6, 1000, 5));
  assert.deepEqual(client.takeShort(), []);
});

test("no call overtakes one that waits for its session, or that found no room to wait", () => {
  const { client, grant, takeIds } = setUp();
  const call = (id, number, size = 0) => frameOf("call", id, { number, releasedTo: 0, command: new Uint8Array(size) });
  client.say(opening(1), opening(2), call(3, 1));
  grant(1);
  client.say(call(4, 2), call(5, 3, 1000), call(6, 4));
  assert.deepEqual(client.takeShort(), ["5 OVERLOADED", "6 OVERLOADED"]);
  grant(2, 5);
  client.say(call(7, 5), call(8, 3, 1000));
  assert.deepEqual([client.takeShort(), takeIds()], [["7 OVERLOADED"], ["1 2", "3 4", "8"]]);
});

test("waiting calls are dropped when the connection ends, from either side", () => {
  for (const end of [(client) => client.end(), (client) => client.say(frameOf("ping", 1))]) {
    const { client, takeIds, grant } = setUp();
    end(client.say(opening(1), frameOf("call", 2)));
    grant(1);
    client.say(frameOf("read", 3));
    assert.deepEqual(takeIds(), ["1"]);
  }
});

test("a session counts with the requested lifetime, then with the granted one, and again with each session command", () => {
  const { client, counted, grant, takeIds } = setUp();
  client.say(opening(1), opening(2, { command: GARBAGE }), opening(3, { command: sessionCommands.encodeRenew() }));
  grant(1);
  client.say(frameOf("call", 4), frameOf("call", 5), sessionCall(6, sessionCommands.encodeRenew()));
  assert.deepEqual(takeIds(), ["1 2 3", "4 5 6"]);
  assert.deepEqual(counted, ["1 101 5000", "1 102 0", "1 103 0", "1 101 3000", "1 101 3000"]);
});

test("beyond the token's limit of sessions, an opening and the calls that depend on it are overloaded", () => {
  const { client, passed } = setUp({ countSession: () => false });
  client.say(opening(1), frameOf("call", 2));
  assert.deepEqual([passed, client.takeShort()], [[], ["1 OVERLOADED", "2 OVERLOADED"]]);
});

test("a connection may have OPENINGS_MAX openings, and gets no refusals after it was closed for more", () => {
  const { client } = setUp();
  const first = opening(1);
  client.say(...Array.from({ length: OPENINGS_MAX }, (_, index) => ({ ...first, id: index + 1 })));
  assert.deepEqual(client.ends, []);
  client.say(opening(OPENINGS_MAX + 1), frameOf("members", OPENINGS_MAX + 2));
  assert.deepEqual([client.ends, client.sent], [[CloseCode.goingAway], []]);
});

test("refusals are sent up to the limit of the queue, and beyond it the client is closed", () => {
  const { client } = setUp();
  for (client.queuedBytes of [100, 101]) client.say(frameOf("members", client.queuedBytes));
  assert.deepEqual([client.takeShort(), client.ends], [["100 DENIED"], [CloseCode.slow]]);
});

test("the rights are checked for each of the calls that share an item", () => {
  const findRefusal = ({ command }) => (command?.[0] === 3 ? { message: "forbidden" } : null);
  const { client, takeIds, grant } = setUp({ findRefusal });
  client.say(opening(1));
  grant(1);
  takeIds();
  const calls = [2, 3, 4].map((id) => frameOf("call", id, { session: 4, number: id, command: Uint8Array.of(id) }));
  client.receive(encodeClientFrames(calls));
  assert.deepEqual(takeIds(), ["2 4"]);
  assert.deepEqual(
    client.take().map(({ id, code }) => [id, code]),
    [[3, "DENIED"]],
  );
});
