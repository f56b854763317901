import assert from "node:assert/strict";
import { test } from "node:test";
import { PartJoiner, sendInParts } from "../../packages/net/src/message-parts.ts";

test("messages of any length arrive whole and in order, also if a part looks like a head", () => {
  const arrived: Uint8Array[] = [];
  const joiner = new PartJoiner({ message: (bytes) => arrived.push(bytes) });
  const socket = sendInParts({
    send(bytes) {
      assert.ok(bytes.length <= 8_192);
      assert.ok(joiner.add(bytes));
    },
  });
  const messages = [5, 8_192, 8_193, 8_197, 16_384, 1].map((length) => new Uint8Array(length).fill(0x82, 0, 1));
  for (const message of messages) socket.send(message);
  assert.deepEqual(arrived, messages);
});

test("a huge length is refused, and so is a part beyond the length", () => {
  const joiner = new PartJoiner({ message: () => assert.fail("no message is complete") });
  assert.equal(joiner.add(Uint8Array.of(0, 255, 0, 0, 0)), false);
  assert.equal(joiner.add(Uint8Array.of(0, 0, 0, 0, 9)), true);
  assert.equal(joiner.add(new Uint8Array(10)), false);
});
