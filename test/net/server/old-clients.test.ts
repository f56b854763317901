import assert from "node:assert/strict";
import { test } from "node:test";
import { CloseCode } from "@quorate/net";
import { OldClients } from "../../../packages/net/src/server/old-clients.ts";
import { frameOf, scriptedPort } from "../scripted-socket.ts";

const OLD_END = { code: CloseCode.badFrame, reason: "tag 9 is not known here", refused: false };
const opening = (id, number) => frameOf("call", id, { session: 0, number });

/** Connects from an address at which a client of the first release has just given up. */
function connectSuspected() {
  const world = scriptedPort();
  world.connect("a").end(OLD_END);
  const client = world.accept("a").hello();
  assert.deepEqual(client.takeShort(), []);
  return { ...world, client };
}

test("an address is suspected for five seconds after a client there has refused an unknown tag", () => {
  for (const [end, nowMs, isSuspected] of [
    [OLD_END, 4999, true],
    [OLD_END, 5000, false],
    [{ ...OLD_END, code: 1000 }, 0, false],
    [{ ...OLD_END, reason: "not CBOR" }, 0, false],
  ]) {
    const clients = new OldClients();
    clients.connectionEnded("a", end, 0);
    assert.deepEqual([clients.isSuspected("a", nowMs), clients.isSuspected("b", nowMs)], [isSuspected, false]);
  }
});

test("at most a thousand addresses are suspected", () => {
  const clients = new OldClients();
  for (let index = 0; index < 1000; index++) clients.connectionEnded(String(index), OLD_END, 0);
  assert.ok(clients.isSuspected("0", 0));
  clients.connectionEnded("more", OLD_END, 0);
  assert.deepEqual([clients.isSuspected("0", 0), clients.isSuspected("more", 0)], [false, true]);
});

test("the first calls and reads of a suspected client are refused before the leaders, and later ones are served", () => {
  const { replica, client } = connectSuspected();
  client.say(frameOf("call", 1), frameOf("read", 2), frameOf("status", 3));
  assert.deepEqual(client.takeShort(), ["1 TOO_STALE", "2 TOO_STALE", "3 status", "leaders"]);
  client.say(frameOf("call", 4));
  assert.equal(replica.asked.length, 1);
});

test("a suspected client that asks for its session again under the same number is served", () => {
  const { replica, client } = connectSuspected();
  client.say(opening(1, 50));
  client.say(frameOf("call", 2, { number: 50 }));
  assert.deepEqual([client.takeShort(), replica.asked.length], [["1 TOO_STALE"], 1]);
  client.say(opening(3, 50));
  assert.deepEqual([client.takeShort(), replica.asked.length], [["leaders"], 2]);
});

test("a suspected client that asks for its session under another number is denied as too old", () => {
  const { replica, client } = connectSuspected();
  client.say(opening(1, 50)).say(opening(2, 51), frameOf("read", 3));
  assert.deepEqual(
    [client.takeShort(), client.ends, replica.asked],
    [["1 TOO_STALE", "2 DENIED"], [CloseCode.denied], []],
  );
});
