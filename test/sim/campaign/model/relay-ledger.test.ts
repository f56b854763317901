import assert from "node:assert/strict";
import { test } from "node:test";
import { RelayLedger } from "../../../../sim/src/campaign/model/relay-ledger.ts";

const SENDING_END = 7;

/**
 * Node 1 sends the messages 1, 2 and 3. Each argument lists the messages that one connection of
 * node 2 delivers. Returns the violations.
 */
function deliver(...connections: readonly (readonly number[])[]): readonly string[] {
  const violations: string[] = [];
  const ledger = new RelayLedger((invariant, witness) => void violations.push(`${invariant}: ${witness}`));
  for (const message of [1, 2, 3]) ledger.observerOf(1).sent(SENDING_END, Uint8Array.of(message));
  for (const [index, messages] of connections.entries()) {
    for (const message of messages) ledger.observerOf(2).delivered(100 + index, SENDING_END, Uint8Array.of(message));
  }
  return violations;
}

test("a relayed connection may deliver all its messages, or end early", () => {
  assert.deepEqual(deliver([1, 2, 3]), []);
  assert.deepEqual(deliver([1, 2]), []);
});

test("a repeated first message may open a second relayed connection", () => {
  assert.deepEqual(deliver([1, 2, 3], [1]), []);
});

test("a relayed connection violates J9 if it repeats, skips or invents a message", () => {
  const violation = (number: number, why: string): readonly string[] => [
    `J9: node 2 receives message ${number} of a relayed connection, but ${why}`,
  ];
  assert.deepEqual(deliver([1, 2, 2]), violation(3, "node 1 sent it as message 2"));
  assert.deepEqual(deliver([1, 3]), violation(2, "node 1 sent it as message 3"));
  assert.deepEqual(deliver([1, 9]), violation(2, "the other end never sent it"));
});
