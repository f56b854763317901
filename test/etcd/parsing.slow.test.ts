/** Fuzzes all that the port parses itself. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { toTransaction } from "../../packages/etcd/src/calls/operations.ts";
import { EtcdError } from "../../packages/etcd/src/errors.ts";
import { withDefaults } from "../../packages/etcd/src/messages.ts";
import { ObjectSplitter, parseMessage, toJson } from "../../packages/etcd/src/node/json.ts";
import { decodeMessage, encodeFrame, FrameSplitter } from "../../packages/etcd/src/node/protobuf.ts";

const key = fc.uint8Array({ minLength: 1, maxLength: 4 });
const put = fc.record({ key, value: key, lease: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String) });
const range = fc.record({ key, limit: fc.maxSafeInteger(), sort_target: fc.nat(4), keys_only: fc.boolean() });
const request = fc.record({
  success: fc.array(fc.oneof(fc.record({ request_put: put }), fc.record({ request_range: range })), { maxLength: 3 }),
});
const RUNS = { seed: 1, numRuns: 1_500 };
const show = (message: object) => toJson("TxnRequest", withDefaults("TxnRequest", message));

const FORMATS = [
  {
    name: "gRPC",
    Splitter: FrameSplitter,
    encode: (message: object) => encodeFrame("TxnRequest", message),
    decode: decodeMessage,
  },
  {
    name: "JSON",
    Splitter: ObjectSplitter,
    encode: (message: object) =>
      Buffer.from(`${JSON.stringify({ unknown: '\\"}: 12345678901234567,', ...show(message) })}\r\n`),
    decode: parseMessage,
  },
];

for (const { name, Splitter, encode, decode } of FORMATS) {
  const parse = (bytes: Buffer, chunkBytes = bytes.length) => {
    const [splitter, messages] = [new Splitter(1 << 20), [] as object[]];
    for (let start = 0; start < bytes.length; start += chunkBytes)
      splitter.push(bytes.subarray(start, start + chunkBytes), (message) =>
        messages.push(decode("TxnRequest", message)),
      );
    return messages;
  };

  test(`${name}: messages arrive unchanged, wherever the stream is cut`, async () => {
    const property = fc.property(
      fc.array(request, { maxLength: 3 }),
      fc.integer({ min: 1, max: 99 }),
      (messages, chunkBytes) =>
        assert.deepEqual(parse(Buffer.concat(messages.map(encode)), chunkBytes).map(show), messages.map(show)),
    );
    await fc.assert(property, RUNS);
  });

  test(`${name}: damaged messages are read or refused, and nothing else is thrown`, async () => {
    const property = fc.property(
      request,
      fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 }),
      (message, changes) => {
        const bytes = Buffer.from(encode(message));
        for (const [index, byte] of changes) bytes[index % bytes.length] = byte;
        try {
          parse(bytes).map(toTransaction);
        } catch (error) {
          assert.ok(error instanceof EtcdError, String(error));
        }
      },
    );
    await fc.assert(property, RUNS);
  });

  test(`${name}: too many bytes, fields or levels are refused`, () => {
    const large = encode({ success: [{ request_put: { value: new Uint8Array(1_200_000) } }] });
    assert.throws(() => parse(large.subarray(0, -10)), /too large/u);
    assert.throws(() => parse(encode({ success: Array.from({ length: 50_001 }, () => ({})) })), /50000 fields/u);
    const nested = (depth: number): object => (depth === 1 ? {} : { success: [{ request_txn: nested(depth - 1) }] });
    assert.equal(parse(encode(nested(16))).map(toTransaction).length, 1);
    assert.throws(() => parse(encode(nested(17))).map(toTransaction), /16 transactions/u);
  });
}

test("JSON may have camel case, names of enums and long numbers, but no mistyped value", () => {
  const parse = (json: string) => toJson("Compare", parseMessage("Compare", Buffer.from(json)));
  assert.deepEqual(parse('{"rangeEnd":"YQ==","target":"LEASE","result":3,"lease": 4611686018427387905}'), {
    range_end: "YQ==",
    target: "LEASE",
    result: "NOT_EQUAL",
    lease: "4611686018427387905",
  });
  for (const json of ['{"key":"a b!"}', '{"target":"lease"}', '{"version":1.5}', '{"lease":"9223372036854775808"}'])
    assert.throws(() => parse(json), /must be/u);
  assert.throws(
    () => new ObjectSplitter(999).push(Buffer.from(`{"a":${"[".repeat(100)}`), () => assert.fail()),
    /100 levels/u,
  );
});
