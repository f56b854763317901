import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeAnnouncement } from "../../../packages/net/src/codec/announcement.ts";
import { BadFrame, decodePeerFrame, encodePeerMessage, encodeSender, joinItems } from "@quorate/net/codec";

const SENDER = encodeSender(1, { node: 3, incarnation: 5, life: 7, unit: 11, unitAtStart: 9 });
const bytes = Uint8Array.of(1, 2);
const entryOf = (slot, fields = {}) => ({
  slot,
  ballot: 4,
  origin: 4,
  anchored: false,
  kind: "batch",
  bytes,
  ...fields,
});
const entriesOf = (slots) => slots.map((slot) => entryOf(slot));

const promise = (slots, faulty = []) => ({
  kind: "promise",
  ballot: 4,
  slotFrom: 1,
  slotTo: 9,
  chosenTo: 0,
  votes: entriesOf(slots),
  faulty,
});
const accept = (entries) => ({ kind: "accept", ballot: 4, startSlot: 1, entries, ackFrom: 0, ackTo: 0 });
const learn = (floors) => ({
  kind: "learn",
  entries: [entryOf(1), entryOf(2), entryOf(3, { kind: "members" })],
  floors,
  chosenTo: 3,
});
const chunk = (fields) => ({
  kind: "snapshot-chunk",
  slot: 1,
  position: 3,
  bytesTotal: 5,
  checksum: 2 ** 32 - 1,
  bytes,
  ...fields,
});
const oldCopy = (incarnation) => ({ kind: "old-copy", incarnation, life: 1, unit: 1 });
const announcement = (fields) => ({
  kind: "announcement",
  machines: [],
  limits: {},
  settings: {},
  addresses: [],
  ...fields,
});

const transmit = (message) => decodePeerFrame(joinItems([SENDER, encodePeerMessage(message)]), 3)[0]!.message;

for (const [rule, valid, invalid] of [
  ["the votes of a promise ascend", [promise([]), promise([1, 3, 7])], [promise([1, 3, 3]), promise([2, 1])]],
  ["the faulty slots of a promise ascend", [promise([], [2, 4, 8])], [promise([], [2, 4, 4]), promise([], [2, 1])]],
  [
    "an accept has consecutive entries",
    [accept(entriesOf([4, 5, 6]))],
    [[], [4, 4], [4, 5, 7]].map((slots) => accept(entriesOf(slots))),
  ],
  [
    "the entries of an accept have its ballot",
    [accept([entryOf(1)])],
    [accept([entryOf(1), entryOf(2, { ballot: 3 })])],
  ],
  ["a learn has one floor for each change of members", [learn([1])], [learn([]), learn([1, 2])]],
  [
    "a chunk ends within its snapshot, and its checksum has 32 bits",
    [chunk({})],
    [chunk({ position: 4 }), chunk({ checksum: 2 ** 32 })],
  ],
  ["an incarnation has 48 bits", [oldCopy(2 ** 48 - 1)], [oldCopy(2 ** 48)]],
] as const) {
  test(`a message is accepted only if ${rule}`, () => {
    for (const message of valid) assert.deepEqual(transmit(message), message);
    for (const message of invalid) assert.throws(() => transmit(message), BadFrame);
  });
}

test("a node heartbeat may permit a lower rate, in one of two ways", () => {
  const heartbeat = {
    kind: "node-heartbeat",
    clockMs: 1,
    base: 0,
    version: 0,
    claims: [],
    heardLife: 1,
    heardVersion: 0,
  };
  for (const fields of [{}, { allowsRare: true }, { allowsRare: false, isCalm: true }])
    assert.deepEqual(transmit({ ...heartbeat, ...fields }), { ...heartbeat, ...fields });
});

test("an announcement tells of full memory, and whether its timeline is open", () => {
  const timelines = [true, false].map((isOpen) => ({ timeline: { number: 2, id: 8, isOpen } }));
  for (const fields of [
    {},
    { memory: { level: "full", isPassing: false } },
    { logExhausted: true },
    { nodeJs: "24.1.0" },
    { invitation: { nodes: [1, 3], kept: [{ number: 2, id: 7 }] } },
    { calmHeartbeatMs: 100 },
    ...timelines,
  ])
    assert.deepEqual(transmit(announcement(fields)), announcement(fields));
});

for (const { level, isPassing, fields } of [
  { level: "low", isPassing: false, fields: "diskLow" },
  { level: "full", isPassing: false, fields: "diskFull diskLow regainsLog" },
  { level: "full", isPassing: true, fields: "diskFull diskLow regainsLog regainsSpace" },
  { level: "strained", isPassing: false, fields: "diskFull diskLow regainsLog diskStrained" },
  { level: "strained", isPassing: true, fields: "diskFull diskLow regainsLog diskStrained regainsSpace" },
  { level: "overdrawn", isPassing: false, fields: "diskFull diskLow" },
  { level: "overdrawn", isPassing: true, fields: "diskFull diskLow regainsSpace" },
])
  test(`a ${isPassing ? "passing" : "lasting"} ${level} disk is announced by the fields ${fields}`, () => {
    const given = announcement({ disk: { level, isPassing } });
    const names = encodeAnnouncement(given).flatMap(([name, value]) => (value === true ? [name] : []));
    assert.equal(names.join(" "), fields);
    assert.deepEqual(transmit(given), given);
  });
