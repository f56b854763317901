import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { QuorateError } from "@quorate/base";
import { type Done, initialMembers, LOG_LIMITS } from "@quorate/log";
import type { Entry, Learn } from "@quorate/paxos";
import { MembershipHistory } from "../../../packages/log/src/replica/engine/membership-history.ts";
import { EntrySupplier } from "../../../packages/log/src/replica/entry-supplier.ts";
import type { GroupLog } from "../../../packages/log/src/wal/group-log.ts";

function entry(slot: number, kind: Entry["kind"] = "batch"): Entry {
  return { slot, ballot: 5, origin: 5, anchored: true, kind, bytes: new Uint8Array(1) };
}

class Bench {
  readonly sent: [number, Learn][] = [];
  readonly offered: number[] = [];
  readonly unreadable: number[] = [];
  readonly given: [number, number][] = [];
  readonly reads: { readonly slotFrom: number; readonly slotTo: number; readonly done: Done<readonly Entry[]> }[] = [];
  queuedBytes = 0;
  wakes = 0;
  readonly entrySupplier: EntrySupplier;

  constructor(slotFirst: number = 1, chosenAbove: number = 0) {
    const log = {
      slotFirst,
      entries: (slotFrom: number, slotTo: number, _bytesMax: number, done: Done<readonly Entry[]>) => {
        this.reads.push({ slotFrom, slotTo, done });
      },
    } as unknown as GroupLog;
    this.entrySupplier = new EntrySupplier({
      limits: LOG_LIMITS,
      log,
      membershipHistory: new MembershipHistory([{ members: initialMembers([1, 2, 3]), slot: 4, floor: 9 }]),
      messageEntriesMax: 2,
      chosenAbove: () => chosenAbove,
      chooseFirstSource: () => "log",
      appliedTo: () => 20,
      nowMs: () => 0,
      chosenTo: () => 21,
      queuedBytes: () => this.queuedBytes,
      send: (to, message) => this.sent.push([to, message]),
      onUnreadable: (slot) => this.unreadable.push(slot),
      retainLogFor: (to, slotFrom) => this.given.push([to, slotFrom]),
      offerSnapshot: (to) => this.offered.push(to),
      wake: () => this.wakes++,
    });
  }
}

describe("entry supplier", () => {
  it("What a snapshot covers is told by a snapshot: below it the log may have votes that lost.", () => {
    const bench = new Bench(1, 7);
    bench.entrySupplier.supply({ to: 2, slotFrom: 7, slotTo: 99 });
    assert.deepEqual([bench.reads.length, bench.offered], [0, [2]]);
    bench.entrySupplier.supply({ to: 3, slotFrom: 8, slotTo: 99 });
    assert.deepEqual([bench.reads.length, bench.offered], [1, [2]]);
  });

  it("A laggard gets what was read, in messages of the engine's size, with the floors of the changes.", () => {
    const bench = new Bench();
    bench.entrySupplier.supply({ to: 2, slotFrom: 3, slotTo: 99 });
    assert.deepEqual(
      bench.reads.map(({ slotFrom, slotTo }) => [slotFrom, slotTo]),
      [[3, 20]],
      "nothing above what is applied here",
    );
    assert.deepEqual(bench.given, [[2, 3]]);
    bench.reads[0]!.done(null, [entry(3), entry(4, "members"), entry(5)]);
    assert.deepEqual(bench.sent, [], "not before the turn");
    bench.entrySupplier.send();
    assert.deepEqual(bench.sent, [
      [2, { kind: "learn", entries: [entry(3), entry(4, "members")], floors: [9], chosenTo: 21 }],
      [2, { kind: "learn", entries: [entry(5)], floors: [], chosenTo: 21 }],
    ]);
  });

  it("One read of the log a peer at a time, and none for a peer whose queue is full.", () => {
    const bench = new Bench();
    bench.entrySupplier.supply({ to: 2, slotFrom: 3, slotTo: 9 });
    bench.entrySupplier.supply({ to: 2, slotFrom: 3, slotTo: 9 });
    assert.equal(bench.reads.length, 1);
    bench.queuedBytes = LOG_LIMITS.supplyQueuedBytesMax + 1;
    bench.entrySupplier.supply({ to: 3, slotFrom: 3, slotTo: 9 });
    assert.equal(bench.reads.length, 1);
  });

  it("Who lacks what the log no longer has, or a change whose floor is not known, is offered the snapshot.", () => {
    const bench = new Bench(5);
    bench.entrySupplier.supply({ to: 2, slotFrom: 4, slotTo: 9 });
    assert.deepEqual(bench.offered, [2]);
    bench.entrySupplier.supply({ to: 3, slotFrom: 6, slotTo: 9 });
    bench.reads[0]!.done(null, [entry(6, "members")]);
    bench.entrySupplier.send();
    assert.deepEqual(bench.offered, [2, 3]);
    assert.deepEqual(bench.sent, []);
  });

  it("For an entry that cannot be read any more a snapshot is taken and offered.", () => {
    const bench = new Bench();
    bench.entrySupplier.supply({ to: 2, slotFrom: 6, slotTo: 9 });
    bench.reads[0]!.done(
      new QuorateError("LOG_CORRUPT", "the record of slot 6 is damaged", { outcome: "not-applied" }),
      [],
    );
    assert.deepEqual([bench.unreadable, bench.offered, bench.sent], [[6], [2], []]);
  });
});

it("entries are read up to the last applied one, sent once in a turn that is asked for, and then the peer may ask again", () => {
  const bench = new Bench();
  const { entrySupplier, reads, sent } = bench;
  bench.queuedBytes = LOG_LIMITS.supplyQueuedBytesMax;
  for (const slotFrom of [21, 20]) entrySupplier.supply({ to: 2, slotFrom, slotTo: 99 });
  assert.deepEqual(
    reads.map(({ slotFrom }) => slotFrom),
    [20],
  );
  reads.pop()!.done(null, [entry(20)]);
  entrySupplier.send();
  entrySupplier.send();
  assert.deepEqual([bench.wakes, sent.length, entrySupplier.entriesSupplied], [1, 1, 1]);
  entrySupplier.supply({ to: 2, slotFrom: 19, slotTo: 99 });
  reads.pop()!.done(null, [entry(19), entry(20)]);
  entrySupplier.send();
  assert.equal(sent.length, 2, "a full message is not followed by an empty one");
  entrySupplier.supply({ to: 2, slotFrom: 20, slotTo: 99 });
  assert.equal(reads.length, 0, "entries that are on their way are not read again");
  entrySupplier.supply({ to: 2, slotFrom: 18, slotTo: 99 });
  // The log was trimmed during the read.
  reads.pop()!.done(null, []);
  assert.deepEqual([bench.offered, entrySupplier.snapshotsOffered], [[2], 1]);
});

it("a closed supplier sends nothing", () => {
  const { entrySupplier, reads, sent } = new Bench();
  for (const to of [2, 3]) entrySupplier.supply({ to, slotFrom: 6, slotTo: 9 });
  reads[0]!.done(null, [entry(6)]);
  entrySupplier.close();
  reads[1]!.done(null, [entry(6)]);
  entrySupplier.send();
  assert.deepEqual(sent, []);
});
