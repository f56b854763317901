import assert from "node:assert/strict";
import { test } from "node:test";
import { NET_LIMITS, type SocketEvents } from "@quorate/net";
import { encodePeerHello } from "@quorate/net/codec";
import { createCounters } from "../../../packages/net/src/counters.ts";
import { PeerLink } from "../../../packages/net/src/peers/peer-link.ts";
import { TestClock } from "../../test-clock.ts";

const NEWS = Uint8Array.of(1);
const ignore = (): void => undefined;

function startDialling() {
  const clock = new TestClock();
  const sent: Uint8Array[] = [];
  const socket = {
    queuedBytes: 0,
    send: (bytes: Uint8Array) => void sent.push(bytes),
    ping: ignore,
    close: ignore,
    terminate: ignore,
  };
  let events!: SocketEvents;
  const link = new PeerLink({
    self: { cluster: "c", node: 1, credential: "" },
    incarnation: () => 10,
    firstItems: () => [],
    encodeProbe: () => new Uint8Array(0),
    checkAnnouncement: () => null,
    node: 2,
    urls: () => ["ws://two"],
    clock,
    seed: 1,
    limits: NET_LIMITS,
    counters: createCounters(clock),
    openSocket: (_url, given) => ((events = given), socket),
    isMember: () => true,
    setExpected: ignore,
    receive: ignore,
    refused: ignore,
  });
  link.start();
  const answer = () => events.message(encodePeerHello({ cluster: "c", node: 2, incarnation: 20, credential: "" }, []));
  return { link, socket, sent, events, answer };
}

test("an announcement between the two hellos is sent when the link opens", () => {
  const { link, sent, events, answer } = startDialling();
  events.opened();
  link.announce(NEWS);
  answer();
  assert.deepEqual(sent.slice(1), [NEWS]);
});

test("an announcement from before the hello is not sent again", () => {
  const { link, sent, events, answer } = startDialling();
  link.announce(NEWS);
  events.opened();
  answer();
  assert.equal(sent.length, 1);
});

test("a slow peer loses other frames, but no announcement", () => {
  const { link, socket, sent, events, answer } = startDialling();
  events.opened();
  answer();
  socket.queuedBytes = NET_LIMITS.peerQueueBytesMax;
  link.send(Uint8Array.of(2));
  link.announce(NEWS);
  assert.deepEqual(sent.slice(1), [NEWS]);
});
