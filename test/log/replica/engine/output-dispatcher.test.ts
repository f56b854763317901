import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { initialMembers } from "@quorate/log";
import { type DurableRecord, type MembershipEpoch, type Message, type Output, SLOT_MAX } from "@quorate/paxos";
import { OutputDispatcher } from "../../../../packages/log/src/replica/engine/output-dispatcher.ts";
import { MembershipHistory } from "../../../../packages/log/src/replica/engine/membership-history.ts";
import type { GroupLog } from "../../../../packages/log/src/wal/group-log.ts";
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

describe("carry-out", () => {
  it("Records go to the log in order; what is durable is told once, as far as it goes.", () => {
    const durable: ((unit: number) => void)[] = [];
    const appended: (readonly DurableRecord[])[] = [];
    const log = {
      append: (records: readonly DurableRecord[], told: (unit: number) => void) => {
        appended.push(records);
        durable.push(told);
      },
    } as unknown as GroupLog;
    let wakes = 0;
    const dispatcher = new OutputDispatcher(
      log,
      new MembershipHistory([FORMED]),
      () => undefined,
      () => {
        wakes += 1;
      },
    );
    const promise: DurableRecord = { kind: "promised", ballot: 9 };
    dispatcher.dispatch(output(1, [promise]));
    assert.deepEqual(appended, [[promise]]);
    dispatcher.dispatch(output(2, [{ kind: "chosen", slot: 1 }]));
    dispatcher.dispatch(output(2, []));
    assert.equal(appended.length, 2);
    assert.equal(dispatcher.isWriting, true);
    assert.equal(dispatcher.takePersisted(), null);
    durable[0]!(5);
    assert.equal(dispatcher.isWriting, true);
    durable[1]!(6);
    assert.equal(dispatcher.isWriting, false);
    assert.equal(wakes, 2);
    assert.deepEqual(dispatcher.takePersisted(), { seq: 2, unit: 6 });
    assert.equal(dispatcher.takePersisted(), null);
  });

  it("Messages leave at once, with the sender of their output; sets that are known chosen are kept.", () => {
    const sent: unknown[] = [];
    const membershipHistory = new MembershipHistory([FORMED]);
    const dispatcher = new OutputDispatcher(
      { append: () => undefined } as unknown as GroupLog,
      membershipHistory,
      (sender, to, message) => sent.push([sender, to, message]),
      () => undefined,
    );
    const message: Message = { kind: "fetch", slotFrom: SLOT_MAX };
    const membership = { members: initialMembers([1, 2]), slot: 7, floor: 8 };
    dispatcher.dispatch(output(1, [{ kind: "members", membership }], message));
    assert.deepEqual(sent, [[SENDER, [2, 3], message]]);
    assert.deepEqual(membershipHistory.membershipAt(7), membership);
  });
});

it("the highest slot of the votes counts as durable only once they are, and records and messages are counted", () => {
  const writes: ((unit: number) => void)[] = [];
  const log = { append: (_records: unknown, done: (unit: number) => void) => writes.push(done) };
  const dispatcher = new OutputDispatcher(log as never, new MembershipHistory([FORMED]), nothing, nothing);
  const votes = [7, 6].map((slot) => ({ kind: "accepted", entry: entryOf(slot) }) as const);
  dispatcher.dispatch(output(1, votes, { kind: "fetch", slotFrom: 1 }));
  dispatcher.dispatch(output(2, [{ kind: "chosen", slot: 9 }]));
  assert.deepEqual([dispatcher.durableSlot, dispatcher.recordsAppended, dispatcher.messagesSent], [0, 3, 1]);
  for (const done of writes) done(1);
  assert.equal(dispatcher.durableSlot, 7);
});
