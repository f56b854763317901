import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { createCounters } from "../../../packages/net/src/counters.ts";
import { RequestRouter } from "../../../packages/net/src/server/request-router.ts";
import { decodeClientFrames, encodeServerFrames, encodeServerHello } from "@quorate/net/codec";
import { TestClock } from "../../test-clock.ts";
import { frameOf, ignore, PromptReplica, scriptedPort } from "../scripted-socket.ts";

const MIB = 1024 * 1024;
const bytes = new Uint8Array(0);
const errorOf = (code) => new QuorateError(code, code, { outcome: "not-applied" });

/** The router of node 1. The test plays node 2, which leads at first. */
function setUp() {
  const clock = new TestClock();
  const [relayed, results] = [[], []];
  const carrier = { relay: (_node, message) => relayed.push(message), queued: 0, queuedBytes: () => carrier.queued };
  const options = { cluster: "c", node: 1, clock, seed: 1, limits: { relayedEventBytesMax: MIB }, accept: ignore };
  const router = new RequestRouter({
    ...options,
    endpoints: new Map(),
    carrier: () => carrier,
    counters: createCounters(),
  });
  const own = new PromptReplica();
  const routed = router.wrapReplica(own, 1);
  let number = 0;
  const send = (message) => router.receive(2, { to: relayed[0].from, from: 9, number: ++number, bytes: message });
  const done = (error) => results.push(error === null ? "done" : `${error.code} ${error.outcome}`);
  return {
    ...{ clock, carrier, router, own, routed, results, relayed, done },
    submit: (size = 0) => routed.submit({ session: 4, number: 1 }, 0, "kv", new Uint8Array(size), done),
    answer: (frame) => send(encodeServerFrames([frame])),
    /** The kinds of the frames that node 2 has got. */
    got: () =>
      relayed
        .slice(1)
        .flatMap((each) => (each.number === 0 ? "end" : decodeClientFrames(each.bytes).map(({ kind }) => kind))),
    async open() {
      await clock.settle();
      send(encodeServerHello({ cluster: "c", node: 2, endpoints: [] }));
      await clock.settle();
    },
  };
}

const REPLY = { kind: "reply", id: 1, revision: 1, logTimeMs: 0, bytes };

test("a node that leads, or knows no leader, takes calls and refusals of reads as its own", () => {
  for (const leader of [0, 1]) {
    const { router, own, routed, results, done, submit } = setUp();
    own.changeLeader(leader);
    submit();
    routed.read("stale", 0, "kv", bytes, done);
    own.asked[1].done(errorOf("TOO_STALE"));
    assert.deepEqual([results, router.wrapReplica(own, 1) === routed], [["TOO_STALE not-applied"], true]);
  }
});

test("a read or watch goes to the leader only if this replica lags or has no leader", async () => {
  for (const [code, isPassedOn] of [
    ["TOO_STALE", true],
    ["NO_LEADER", true],
    ["BAD_COMMAND", false],
  ]) {
    const { clock, own, routed, done, open, got, relayed } = setUp();
    own.watchError = errorOf(code);
    routed.read("stale", 0, "kv", bytes, done);
    own.asked[0].done(errorOf(code));
    routed.watch(0, "kv", bytes, ignore, done);
    await (isPassedOn ? open() : clock.settle());
    assert.deepEqual([got(), relayed.length > 0], [isPassedOn ? ["read", "watch"] : [], isPassedOn]);
  }
});

test("a change of the leader ends each open request once: a sent call as unknown, a read as not applied", async () => {
  const { clock, own, routed, results, done, submit, open, answer, got } = setUp();
  submit();
  submit();
  routed.read("stale", 0, "kv", bytes, done);
  own.asked[0].done(errorOf("TOO_STALE"));
  await open();
  answer(REPLY);
  own.changeLeader(2);
  assert.deepEqual(results.splice(0), ["done"]);
  for (const leader of [3, 0]) own.changeLeader(leader);
  await clock.settle();
  assert.deepEqual(
    [results, got().slice(3)],
    [
      ["NO_LEADER unknown", "NO_LEADER not-applied"],
      ["cancel", "cancel"],
    ],
  );
});

test("a call that waits for the connection is refused once, and never sent, if the leader changes", async () => {
  const { own, results, submit, open, got } = setUp();
  submit();
  for (const leader of [3, 0]) own.changeLeader(leader);
  await open();
  assert.deepEqual([results, got()], [["NO_LEADER not-applied"], []]);
});

test("a call is refused as not applied if the leader does not answer the connection", async () => {
  const { clock, results, submit } = setUp();
  submit();
  await clock.pass(1000);
  assert.deepEqual(results, ["NO_LEADER not-applied"]);
});

test("a relayed watch is cancelled at the old leader when another node leads, unless it has ended", async () => {
  const { clock, own, routed, open, got } = setUp();
  const watchers = [];
  own.watchError = errorOf("TOO_STALE");
  for (let count = 0; count < 2; count++) routed.watch(0, "kv", bytes, ignore, (_error, each) => watchers.push(each));
  await open();
  watchers[0].close();
  own.changeLeader(3);
  await clock.settle();
  assert.deepEqual([got(), watchers[0].pull(1)], [["watch", "watch", "cancel", "cancel"], []]);
  assert.throws(() => watchers[1].pull(1), { code: "CLOSED" });
});

test("4 MiB of calls may wait for the leader's replies, and 8 MiB for the link to it", async () => {
  const { clock, carrier, own, results, submit } = setUp();
  carrier.queued = 8 * MIB;
  for (const size of [4 * MIB - 1, 1, 1]) submit(size);
  await clock.settle();
  assert.deepEqual(results.splice(0), ["OVERLOADED not-applied"]);
  for (const leader of [0, 2]) own.changeLeader(leader);
  await clock.settle();
  results.length = 0;
  submit(5 * MIB);
  await clock.settle();
  assert.deepEqual(results, []);
});

test("the leader's answer to a call or node request comes back as it is, and any other frame means unknown", async () => {
  const error = {
    kind: "error",
    id: 1,
    code: "DENIED",
    outcome: "not-applied",
    settled: false,
    message: "",
    leader: 0,
  };
  for (const [frame, forCall, forNode] of [
    [REPLY, "done", "done"],
    [error, "DENIED not-applied", "DENIED not-applied"],
    [{ kind: "pong", id: 1 }, "NO_LEADER unknown", "NO_REPLICA unknown"],
  ]) {
    for (const isCall of [true, false]) {
      const { router, results, done, submit, open, answer } = setUp();
      if (isCall) submit();
      else router.askNode(2, "load", bytes, done);
      await open();
      answer(frame);
      assert.deepEqual(results, [isCall ? forCall : forNode]);
    }
  }
});

test("a port without relays answers requests to itself, and passes nothing on", async () => {
  const { clock, port, replica, connect } = scriptedPort({ answerNodeRequest: (_topic, _content, done) => done(null) });
  const codes = [];
  for (const node of [1, 2]) port.askNode(node, "load", bytes, (error) => codes.push(error?.code));
  connect().say(frameOf("call", 1, { passOn: true }));
  await clock.settle();
  assert.deepEqual([codes, replica.asked.length], [[undefined, "NO_REPLICA"], 1]);
});

test("a node without a replica names the group's leader, or says that it knows none any more", async () => {
  let leaders = [[2, 3]];
  const relays = { seed: 1, carrier: () => null };
  const { clock, connect } = scriptedPort({ leaders: () => new Map(leaders), relays });
  const client = connect();
  const ask = async (id, fields) => {
    client.say(frameOf("call", id, fields));
    await clock.pass(50);
    return client.take().find(({ kind }) => kind === "error");
  };
  assert.match((await ask(1, { group: 2 })).message, /ask node 3$/);
  assert.equal((await ask(2, { group: 3, passOn: true })).code, "NOT_FORMED");
  leaders = [];
  await clock.pass(50);
  assert.match((await ask(3, { group: 2 })).message, /no leader is known here/);
});
