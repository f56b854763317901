import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTuple } from "@quorate/base";
import { decodeClientFrames, encodeClientFrames, encodeServerFrames } from "@quorate/net/codec";
import * as fc from "fast-check";
import { encodeFrame } from "../../../packages/net/src/codec/check.ts";
import { GROUPED_CALLS_MAX } from "../../../packages/net/src/codec/grouped-calls.ts";
import { ClientTag, ServerTag } from "../../../packages/net/src/codec/tags.ts";
import { frameOf } from "../scripted-socket.ts";

const NO_BYTES = new Uint8Array(0);
const call = (id, fields = {}) =>
  frameOf("call", id, {
    session: 7,
    number: id + 10,
    releasedTo: 3,
    machine: "kv",
    command: Uint8Array.of(id),
    ...fields,
  });
const listTags = (message) => (decodeTuple(message) as number[][]).slice(1).map(([tag]) => tag);
const callsItem = (commands, { id = 1, number = 1 } = {}) =>
  [ClientTag.calls, id, 7, number, 0, "kv", commands] as const;

/** Each makes a call differ from its neighbours in one field. */
const DIFFERENCES = [
  { id: 99 },
  { number: 99 },
  { session: 8 },
  { releasedTo: 4 },
  { machine: "lock" },
  { group: 2 },
  { passOn: true },
  { isPatient: true },
];

test("consecutive calls travel as one item, and a lone call as before", () => {
  const frames = [call(1), call(2), call(3), { kind: "ping", id: 4 }, call(5)];
  const message = encodeClientFrames(frames);
  assert.deepEqual(listTags(message), [ClientTag.calls, ClientTag.ping, ClientTag.call]);
  assert.deepEqual(decodeClientFrames(message), frames);
});

test("a node names the features without which a client of 0.9.0 sends neither grouped nor patient calls", () => {
  const [, features] = decodeTuple(encodeServerFrames([{ kind: "leaders", leaders: [] }])) as unknown[];
  assert.deepEqual(features, [ServerTag.features, 0, ["grouped-calls", "patient-calls"]]);
});

test("each call keeps its fields and its place, whatever its neighbours are", async () => {
  const fields = fc.oneof(fc.constant({}), fc.constantFrom(...DIFFERENCES));
  await fc.assert(
    fc.property(fc.array(fields, { maxLength: 8 }), (all) => {
      const frames = all.map((each, index) => call(index + 1, each));
      assert.deepEqual(decodeClientFrames(encodeClientFrames(frames)), frames);
    }),
    { examples: DIFFERENCES.flatMap((each) => [[[{}, each]], [[each, {}]], [[each, each]]]) },
  );
});

test("the calls beyond the limit of a message travel singly", () => {
  const frames = Array.from({ length: GROUPED_CALLS_MAX + 2 }, (_, index) => call(index + 1, { session: index >> 10 }));
  const message = encodeClientFrames(frames);
  assert.deepEqual(listTags(message).slice(-3), [ClientTag.calls, ClientTag.call, ClientTag.call]);
  assert.deepEqual(decodeClientFrames(message), frames);
});

const half = new Array(GROUPED_CALLS_MAX / 2).fill(NO_BYTES);
for (const { what, items, message } of [
  { what: "no command", items: [callsItem([])], message: /has no command/ },
  { what: "a command that is a text", items: [callsItem([NO_BYTES, "put"])], message: /bytes/ },
  { what: "too many calls", items: [callsItem(half), callsItem([...half, NO_BYTES])], message: /more than 4096/ },
  { what: "an unsafe last id", items: [callsItem(half, { id: Number.MAX_SAFE_INTEGER })], message: /integer/ },
  { what: "an unsafe last number", items: [callsItem(half, { number: Number.MAX_SAFE_INTEGER })], message: /integer/ },
]) {
  test(`a message of grouped calls with ${what} is refused`, () => {
    assert.throws(() => decodeClientFrames(encodeFrame(items)), { name: "BadFrame", message });
  });
}
