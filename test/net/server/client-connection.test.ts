import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { CloseCode, NET_LIMITS } from "@quorate/net";
import { frameOf, GARBAGE, ignore, PromptReplica, ScriptedClient, scriptedPort } from "../scripted-socket.ts";

const replyOf = (size = 0) => ({ bytes: new Uint8Array(size), revision: 1, logTimeMs: 0 });
const errorOf = (code, detail = {}, request = null) =>
  new QuorateError(code, code, { outcome: "not-applied", detail, request });

function setUp(options = {}) {
  const world = scriptedPort(options);
  const client = world.connect();
  /** Sends the frames, and returns what has arrived by the end of the turn. */
  const exchange = async (...frames) => {
    if (frames.length > 0) client.say(...frames);
    await world.clock.settle();
    return client.takeShort();
  };
  return { ...world, client, exchange };
}

test("a client is closed if its hello or its next message is late, and counted accordingly", async () => {
  const { clock, port, accept, connect } = scriptedPort({ limits: { clientHelloMs: 2000, clientSilenceMs: 4000 } });
  const clients = [accept(), connect(), connect()];
  const states = [];
  for (const ms of [1999, 1, 1999, 1]) {
    await clock.pass(ms);
    clients[2].events.alive();
    states.push(clients.map(({ ends }) => ends.length).join(""));
  }
  assert.deepEqual(states, ["000", "200", "200", "220"]);
  assert.deepEqual([clients[0].ends, clients[0].sent], [[CloseCode.silent, "terminated"], []]);
  assert.deepEqual(port.counters(), {
    "closed-silent-clients": 1,
    "connections-accepted": 3,
    "refused-without-hello": 1,
  });
});

test("a client gets the addresses again once after each change", async () => {
  const endpoints = new Map([[1, "ws://a"]]);
  const { clock, client } = setUp({ endpoints });
  for (const [change, frames] of [
    [ignore, []],
    [() => endpoints.set(2, "ws://b"), ["endpoints"]],
    [ignore, []],
    [() => endpoints.set(1, "ws://c"), ["endpoints"]],
  ]) {
    change();
    await clock.pass(1000);
    assert.deepEqual(client.takeShort(), frames);
  }
});

test("a client that was told of no cluster learns its id before any reply", async () => {
  let [clusterId, reads] = [0, 0];
  const { exchange } = setUp({ clusterId: () => ((reads += 1), clusterId) });
  clusterId = 5;
  assert.deepEqual(await exchange(frameOf("status", 1)), ["cluster", "leaders", "1 status"]);
  const before = reads;
  assert.deepEqual([await exchange(frameOf("status", 2)), reads], [["2 status"], before]);
});

test("the id of an open request or watch must not be used again, and nothing after that is handled", async () => {
  for (const [first, second] of [
    ["call", "read"],
    ["watch", "call"],
    ["node-request", "watch"],
    ["snapshot", "node-request"],
  ]) {
    const { port, replica, client, exchange } = setUp({ answerNodeRequest: ignore });
    client.say(frameOf(first, 1));
    const asked = replica.asked.length;
    assert.deepEqual(await exchange(frameOf("ping", 9), frameOf(second, 1), frameOf("call", 2)), ["9 pong"]);
    client.say(frameOf("call", 3)).receive(GARBAGE).end();
    assert.deepEqual([client.ends, replica.asked.length, port.connections()], [[CloseCode.badFrame], asked, 0]);
    assert.equal(port.counters()["bad-frames"], 1);
    assert.ok(replica.watchers.every(({ isClosed }) => isClosed));
  }
});

test("the reply to the last open call is sent at once, together with the earlier ones", async () => {
  const { replica, client, exchange } = setUp();
  await exchange(frameOf("call", 1), frameOf("call", 2));
  const arrived = replica.asked.map(({ done }) => (done(null, replyOf()), client.takeShort()));
  assert.deepEqual(arrived, [[], ["1 reply", "2 reply"]]);
  assert.deepEqual(await exchange(), []);
});

test("nothing is sent or read again for a connection that has ended", async () => {
  const { replica, client, exchange } = setUp({ limits: { readHighWaterBytes: 1 } });
  client.say(frameOf("read", 1), frameOf("call", 2), frameOf("ping", 3));
  client.queuedBytes = 2;
  replica.asked[0].done(null, replyOf());
  client.end();
  replica.asked[1].done(null, replyOf());
  client.events.drained();
  assert.deepEqual([await exchange(), replica.asked.length, client.ends], [[], 2, []]);
});

test("requests are accepted up to the limits for their number and bytes, and a single one may have any size", async () => {
  const { replica, exchange } = setUp({ limits: { inFlightMax: 3, inFlightBytesMax: 10 } });
  const call = (id, size) => frameOf("call", id, { command: new Uint8Array(size) });
  const read = (id, size) => frameOf("read", id, { query: new Uint8Array(size) });
  assert.deepEqual(await exchange(call(1, 50), read(2, 0), frameOf("node-request", 3)), [
    "2 OVERLOADED",
    "3 OVERLOADED",
  ]);
  replica.asked[0].done(null, replyOf());
  assert.deepEqual(await exchange(read(1, 6), call(2, 5), call(3, 4), call(4, 0), call(5, 0)), [
    "1 reply",
    "2 OVERLOADED",
    "5 OVERLOADED",
  ]);
});

const numberedCall = (id, number, rest = {}) => frameOf("call", id, { session: 7, number, releasedTo: 0, ...rest });

for (const { what, error = errorOf("NO_LEADER"), first = {}, next = {}, waitMs = 0, isRefused = false } of [
  { what: "is refused after NO_LEADER", isRefused: true },
  { what: "is refused after OVERLOADED", error: errorOf("OVERLOADED"), isRefused: true },
  { what: "passes after a final refusal", error: errorOf("DISK_FULL") },
  { what: "passes after a refusal by the log", error: errorOf("REFUSED", { revision: 0 }, { session: 7, number: 1 }) },
  { what: "passes if it is urgent", next: { machine: "quorate.catalog" } },
  { what: "passes after the refusal of an urgent one", first: { machine: "quorate.catalog" } },
  { what: "passes if it is of another session", next: { session: 8 } },
  { what: "passes in a keyed group", first: { group: 2 }, next: { group: 2 } },
  { what: "passes if it releases the refused one", next: { releasedTo: 1 } },
  { what: "passes long after a refusal", waitMs: 90_000 },
]) {
  test(`the next call ${what}`, async () => {
    const { replica } = scriptedPort();
    const { clock, exchange } = setUp({ replica: () => replica, limits: { clientSilenceMs: 100_000 } });
    await exchange(numberedCall(1, 1, first));
    replica.asked[0].done(error);
    await clock.pass(waitMs);
    await exchange();
    assert.deepEqual(await exchange(numberedCall(2, 2, next)), isRefused ? [`2 ${error.code}`] : []);
  });
}

test("calls pass again once the client goes back, even if it has given up the first that was refused", async () => {
  const { replica, exchange } = setUp();
  await exchange(numberedCall(1, 1));
  replica.asked.pop().done(errorOf("NO_LEADER"));
  assert.deepEqual(await exchange(numberedCall(2, 2)), ["1 NO_LEADER", "2 NO_LEADER"]);
  assert.deepEqual(await exchange(numberedCall(3, 2), numberedCall(4, 3)), []);
  assert.equal(replica.asked.length, 2);
});

test("a client gets one part of a snapshot at a time", async () => {
  const { replica, exchange } = setUp();
  assert.deepEqual(
    [await exchange(frameOf("snapshot", 1), frameOf("snapshot", 2)), replica.snapshots.length],
    [["2 OVERLOADED"], 1],
  );
});

test("watches have a limit and a counter of their own", async () => {
  const { port, exchange } = setUp({ limits: { watchesMax: 2, inFlightMax: 1 } });
  const frames = ["call", "watch", "watch", "watch", "watch", "read"].map((kind, index) => frameOf(kind, index + 1));
  assert.deepEqual(await exchange(...frames), ["4 OVERLOADED", "5 OVERLOADED", "6 OVERLOADED"]);
  assert.deepEqual([port.counters()["refused-watches"], port.counters()["refused-in-flight"]], [2, 1]);
  assert.deepEqual(await exchange(frameOf("cancel", 2), frameOf("watch", 7)), []);
});

test("a cancelled request gets no answer, and its id is free afterwards", async () => {
  const answers = [];
  const { replica, exchange } = setUp({ answerNodeRequest: (_topic, _content, done) => answers.push(done) });
  const frames = [frameOf("call", 1), frameOf("snapshot", 2), frameOf("node-request", 3)];
  const answerAll = () => {
    replica.asked.pop().done(null, replyOf());
    replica.snapshots.pop().done(errorOf("COMPACTED"));
    answers.pop()(null, new Uint8Array(0));
  };
  await exchange(...frames, ...frames.map(({ id }) => frameOf("cancel", id)));
  answerAll();
  assert.deepEqual(await exchange(frameOf("cancel", 1), ...frames), []);
  answerAll();
  assert.deepEqual(await exchange(), ["1 reply", "2 COMPACTED", "3 reply"]);
});

test("changes of members, upgrades and node requests go to their own handlers, and are refused by default", async () => {
  const replica = Object.assign(new PromptReplica(), { activate: (_force, done) => done(errorOf("NOT_ACTIVE")) });
  const frames = [frameOf("members", 1), frameOf("activate", 2), frameOf("node-request", 3)];
  assert.deepEqual(await setUp({ replica: () => replica }).exchange(...frames), [
    "1 DENIED",
    "2 NOT_ACTIVE",
    "3 BAD_COMMAND",
  ]);
  assert.deepEqual(await setUp({ changeMembers: (_change, done) => done(null) }).exchange(frames[0]), ["1 reply"]);
});

test("an error is final only if it names both a request and a revision, and its own hint counts first", async () => {
  const request = { session: 4, number: 1 };
  for (const [error, settled, leader] of [
    [errorOf("BURNT", { revision: 3 }, request), true, 2],
    [errorOf("NO_LEADER", { leader: 3 }, request), false, 3],
    [errorOf("TOO_STALE", { revision: 3 }), false, 2],
  ]) {
    const { clock, replica, client } = setUp();
    client.say(frameOf("call", 1));
    replica.asked[0].done(error);
    await clock.settle();
    const [frame] = client.take();
    assert.deepEqual([frame.settled, frame.leader], [settled, leader]);
  }
});

test("above the high-water mark, only successful reads wait for the queue to drain", async () => {
  const { replica, client, exchange } = setUp({ limits: { readHighWaterBytes: 10 } });
  client.say(frameOf("read", 1), frameOf("read", 2), frameOf("read", 3), frameOf("call", 4));
  client.queuedBytes = 10;
  for (const [index, error] of [null, null, errorOf("TOO_STALE"), null].entries())
    replica.asked[index].done(error, replyOf(1));
  assert.deepEqual(await exchange(), ["1 reply", "3 TOO_STALE", "4 reply"]);
});

test("a delayed read runs again if the socket takes the replies before it at once, and so never drains", async () => {
  const { port, replica, client, exchange } = setUp({ limits: { readHighWaterBytes: 10 } });
  client.say(frameOf("read", 1), frameOf("read", 2));
  for (const { done } of replica.asked.splice(0)) done(null, replyOf(11));
  assert.deepEqual(await exchange(), ["1 reply"]);
  assert.deepEqual([replica.asked.length, port.openRequests()], [1, 1]);
});

test("the oldest delayed read is answered, although a newer reply has filled the queue again", async () => {
  const { replica, client, exchange } = setUp({ limits: { readHighWaterBytes: 10 } });
  client.queuedBytes = 11;
  client.say(frameOf("read", 1), frameOf("read", 2));
  for (const { done } of replica.asked.splice(0).reverse()) done(null, replyOf(1));
  client.events.drained();
  for (const { done } of replica.asked.splice(0)) done(null, replyOf(1));
  assert.deepEqual(await exchange(), ["1 reply"]);
});

test("a delayed read runs again if those before it are cancelled, whether they wait or run", () => {
  const { replica, client } = setUp({ limits: { readHighWaterBytes: 10 } });
  client.queuedBytes = 11;
  client.say(frameOf("read", 1), frameOf("read", 2), frameOf("read", 3));
  for (const { done } of replica.asked.splice(0)) done(null, replyOf(11));
  client.say(frameOf("cancel", 1));
  client.queuedBytes = 0;
  client.events.drained();
  client.say(frameOf("cancel", 2));
  replica.asked.shift().done(null, replyOf(11));
  assert.equal(replica.asked.length, 1);
});

test("a delayed read is dropped if it was cancelled, and refused if its replica is gone", async () => {
  let replica = Object.assign(new PromptReplica(), { leader: 0 });
  const { client, exchange } = setUp({ replica: () => replica, limits: { readHighWaterBytes: 10, inFlightMax: 2 } });
  client.queuedBytes = 11;
  client.say(frameOf("read", 1), frameOf("read", 2));
  for (const { done } of replica.asked) done(null, replyOf());
  client.say(frameOf("cancel", 1));
  replica = null;
  client.events.drained();
  assert.deepEqual(await exchange(), ["2 NOT_FORMED"]);
});

test("a client that takes its replies too slowly is closed", async () => {
  const { port, client, exchange } = setUp();
  client.queuedBytes = NET_LIMITS.clientQueueBytesMax + 1;
  assert.deepEqual([await exchange(frameOf("ping", 1)), client.ends, port.connections()], [[], [CloseCode.slow], 0]);
});

test("a reply that cannot be encoded closes its connection", async () => {
  const { replica, client, exchange } = setUp();
  client.say(frameOf("call", 1));
  replica.asked[0].done(null, { ...replyOf(), revision: Symbol("no number") });
  assert.deepEqual([await exchange(), client.ends], [[], [CloseCode.failed]]);
});

test("a watch waits while the send queue is at its high-water mark, and a refused one frees its id", async () => {
  const { replica, client, exchange } = setUp({ limits: { watchHighWaterBytes: 10 } });
  replica.watchError = errorOf("COMPACTED");
  assert.deepEqual(await exchange(frameOf("watch", 1)), ["1 COMPACTED"]);
  replica.watchError = null;
  client.queuedBytes = 10;
  client.say(frameOf("watch", 1));
  replica.watchers[0].events.push(new Uint8Array(1));
  assert.deepEqual(await exchange(), []);
  client.queuedBytes = 9;
  client.events.drained();
  assert.deepEqual(await exchange(), ["1 event"]);
});

test("a watch that has failed frees its id, and one that was cancelled while it started gets no refusal", async () => {
  const starts = [];
  const replica = Object.assign(new PromptReplica(), { watch: (...all) => starts.push(all.at(-1)) });
  const { client, exchange } = setUp({ replica: () => replica });
  client.say(frameOf("watch", 1), frameOf("watch", 2), frameOf("cancel", 2));
  starts[0](null, { pull: () => assert.fail("replaced"), close: ignore });
  starts[1](errorOf("TOO_STALE"));
  assert.deepEqual(await exchange(), ["1 watch-ended"]);
  assert.deepEqual([await exchange(frameOf("watch", 1)), client.ends], [[], []]);
});

test("the port accepts clients up to its limits, and an unknown address has none", () => {
  const { port, accept } = scriptedPort({ limits: { connectionsMax: 5, connectionsPerAddressMax: 2 } });
  const clients = ["a", "a", "a", undefined, undefined, undefined, "b"].map((address) => accept(address));
  assert.equal(clients.map(({ ends }) => ends.length).join(""), "0010001");
  for (const index of [0, 2, 3]) clients[index].end();
  assert.deepEqual([accept("a").ends, accept("a").ends, port.connections()], [[], [CloseCode.overloaded], 4]);
});

test("the connections of nodes do not count against the limit, which a refused client learns by name", () => {
  const { port, accept } = scriptedPort({ limits: { connectionsMax: 1 } });
  port.acceptNode(new ScriptedClient().make);
  assert.deepEqual(accept().ends, []);
  assert.match(accept().reason, /limit connectionsMax/u);
});

test("one timer checks all connections, and only while there are some", async () => {
  const { clock, port, accept } = scriptedPort({ limits: { clientHelloMs: 500 } });
  const clients = [accept(), accept()];
  const timers = [clock.timers, ...clients.map((client) => (client.end(), clock.timers))];
  accept();
  timers.push(clock.timers);
  await clock.pass(500);
  timers.push(clock.timers);
  accept();
  assert.deepEqual([...timers, clock.timers, port.connections()], [1, 1, 0, 1, 0, 1, 1]);
});

test("a closed port closes all connections, refuses new ones, and leaves no timer", () => {
  const { clock, port, accept, connect } = scriptedPort();
  const clients = [connect().say(frameOf("read", 1, { group: 2 })), new ScriptedClient()];
  port.close();
  clients.push(accept());
  port.acceptNode(clients[1].make);
  for (const { ends } of clients) assert.deepEqual(ends, [CloseCode.goingAway]);
  assert.deepEqual([clock.timers, port.connections()], [0, 0]);
});

test("by default, the status has the numbers and texts of the replica, or says that there is none", async () => {
  const replica = { status: () => ({ leader: 0, role: "leader", members: [1] }) };
  for (const [served, status] of [
    [replica, { node: 1, leader: 0, role: "leader" }],
    [null, { node: 1, state: "not formed" }],
  ]) {
    const { clock, accept } = scriptedPort({ replica: () => served });
    const client = accept().hello().say(frameOf("status", 1));
    await clock.settle();
    assert.deepEqual(client.take(), [
      { kind: "leaders", leaders: [] },
      { kind: "status", id: 1, status },
    ]);
  }
});

test("a connection that cannot remember another refusal is closed before a later call overtakes the refused one", async () => {
  const { client, replica, exchange } = setUp({ limits: { inFlightBytesMax: 10 } });
  const call = (id, session, number, size) =>
    frameOf("call", id, { session, number, releasedTo: 0, command: new Uint8Array(size) });
  const sessions = Array.from({ length: 4_096 }, (_, index) => index + 2);
  await exchange(call(1, 1, 1, 1));
  for (const session of sessions) client.say(call(session, session, 1, 100));
  assert.deepEqual(client.ends, []);
  await exchange(call(5_000, 5_000, 1, 100), call(5_001, 5_000, 2, 1));
  assert.equal(replica.asked.length, 1);
  assert.deepEqual(client.ends, [CloseCode.goingAway]);
});
