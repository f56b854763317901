import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { PostgresDecoder } from "../../../sim/src/simulate/databases/postgres/decoder.ts";
import { encodeStartup } from "../../../sim/src/simulate/databases/postgres/messages.ts";
import { topicOf } from "../../../sim/src/simulate/databases/postgres/show.ts";
import { RedisDecoder } from "../../../sim/src/simulate/databases/redis/decoder.ts";
import { NO_CLUES } from "../../../sim/src/simulate/story/clues.ts";

function frame(type, body = "") {
  const head = Buffer.alloc(5, type);
  head.writeInt32BE(4 + body.length, 1);
  return Buffer.concat([head, Buffer.from(body, "latin1")]);
}

const PROTOCOLS = [
  {
    name: "Postgres",
    Decoder: PostgresDecoder,
    requests: Buffer.concat([
      encodeStartup({ user: "postgres" }),
      frame("P", "\0DELETE FROM jobs WHERE id = $1\0\0\0"),
      frame("B", "\0\0\0\0\0\x01\0\0\0\x017\0\0"),
      frame("E", "\0\0\0\0\0"),
      frame("S"),
      frame("Q", "COMMIT\0"),
    ]),
    replies: Buffer.concat([
      ...[frame("Z", "I"), frame("1"), frame("2"), frame("C", "DELETE 1\0"), frame("Z", "T")],
      ...[frame("E", "C40001\0Mtry again\0\0"), frame("Z", "I")],
    ]),
    told: ["DELETE FROM jobs WHERE id = 7 → 1 row", "COMMIT → error 40001: try again"],
    piece: fc
      .tuple(
        fc.constantFrom(..."QPBDECSF123TnIsZA".split("")),
        fc.string({ unit: fc.constantFrom("\0", "\x01", "\xFF", "P") }),
      )
      .map(([type, body]) => frame(type, body)),
  },
  {
    name: "Redis",
    Decoder: RedisDecoder,
    requests: Buffer.from("PING\r\n*2\r\n$7\r\nHGETALL\r\n$4\r\na\r\nb\r\n"),
    replies: Buffer.from("+PONG\r\n>3\r\n+message\r\n+news\r\n+hello\r\n%1\r\n$1\r\nx\r\n:1\r\n"),
    told: ["[message, news, hello]", 'HGETALL "a\\r\\nb" → ["x", 1]'],
    piece: fc
      .tuple(fc.constantFrom(..."+-:$*%>|_".split("")), fc.constantFrom("-1", "0", "1", "2", "subscribe", "EVAL"))
      .map(([type, rest]) => Buffer.from(`${type}${rest}\r\n`)),
  },
];

/** Returns the decoder, and the list to which it adds what a report would show. */
function follow(Decoder) {
  const told = [];
  const decoder = new Decoder({
    sent: (statement) => void statement.show(NO_CLUES),
    answered(statement, result) {
      if (!statement.isRoutine) told.push(`${statement.show(NO_CLUES)} → ${result.show(NO_CLUES)}`);
    },
    pushed: (message) => void told.push(message.show(NO_CLUES)),
  });
  return { decoder, told };
}

function split(bytes, size) {
  return Array.from({ length: Math.ceil(bytes.length / size) }, (_, index) =>
    bytes.subarray(size * index, size * (index + 1)),
  );
}

for (const { name, Decoder, requests, replies, told: expected, piece } of PROTOCOLS) {
  test(`the decoder of ${name} tells the same, however the bytes are split`, () => {
    for (let size = 1; size <= requests.length; size++) {
      const { decoder, told } = follow(Decoder);
      for (const chunk of split(requests, size)) decoder.pushRequest(chunk);
      for (const chunk of split(replies, size)) decoder.pushReply(chunk);
      assert.deepEqual(told, expected);
    }
  });

  test(`the decoder of ${name} accepts any bytes, and tells them without control characters`, async () => {
    const writes = fc.array(
      fc.tuple(fc.boolean(), fc.oneof({ arbitrary: piece, weight: 9 }, fc.uint8Array({ minLength: 1 }))),
      { size: "medium" },
    );
    await fc.assert(
      fc.property(writes, (all) => {
        const { decoder, told } = follow(Decoder);
        decoder.pushRequest(requests);
        for (const [isRequest, bytes] of all) decoder[isRequest ? "pushRequest" : "pushReply"](bytes);
        assert.doesNotMatch(told.join(""), /\p{Cc}/u);
      }),
    );
  });
}

for (const { what, requests, replies, told: expected } of [
  {
    what: "each channel has its confirmation",
    requests: "SUBSCRIBE a b\r\nSUBSCRIBE c\r\n",
    replies: ["a", "b", "c"].map((channel) => `>3\r\n+subscribe\r\n+${channel}\r\n:1\r\n`).join(""),
    told: ["SUBSCRIBE a b → [subscribe, b, 1]", "SUBSCRIBE c → [subscribe, c, 1]"],
  },
  {
    what: "replies are turned off",
    requests: "CLIENT REPLY SKIP\r\nDEL a\r\nINCR b\r\n",
    replies: ":7\r\n",
    told: ["DEL a → sent with replies turned off", "INCR b → 7"],
  },
]) {
  test(`the decoder of Redis pairs commands and replies if ${what}`, () => {
    const { decoder, told } = follow(RedisDecoder);
    decoder.pushRequest(Buffer.from(requests));
    decoder.pushReply(Buffer.from(replies));
    assert.deepEqual(told, expected);
  });
}

test("the kind of a statement skips comments, also a ruler that could be split in exponentially many ways", () => {
  const ruler = `${"-".repeat(100)}\n`;
  assert.equal(topicOf(ruler), "an empty query");
  assert.equal(topicOf(`${ruler}/* clean up */ DELETE FROM jobs`), "DELETE jobs");
});
