/** What the transport between nodes puts on its sockets, and what it does with the first frame of a caller. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTuple } from "@quorate/base";
import { CloseCode, createPeerTransportOver, NET_LIMITS } from "@quorate/net";
import { decodePeerFrame, encodePeerHello, encodePeerMessage, encodeSender } from "@quorate/net/codec";
import { TestClock } from "../../test-clock.ts";
import { GARBAGE, openInto, ScriptedSocket } from "../scripted-socket.ts";

const at = (node, host = "n") => `ws://${host}:${node}`;
const senderOf = (node) => ({ node, incarnation: 5, life: 7, unit: 11, unitAtStart: 9 });
const fetch = (slotFrom) => ({ kind: "fetch", slotFrom });
const announcementOf = (addresses = []) => ({
  kind: "announcement",
  machines: [],
  limits: {},
  settings: {},
  addresses,
});
const helloOf = (node, items = [], changes = {}) =>
  encodePeerHello({ cluster: "c", node, incarnation: 5, credential: "", ...changes }, items);
const greetingOf = (node, endpoint) => [
  encodeSender(0, senderOf(node)),
  encodePeerMessage(announcementOf([{ node, version: 1, endpoint }])),
];

/** The transport of node 2, which waits for node 1, and dials the nodes 3 and 4. */
function setUp(options = {}, opens = true) {
  const [clock, dialled, received, saved, refused] = [new TestClock(), [], [], [], []];
  const peers = new Map([4, 1, 2, 3].map((node) => [node, at(node)]));
  const saveAddresses = (addresses) => saved.push(addresses.map(({ node }) => node).join(" "));
  const common = { cluster: "c", node: 2, peers, clock, seed: 1, saveAddresses };
  const transport = createPeerTransportOver({ ...common, openSocket: openInto(dialled), ...options });
  if (opens)
    transport.open(
      (_from, _group, { kind }) => received.push(kind),
      (node) => refused.push(node),
    );
  const accept = () => {
    const socket = new ScriptedSocket();
    transport.accept(socket.make);
    return socket;
  };
  const link = (node) => dialled[node - 3].receive(helloOf(node));
  return { clock, dialled, received, saved, refused, transport, accept, link };
}

const slotsIn = ({ sent }) =>
  sent.splice(0).map((frame) =>
    decodePeerFrame(frame, 2)
      .map(({ message }) => message.slotFrom)
      .join(" "),
  );

test("each peer gets its own messages of a turn in one frame, and none twice", () => {
  const { transport, link } = setUp();
  const [three, four] = [link(3), link(4)];
  for (const [turn, expected] of [
    [
      [
        [3, 4],
        [3, 4],
      ],
      [["0 1"], ["0 1"]],
    ],
    [
      [[3], [4]],
      [["0"], ["1"]],
    ],
    [
      [[3, 4], [4]],
      [["0"], ["0 1"]],
    ],
    [[[4]], [[], ["0"]]],
    [[], [[], []]],
  ]) {
    for (const [index, to] of turn.entries()) transport.send(1 + index, senderOf(2), to, fetch(index));
    transport.endTurn();
    assert.deepEqual([slotsIn(three), slotsIn(four)], expected);
  }
});

test("peers that get the same messages share one encoded frame", () => {
  const { transport, link } = setUp();
  const [three, four] = [link(3), link(4)];
  transport.send(1, senderOf(2), [3, 4], fetch(1));
  transport.endTurn();
  assert.equal(three.sent[0], four.sent[0]);
});

test("a frame names its sender again only if the group or a field of the sender changes", () => {
  const { transport, link } = setUp();
  const socket = link(3);
  const sender = senderOf(2);
  const expected = [];
  for (const field of ["", "", "unit", "unitAtStart", "life", "incarnation", "node", "group", ""]) {
    if (field in sender) sender[field] += 1;
    expected.push({
      from: { ...sender },
      group: field === "group" ? 2 : (expected.at(-1)?.group ?? 1),
      message: fetch(1),
    });
    transport.send(expected.at(-1).group, sender, [3], fetch(1));
  }
  transport.endTurn();
  assert.deepEqual(decodePeerFrame(socket.sent[0], 0), expected);
  assert.equal(decodeTuple(socket.sent[0]).length, 1 + 9 + 7);
});

test("a frame holds a quarter of the peer's limit, or one larger message", () => {
  const size = encodePeerMessage(fetch(1)).length;
  for (const [frameBytes, expected] of [
    [2 * size, ["1 2", "3 4", "5"]],
    [size - 1, ["1", "2", "3", "4", "5"]],
  ]) {
    const { transport, link } = setUp({ limits: { peerFrameBytesMax: 4 * frameBytes } });
    const socket = link(3);
    for (let turn = 0; turn < 2; turn++) {
      for (const slot of [1, 2, 3, 4, 5]) transport.send(1, senderOf(2), [3], fetch(slot));
      transport.endTurn();
      assert.deepEqual(slotsIn(socket), expected);
    }
  }
});

test("messages without a link are not kept for later, and only those to unknown nodes are counted", () => {
  const { transport, link } = setUp();
  transport.send(1, senderOf(2), [2, 3, 8, 9], fetch(1));
  const socket = link(3);
  transport.endTurn();
  assert.deepEqual([socket.sent, transport.counters()["messages-to-unknown-node"]], [[], 2]);
});

test("before it is opened and after it is closed, the transport dials nobody and turns callers away", () => {
  const unopened = setUp({}, false);
  assert.deepEqual([unopened.accept().ends, unopened.dialled, unopened.clock.timers], [[CloseCode.goingAway], [], 0]);
  const { transport, dialled, received, accept } = setUp();
  const [silent, gone, linked] = [accept(), accept(), accept().receive(helloOf(1))];
  gone.end();
  transport.close();
  transport.close();
  silent.receive(helloOf(1, greetingOf(1, at(1))));
  for (const { ends } of [silent, linked, accept(), ...dialled]) assert.deepEqual(ends, [CloseCode.goingAway]);
  assert.deepEqual([gone.ends, received, silent.sent], [[], [], []]);
});

test("a caller without a hello is closed after helloMs; one that has a link or has left is not", async () => {
  const { clock, transport, accept } = setUp({ limits: { peerSilenceMs: 2 * NET_LIMITS.helloMs } });
  const sockets = [accept(), accept().receive(helloOf(1)), accept()];
  sockets[2].end();
  await clock.pass(NET_LIMITS.helloMs);
  assert.deepEqual(
    sockets.map(({ ends }) => ends),
    [[CloseCode.silent], [], []],
  );
  sockets[1].end();
  assert.equal(transport.status()[0].state, "waiting");
});

test("a refused caller gets no second try, and teaches the node no address", () => {
  for (const [frame, code] of [
    [GARBAGE, CloseCode.badFrame],
    [helloOf(5, greetingOf(5, at(5)), { cluster: "other" }), CloseCode.wrongCluster],
    [helloOf(5), CloseCode.wrongNode],
    [helloOf(5, [encodeSender(0, senderOf(5)), encodePeerMessage(fetch(1))]), CloseCode.wrongNode],
    [helloOf(5, greetingOf(6, at(5))), CloseCode.badFrame],
    [helloOf(3, greetingOf(6, at(3))), CloseCode.badFrame],
  ]) {
    const { transport, accept } = setUp();
    const socket = accept().receive(frame).receive(helloOf(1));
    assert.deepEqual([socket.ends, socket.sent, transport.endpoints.size], [[code], [], 4]);
  }
});

test("of a request to be dialled that an open link has overtaken, only the addresses count", () => {
  const { transport, received, accept, link } = setUp();
  link(3);
  accept().receive(helloOf(3, greetingOf(3, at(3, "moved"))));
  assert.deepEqual([received, transport.endpoints.get(3)], [[], at(3, "moved")]);
});

test("a new node that announces its address is saved, announced to the others, and dialled", () => {
  const { transport, dialled, received, saved, accept, link } = setUp();
  transport.announce(senderOf(2), announcementOf());
  const three = link(3);
  const caller = accept().receive(helloOf(5, greetingOf(5, at(5))));
  assert.deepEqual([caller.ends, received, saved], [[CloseCode.dialsBack], ["announcement"], ["2", "2 5"]]);
  assert.deepEqual(
    dialled.map(({ url }) => url),
    [3, 4, 5].map((node) => `${at(node)}/peer`),
  );
  for (const frame of [three.sent.at(-1), caller.sent[0]])
    assert.deepEqual(
      decodePeerFrame(frame, 2)[0].message.addresses.map(({ node }) => node),
      [2, 5],
    );
  assert.deepEqual(
    transport.status().map(({ node }) => node),
    [1, 3, 4, 5],
  );
});

test("a peer's new address is dialled at once, whoever tells of it", () => {
  const { dialled, accept } = setUp();
  const news = encodePeerMessage(announcementOf([{ node: 4, version: 1, endpoint: at(4, "moved") }]));
  accept()
    .receive(helloOf(1))
    .receive(helloOf(1, [encodeSender(0, senderOf(1)), news]));
  assert.deepEqual([dialled[1].ends, dialled[2].url], [["terminated"], "ws://moved:4/peer"]);
});

test("the host hears that a linked peer's process has ended", async () => {
  const { clock, dialled, refused, link } = setUp();
  link(3).end();
  await clock.settle();
  dialled.at(-1).end({ refused: true });
  assert.deepEqual(refused, [3]);
});

test("a large frame is freed only when the sockets of all its peers have released it", () => {
  const { transport, link } = setUp();
  const sends = [];
  for (const socket of [link(3), link(4)]) socket.send = (frame, release) => sends.push({ frame, release });
  const bytes = new Uint8Array(10_000).fill(7);
  const message = { kind: "snapshot-chunk", slot: 3, position: 0, bytesTotal: bytes.length, checksum: 1, bytes };
  transport.send(1, senderOf(2), [3, 4], message);
  transport.endTurn();
  const [three, four] = sends;
  three.release();
  assert.deepEqual(decodePeerFrame(four.frame, 2)[0].message.bytes, bytes);
  four.release();
  assert.deepEqual([four.frame.buffer.detached, bytes.buffer.detached], [true, false]);
});
