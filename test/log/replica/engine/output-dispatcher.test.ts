import assert from "node:assert/strict";
import { it } from "node:test";
import { initialMembers } from "@quorate/log";
import type { DurableRecord, MembershipEpoch, Message, Output } from "@quorate/paxos";
import { OutputDispatcher } from "../../../../packages/log/src/replica/engine/output-dispatcher.ts";
import { MembershipHistory } from "../../../../packages/log/src/replica/engine/membership-history.ts";
import { entryOf, nothing } from "../fakes.ts";

const SENDER = { node: 1, incarnation: 2, life: 3, unit: 4, unitAtStart: 2 };
const FORMED: MembershipEpoch = { members: initialMembers([1]), slot: 0, floor: 0 };

function output(seq: number, records: readonly DurableRecord[], message: Message | null = null): Output {
  return {
    sender: SENDER,
    sends: message === null ? [] : [{ to: [2, 3], message }],
    supply: [],
    records,
    seq,
    chosenTo: 0,
    chosen: [],
    membership: FORMED,
    reads: [],
    leader: 0,
    promised: 0,
    openBallot: 0,
    damage: { faulty: 0, repaired: 0, abstains: false },
    leaseUntilMs: -Infinity,
    events: [],
  };
}

it("the highest slot of the votes counts as durable only once they are, and records and messages are counted", () => {
  const writes: ((unit: number) => void)[] = [];
  const log = { append: (_records: unknown, done: (unit: number) => void) => writes.push(done) };
  const dispatcher = new OutputDispatcher(log as never, new MembershipHistory([FORMED]), nothing, nothing, () => null);
  const votes = [7, 6].map((slot) => ({ kind: "accepted", entry: entryOf(slot) }) as const);
  dispatcher.dispatch(output(1, votes, { kind: "fetch", slotFrom: 1 }));
  dispatcher.dispatch(output(2, [{ kind: "chosen", slot: 9 }]));
  assert.deepEqual([dispatcher.durableSlot, dispatcher.recordsAppended, dispatcher.messagesSent], [0, 3, 1]);
  for (const done of writes) done(1);
  assert.equal(dispatcher.durableSlot, 7);
});
