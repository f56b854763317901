import assert from "node:assert/strict";
import { test } from "node:test";
import { ballotOf, encodeMembers, type Entry, type Message, SLOT_MAX } from "@quorate/paxos";
import { isWellFormed } from "../../packages/paxos/src/well-formed.ts";
import { promiseOf, voteFor } from "./lone-engine.ts";
import { majorityOf } from "./nodes.ts";

const ballot = ballotOf(2, 1);
const vote = (slot: number, fields: Partial<Entry> = {}): Entry => ({ ...voteFor("a", slot, ballot), ...fields });
const change = (slot: number): Entry => vote(slot, { kind: "members", bytes: encodeMembers(majorityOf(1)) });

/** Values of one field: those that are valid, and those that are not. */
type Values = readonly [valid: readonly unknown[], invalid: readonly unknown[]];
const BALLOTS: Values = [
  [ballotOf(1, 1), ballotOf(1, 1_023), 2 ** 52 - 1],
  [0, 5, ballotOf(1, 0), ballot + 0.5, 2 ** 52 + 1],
];
const BALLOTS_OR_NONE: Values = [[0, ballot], [5]];
const PROMISED: Values = [
  [0, 2 ** 52],
  [-1, 0.5, 2 ** 52 + 1],
];
const SLOTS: Values = [
  [1, SLOT_MAX],
  [0, 1.5, SLOT_MAX + 1],
];
const ENTRIES: Values = [
  [[vote(5), vote(6)], [vote(5, { origin: ballotOf(1, 3) })], [vote(5, { kind: "noop", bytes: new Uint8Array(0) })]],
  [
    [vote(0)],
    [vote(6), vote(5)],
    [vote(5), vote(5)],
    [vote(5, { ballot: 5, origin: 5 })],
    [vote(5, { origin: ballot + 1 })],
    [vote(5, { origin: 5 })],
    [vote(5, { kind: "noop" })],
    [vote(5, { kind: "other" as never })],
  ],
];
const CONSECUTIVE: Values = [ENTRIES[0], [...ENTRIES[1], [], [vote(5), vote(7)]]];

const CASES: readonly (readonly [object, Record<string, Values>])[] = [
  [{ kind: "pre-vote" }, { ballot: BALLOTS_OR_NONE }],
  [
    { kind: "pre-vote-answer", ballot, promised: 0 },
    { ballot: BALLOTS_OR_NONE, promised: PROMISED },
  ],
  [
    { kind: "prepare", ballot, slotFrom: 1 },
    { ballot: BALLOTS, slotFrom: SLOTS },
  ],
  [promiseOf(ballot, []), { ballot: BALLOTS, slotFrom: SLOTS, slotTo: SLOTS, votes: ENTRIES }],
  [
    { ...promiseOf(ballot, [], 4), slotFrom: 3, slotTo: 8 },
    {
      slotTo: [[3], [2]],
      faulty: [[[5, 8]], [[4], [9], [6, 6]]],
      votes: [[[vote(5), vote(8)]], [[vote(4)], [vote(9)]]],
    },
  ],
  [
    { kind: "reject", ballot, promised: 0 },
    { ballot: BALLOTS, promised: PROMISED },
  ],
  [
    { kind: "accept", ballot, startSlot: 1, entries: [vote(5)] },
    { startSlot: SLOTS, entries: CONSECUTIVE, ballot: [[], [ballot + 1]] },
  ],
  [{ kind: "accept", startSlot: 1, entries: [vote(5, { ballot: 5, origin: 5 })] }, { ballot: [[], [5]] }],
  [{ kind: "accepted" }, { ballot: BALLOTS }],
  [
    { kind: "heartbeat", ballot, startSlot: 1 },
    { ballot: BALLOTS, startSlot: SLOTS },
  ],
  [{ kind: "fetch" }, { slotFrom: SLOTS }],
  [{ kind: "learn", floors: [] }, { entries: CONSECUTIVE }],
  [
    { kind: "learn", entries: [vote(5), change(6)], floors: [ballot] },
    { floors: [[[0]], [[], [0, 0], [-1]]], entries: [[], [[vote(5, { kind: "members" })]]] },
  ],
];

test("a message is well-formed only if each of its fields is within its limits", () => {
  for (const [message, fields] of CASES)
    for (const [field, [valid, invalid]] of Object.entries(fields))
      for (const [index, value] of [...valid, ...invalid].entries()) {
        const changed = { ...message, [field]: value } as Message;
        assert.equal(isWellFormed(changed), index < valid.length, `${changed.kind}, value ${index} of ${field}`);
      }
});
