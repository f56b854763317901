import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import {
  ChosenLog,
  createEngine,
  decodeMessage,
  decodeRecords,
  type DurableRecord,
  encodeMembers,
  encodeMessage,
  encodeRecords,
  ENGINE_DEFAULTS,
  type Entry,
  MAJORITY,
  type Message,
  restoreState,
  SLOT_MAX,
} from "@quorate/paxos";

const members = { voters: [{ node: 1, incarnation: 7, zone: 0 }], nonVoters: [], quorum: MAJORITY, leaseMs: 0 };
const sender = { node: 1, incarnation: 2 ** 48 - 1, life: 3, unit: 5, unitAtStart: 4 };
const ballot = 2049;
const entry: Entry = { slot: 1, ballot, origin: 1025, anchored: true, kind: "batch", bytes: Uint8Array.of(1, 2) };
const change: Entry = { ...entry, slot: 2, kind: "members", bytes: encodeMembers(members) };
const heard = [{ node: 2, incarnation: 3, life: 4, unit: 5 }];
const membership = { members, slot: 2, floor: ballot };

const records: readonly DurableRecord[] = [
  { kind: "promised", ballot: 3073 },
  { kind: "faulty", slots: [], regainedAt: 0 },
  { kind: "faulty", slots: [1, 9] },
  { kind: "accepted", entry: change },
  { kind: "accepted", entry },
  { kind: "accepted", entry: { ...entry, ballot: 1025 } },
  { kind: "members", membership },
  { kind: "chosen", slot: 1 },
  { kind: "heard", peers: heard },
  { kind: "lease", leaseMsMax: 500.5, membershipSlot: 2 },
];
const write = { unit: 1, records };
const messages: readonly Message[] = [
  { kind: "pre-vote", ballot, chosenTo: 1 },
  { kind: "pre-vote-answer", ballot, granted: false, promised: 1, chosenTo: 2 },
  { kind: "prepare", ballot, slotFrom: 2, chosenTo: 1 },
  { kind: "promise", ballot, slotFrom: 1, slotTo: SLOT_MAX, chosenTo: 0, votes: [entry], faulty: [3] },
  { kind: "reject", ballot, promised: 3073 },
  { kind: "accept", ballot, startSlot: 1, entries: [entry], ackFrom: 2, ackTo: 3 },
  { kind: "accepted", ballot, acceptedTo: 2, chosenTo: 1 },
  { kind: "heartbeat", ballot, round: 1, startSlot: 2, ackFrom: 3, ackTo: 4, chosenTo: 5 },
  { kind: "heartbeat-answer", ballot, life: 1, round: 2, acceptedTo: 4, chosenTo: 3, grantedMs: 0.5 },
  { kind: "fetch", slotFrom: 1 },
  { kind: "learn", entries: [entry, change], floors: [ballot], chosenTo: 2 },
  { kind: "read-request", token: 1 },
  { kind: "read-bound", life: 1, token: 2, bound: -1 },
  { kind: "resign", ballot, successor: 2 },
];

function damage(bytes: Uint8Array): Uint8Array[] {
  return [...bytes].flatMap((byte, index) => [bytes.with(index, byte ^ 1), bytes.subarray(0, index)]);
}

test("every record and message survives the codec, also if the caller reuses its buffer", () => {
  assert.deepEqual(decodeRecords(encodeRecords(write)), write);
  for (const message of messages) {
    const buffer = Buffer.from(encodeMessage(sender, message));
    const decoded = decodeMessage(buffer);
    buffer.fill(0);
    assert.deepEqual(decoded, { sender, message });
  }
});

test("the formats that users store and send do not change", () => {
  const all = Buffer.concat([encodeRecords(write), ...messages.map((message) => encodeMessage(sender, message))]);
  assert.equal(createHash("sha256").update(all).digest("hex").slice(0, 16), "00b6a19fa62cc88f");
});

test("damaged records are refused, and damaged messages are dropped", () => {
  const stored = encodeRecords(write);
  const sent = encodeMessage(sender, messages[0]!);
  for (const bytes of [...damage(stored), sent]) assert.throws(() => decodeRecords(bytes), /Do not skip them/u);
  for (const bytes of [...damage(sent), stored]) assert.equal(decodeMessage(bytes), null);
});

test("a value of the wrong type is reported, and not taken for damage", () => {
  assert.throws(() => decodeMessage(new ArrayBuffer(9) as never), /pass a Uint8Array/u);
  assert.throws(() => encodeRecords(records as never), /finite number/u);
  const text: DurableRecord = { kind: "accepted", entry: { ...entry, bytes: "text" as never } };
  assert.throws(() => encodeRecords({ unit: 1, records: [text] }), /not a Uint8Array/u);
});

test("a restored state has the highest promise, the highest vote of each slot, and all memberships", () => {
  assert.deepEqual(restoreState(members, [write]), {
    promised: 3073,
    base: 0,
    memberships: [{ members, slot: 0, floor: 0 }, membership],
    accepted: [entry, change],
    chosenTo: 2,
    faulty: [9],
    promisedLost: false,
    leaseMsMax: 500.5,
    oldestLeaseMembershipSlot: 2,
    heard,
    unit: 1,
  });
});

test("no state is restored from writes that are missing or repeated, or with invalid members", () => {
  for (const units of [[2], [1, 3], [1, 1]]) {
    const writes = units.map((unit) => ({ unit, records }));
    assert.throws(() => restoreState(members, writes), /expected write/u);
  }
  assert.throws(() => restoreState({ ...members, voters: [] }, []), /at least one voter/u);
});

test("a chosen log supplies entries with their floors within the limits, and refuses gaps and repetitions", () => {
  const state = restoreState(members, [write]);
  const engine = createEngine({ ...ENGINE_DEFAULTS, self: 1, incarnation: 7, life: 1, seed: 1 }, state);
  const output = { ...engine.output(), supply: [{ to: 2, slotFrom: 1, slotTo: 2 }] };
  for (const { limits, entries, floors } of [
    { limits: {}, entries: [entry, change], floors: [ballot] },
    { limits: { messageBytesMax: 1 }, entries: [entry], floors: [] },
    { limits: { messageEntriesMax: 1 }, entries: [entry], floors: [] },
  ]) {
    const log = new ChosenLog(state, { ...ENGINE_DEFAULTS.limits, ...limits });
    const sends = [{ to: [2], message: { kind: "learn", entries, floors, chosenTo: 2 } }];
    assert.deepEqual(log.take(output), { batches: [entry], sends });
    assert.throws(() => log.take(output), /every output/u);
  }
  assert.throws(() => new ChosenLog(state).take(engine.output()), /every output/u);
  assert.throws(() => new ChosenLog({ ...state, base: 1 }), /whole log/u);
});
