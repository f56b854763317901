import assert from "node:assert/strict";
import { test } from "node:test";
import { CloseCode, NET_LIMITS } from "@quorate/net";
import { decodePeerHello, encodePeerHello } from "@quorate/net/codec";
import { createCounters } from "../../../packages/net/src/counters.ts";
import { PeerLink } from "../../../packages/net/src/peers/peer-link.ts";
import { TestClock } from "../../test-clock.ts";
import { GARBAGE, openInto, ScriptedSocket } from "../scripted-socket.ts";

const { redialMsMin, redialMsMax, helloMs, pingMs, peerSilenceMs } = NET_LIMITS;
const HELLO = { cluster: "c", node: 2, incarnation: 20, credential: "" };
const helloOf = (changes = {}) => encodePeerHello({ ...HELLO, ...changes });
/** The ids of a node that dials node 2, and of one that waits for it. */
const [DIALLER, WAITER] = [1, 3];

function setUp(self: number) {
  const [clock, sockets, counters] = [new TestClock(), [], createCounters()];
  clock.freeze(100_000);
  const peer = { urls: ["ws://a"], isMember: true, isExpected: true, frames: 0, refusals: 0 };
  const link = new PeerLink({
    self: { cluster: "c", node: self, credential: "" },
    incarnation: () => 10,
    firstItems: () => [],
    encodeProbe: () => new Uint8Array(0),
    checkAnnouncement: () => null,
    node: 2,
    urls: () => peer.urls,
    clock,
    seed: 1,
    limits: { ...NET_LIMITS, peerQueueBytesMax: 10 },
    counters,
    openSocket: openInto(sockets),
    isMember: () => peer.isMember,
    setExpected: (isExpected) => (peer.isExpected = isExpected),
    receive: () => (peer.frames += 1),
    refused: () => (peer.refusals += 1),
  });
  link.start();
  const open = () => {
    if (self === DIALLER) return (sockets.at(-1).events.opened(), sockets.at(-1).receive(helloOf()));
    const socket = new ScriptedSocket();
    return socket.make(link.adoptConnection(socket, HELLO, helloOf()));
  };
  return { clock, sockets, counters, peer, link, open, state: () => `${link.status().state}: ${link.status().why}` };
}

test("the status follows the link from its dial to its loss", () => {
  const { link, counters, open, state } = setUp(DIALLER);
  assert.equal(state(), "dialling: not tried yet");
  const socket = open();
  assert.deepEqual([state(), link.status().incarnation, decodePeerHello(socket.sent[0]).node], ["open: ", 20, 1]);
  socket.end();
  assert.deepEqual([state(), link.status().incarnation], ["waiting: connection ended (1006)", 0]);
  assert.deepEqual(counters.read(), { "links-lost": 1, "links-opened": 1 });
});

test("frames are dropped without an open link, and beyond the queue's limit unless the queue is empty", () => {
  const { link, sockets, counters, open } = setUp(DIALLER);
  link.send(new Uint8Array(1));
  assert.deepEqual([sockets[0].sent, counters.read()], [[], { "frames-lost-without-link": 1 }]);
  const socket = open();
  for (const [queuedBytes, size] of [
    [0, 50],
    [4, 6],
    [4, 7],
  ]) {
    socket.queuedBytes = queuedBytes;
    link.send(new Uint8Array(size));
  }
  assert.deepEqual(
    socket.sent.slice(1).map(({ length }) => length),
    [50, 6],
  );
});

test("failed dials try all addresses in turn, with growing pauses; a lost link tries the first one at once", async () => {
  const { clock, sockets, peer, open } = setUp(DIALLER);
  peer.urls = ["ws://a", "ws://b"];
  for (let attempt = 0; attempt < 3; attempt++) {
    sockets.at(-1).end({ refused: true });
    await clock.pass((redialMsMin << attempt) / 2 - 1);
    assert.equal(sockets.length, attempt + 1);
    await clock.pass((redialMsMin << attempt) / 2 + 1);
  }
  open().end();
  assert.equal(clock.timers, 1);
  await clock.settle();
  assert.deepEqual([sockets.map(({ url }) => url.at(-1)).join(""), peer.refusals, clock.timers], ["ababa", 0, 1]);
});

for (const self of [DIALLER, WAITER]) {
  const who = self === DIALLER ? "the dialler" : "the waiting node";

  test(`${who} reports that the peer's process has ended only if a refusal follows an open link`, async () => {
    const { clock, sockets, peer, open } = setUp(self);
    const failAttempt = async (refused) => {
      await clock.pass(redialMsMax);
      sockets.at(-1).end({ refused });
      return peer.refusals;
    };
    assert.equal(await failAttempt(true), 0);
    await clock.pass(redialMsMin);
    open().end();
    assert.deepEqual([await failAttempt(false), await failAttempt(true)], [0, 1]);
  });

  test(`${who} pings a silent peer, and gives it up after peerSilenceMs`, async () => {
    const { clock, sockets, open, state } = setUp(self);
    const socket = open();
    await clock.pass(pingMs);
    assert.equal(socket.pings, 1);
    await clock.pass(pingMs - 1);
    socket.events.alive();
    await clock.pass(1);
    socket.events.alive();
    await clock.pass(peerSilenceMs - 1);
    assert.deepEqual([state(), socket.pings, clock.timers], ["open: ", 4, 1]);
    const before = sockets.length;
    await clock.pass(1);
    assert.deepEqual([socket.ends, sockets.length - before], [["terminated"], 1]);
  });

  test(`${who} leaves no timer and dials no more after close`, async () => {
    for (const isOpen of [false, true]) {
      const { clock, sockets, link, open } = setUp(self);
      const socket = isOpen ? open() : (await clock.pass(redialMsMax), sockets[0]);
      const before = sockets.length;
      link.close();
      assert.deepEqual(socket.ends, [isOpen || self === DIALLER ? CloseCode.goingAway : "terminated"]);
      socket.end();
      link.connectNow();
      assert.deepEqual([link.status().state, clock.timers, sockets.length], ["waiting", 0, before]);
    }
  });
}

test("a dial that gets no hello ends after helloMs, without pings", async () => {
  const { clock, sockets } = setUp(DIALLER);
  await clock.pass(helloMs - 1);
  assert.deepEqual([sockets[0].ends, sockets[0].pings], [[], 0]);
  await clock.pass(1);
  assert.deepEqual(sockets[0].ends, ["terminated"]);
});

test("a wrong hello or an invalid frame closes the connection, and nothing of it is received", () => {
  for (const [frames, code, received] of [
    [[helloOf({ node: 3 })], CloseCode.wrongNode, 0],
    [[GARBAGE], CloseCode.badFrame, 0],
    [[helloOf(), GARBAGE], CloseCode.badFrame, 1],
  ]) {
    const { sockets, peer, state } = setUp(DIALLER);
    for (const frame of [...frames, helloOf()]) sockets[0].receive(frame);
    sockets[0].end({ reason: "later" });
    assert.deepEqual([sockets[0].ends, peer.frames], [[code], received]);
    assert.match(state(), /^waiting: closed: /);
  }
});

test("a new address ends the attempt at the old one, but neither an attempt at the same nor an open link", async () => {
  const { clock, sockets, peer, link, open } = setUp(DIALLER);
  link.connectNow();
  sockets[0].end();
  link.connectNow();
  assert.deepEqual([sockets.length, clock.timers], [2, 1]);
  sockets[1].end();
  await clock.pass(redialMsMin);
  peer.urls = ["ws://b", "ws://a"];
  link.connectNow();
  sockets[2].events.opened();
  assert.deepEqual([sockets[2].ends, sockets[2].sent, sockets[3].url], [["terminated", "terminated"], [], "ws://b"]);
  open();
  peer.urls = ["ws://c"];
  link.connectNow();
  assert.deepEqual([sockets.length, link.isOpen], [4, true]);
});

test("a request to be dialled replaces an open link only if it comes from another known disk", () => {
  for (const [incarnation, replaces] of [
    [0, false],
    [20, false],
    [21, true],
  ]) {
    const { sockets, link, open } = setUp(DIALLER);
    const socket = open();
    link.dialDisk(incarnation);
    assert.deepEqual(
      [socket.ends, sockets.length, link.peerIncarnation],
      replaces ? [[CloseCode.replaced], 2, 21] : [[], 1, 20],
    );
  }
});

test("a newer connection of the peer replaces the link, and the end of the old one changes nothing", async () => {
  const { clock, sockets, peer, link, open } = setUp(WAITER);
  const [old, next] = [open(), open()];
  old.receive(helloOf()).end();
  await clock.pass(redialMsMax);
  assert.deepEqual([old.ends, next.ends, next.sent.length], [[CloseCode.replaced], [], 1]);
  assert.deepEqual([link.isOpen, peer.frames, sockets], [true, 2, []]);
});

test("the waiting node asks to be dialled after a pause, and says why it still has no link", async () => {
  for (const [end, why] of [
    [{ refused: true }, /nobody listens/],
    [{ code: CloseCode.dialsBack, reason: "node 2 dials" }, /waits to be dialled/],
    [{}, /waits to be dialled/],
    [{ code: CloseCode.denied, reason: "wrong secret" }, /wrong secret/],
  ]) {
    const { clock, sockets, state } = setUp(WAITER);
    await clock.pass(redialMsMax - 1);
    assert.match(`${sockets.length} ${state()}`, /^0 waiting: waits to be dialled/);
    await clock.pass(1);
    sockets[0].end(end);
    assert.match(state(), why);
    assert.equal(clock.timers, 1);
  }
});

test("the answer to a request to be dialled is received only with a valid hello, and only within helloMs", async () => {
  for (const [frame, ends] of [
    [helloOf(), []],
    [helloOf({ cluster: "other" }), [CloseCode.wrongCluster]],
    [GARBAGE, [CloseCode.badFrame]],
  ]) {
    const { clock, sockets, peer, link } = setUp(WAITER);
    await clock.pass(redialMsMax);
    sockets[0].receive(frame);
    await clock.pass(helloMs);
    assert.deepEqual([sockets[0].ends, peer.frames, link.isOpen], [[...ends, "terminated"], 1 - ends.length, false]);
  }
});

test("a request to be dialled no longer counts after a newer one, or once the link is open", async () => {
  const { clock, sockets, peer, link, open } = setUp(WAITER);
  await clock.pass(redialMsMax);
  link.connectNow();
  sockets[0].receive(helloOf()).end();
  await clock.pass(redialMsMax);
  assert.deepEqual([peer.frames, sockets.length], [0, 2]);
  open();
  sockets[1].end({ refused: true });
  await clock.pass(redialMsMax);
  link.close();
  assert.deepEqual([peer.refusals, sockets.length, sockets[1].ends], [0, 2, []]);
});

test("an answer to a request to be dialled is not received after the link, whose announcements are newer", async () => {
  const { clock, sockets, peer, open } = setUp(WAITER);
  await clock.pass(redialMsMax);
  open();
  sockets[0].receive(helloOf());
  assert.equal(peer.frames, 1);
});
