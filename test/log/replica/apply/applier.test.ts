import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { compose, encodeBatch, SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import type { Entry, EntryKind } from "@quorate/paxos";
import { Applier } from "../../../../packages/log/src/replica/apply/applier.ts";
import { begun } from "../../../machine/begun.ts";
import { words } from "../../memory-cluster.ts";

/**
 * Returns an entry. A batch opens one session, so each batch that takes effect adds one revision.
 */
function entry(slot: number, origin: number, anchored: boolean, kind: EntryKind = "batch"): Entry {
  const command = sessionCommands.encodeOpen({ ttlMs: 60_000 });
  const request = { session: 0, number: slot };
  const bytes =
    kind === "batch"
      ? encodeBatch(slot, [{ request, releasedTo: 0, machine: SESSION_MACHINE, command }])
      : new Uint8Array(0);
  return { slot, ballot: origin, origin, anchored, kind, bytes };
}

function applier(): { readonly applier: Applier; readonly replies: number[]; readonly told: boolean[] } {
  const replies: number[] = [];
  const told: boolean[] = [];
  return {
    applier: new Applier(
      begun(compose([words])),
      (request) => replies.push(request.number),
      (_entry, tookEffect) => told.push(tookEffect),
    ),
    replies,
    told,
  };
}

describe("applier", () => {
  it("A batch on top of another leader's entry is void: it changes nothing, and neither does what follows it.", () => {
    const { applier: one, replies, told } = applier();
    one.apply(entry(1, 10, true));
    one.apply(entry(2, 20, true));
    one.apply(entry(3, 10, false));
    one.apply(entry(4, 10, false));
    assert.equal(one.appliedTo, 4);
    assert.equal(one.composite.revision, 2);
    assert.equal(one.composite.logTimeMs, 2);
    assert.deepEqual(replies, [1, 2]);
    assert.deepEqual(told, [true, true, false, false]);
    assert.equal(one.voidBatches, 2);
  });

  it("A no-op carries nothing: what its origin proposed next stands on nothing.", () => {
    const { applier: one, told } = applier();
    one.apply(entry(1, 10, true));
    one.apply(entry(2, 10, false, "noop"));
    one.apply(entry(3, 10, false));
    one.apply(entry(4, 30, true));
    assert.deepEqual(told, [true, false, false, true]);
  });

  it("An entry that was applied is not applied again; one above a gap is a fault of the program.", () => {
    const { applier: one } = applier();
    one.apply(entry(1, 10, true));
    one.apply(entry(1, 10, true));
    assert.equal(one.composite.revision, 1);
    assert.throws(() => one.apply(entry(3, 10, true)), /slot 3/);
  });

  it("Goes on from a snapshot where that ends, with the order state that it has.", () => {
    const { applier: one, told } = applier();
    one.replace(begun(compose([words])), 7, { origin: 10, tookEffect: true });
    one.apply(entry(8, 10, false));
    assert.deepEqual(told, [true]);
    assert.throws(
      () => one.replace(begun(compose([words])), 8, { origin: 10, tookEffect: true }),
      /is older than slot 8/,
    );
  });

  it("Bytes that are no batch are not applied, and nothing after them.", () => {
    const { applier: one } = applier();
    const broken: Entry = { ...entry(1, 10, true), bytes: new Uint8Array([1, 2, 3]) };
    assert.throws(() => one.apply(broken), { code: "LOG_CORRUPT" });
    assert.equal(one.appliedTo, 0);
  });
});

it("entries count towards the next checkpoint, until a snapshot replaces the state", () => {
  const { applier: one } = applier();
  const first = entry(1, 10, true);
  one.apply(first);
  const sinceCheckpoint = () => [one.entriesSinceCheckpoint, one.bytesSinceCheckpoint, one.replayBytes];
  assert.deepEqual(sinceCheckpoint(), [1, first.bytes.length, first.bytes.length + 500]);
  const restored = begun(compose([words]));
  one.replace(restored, 7, { origin: 20, tookEffect: true });
  assert.equal(one.composite, restored);
  assert.deepEqual(
    [sinceCheckpoint(), one.lastBatch, one.digest],
    [[0, 0, 0], { slot: 7, origin: 20 }, restored.digest],
  );
  one.replace(restored, 8, { origin: 20, tookEffect: false });
  assert.deepEqual(one.lastBatch, { slot: 8, origin: 0 });
});

it("a rebuilt state continues at the same slot", () => {
  const { applier: one } = applier();
  one.apply(entry(1, 10, true));
  const rebuilt = begun(compose([words]));
  one.rewind(rebuilt);
  one.apply(entry(2, 10, false));
  assert.equal(rebuilt.revision, 1);
});
