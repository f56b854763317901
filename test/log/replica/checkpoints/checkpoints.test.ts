import assert from "node:assert/strict";
import { test } from "node:test";
import { LOG_LIMITS } from "@quorate/log";
import { collectGarbage } from "../../../collect-garbage.ts";
import { nothing } from "../fakes.ts";
import { batchAt, startReplica } from "../scripted-replica.ts";

/** A replica that has applied the slots up to `appliedTo`, each with `bytes` bytes. */
function start(appliedTo = 3, { bytes = 1, ...options } = {}) {
  const scripted = startReplica(options);
  const { replica, folder, turn, settle } = scripted;
  const applyTo = (slot: number): void => {
    const slots = Array.from({ length: slot - replica.appliedTo }, (_, index) => replica.appliedTo + 1 + index);
    turn({ chosen: slots.map((each) => batchAt(each, { kind: "noop", bytes: new Uint8Array(bytes) })) });
  };
  const begin = (): void => (replica.requestCheckpoint(replica.appliedTo, "peer"), turn());
  applyTo(appliedTo);
  return {
    ...scripted,
    applyTo,
    begin,
    save: (): void => (begin(), settle()),
    savedTo: (): number => folder.snapshots.latest(1)?.slot ?? 0,
    /** Puts a peer's snapshot of `slot` on the disk. Returns its head. */
    receive: (slot: number) => (start(slot, { folder }).save(), folder.snapshots.latest(1)!),
  };
}

test("a checkpoint is due by the number of entries, or by their bytes once these exceed the snapshot", () => {
  for (const { limits, isDue } of [
    { limits: { checkpointEntries: 4, checkpointBytes: 4 }, isDue: false },
    { limits: { checkpointEntries: 3 }, isDue: true },
    { limits: { checkpointBytes: 3 }, isDue: true },
  ])
    assert.equal(start(3, { limits }).replica.checkpointingTo, isDue ? 3 : 0, JSON.stringify(limits));
  const { replica, settle, applyTo } = start(3, { limits: { checkpointBytes: 3 } });
  settle();
  const dueAt = 3 + replica.state().snapshotBytes;
  applyTo(dueAt - 1);
  assert.equal(replica.checkpointingTo, 0);
  applyTo(dueAt);
  assert.equal(replica.checkpointingTo, dueAt);
});

test("a request is served if its slot is applied, after the checkpoint in progress", () => {
  const { replica, turn, settle, begin, applyTo, savedTo } = start();
  replica.requestCheckpoint(4, "peer");
  turn();
  assert.equal(replica.checkpointingTo, 0);
  begin();
  applyTo(4);
  begin();
  assert.equal(replica.checkpointingTo, 3);
  for (const slot of [3, 4, 4]) assert.equal((settle(), savedTo()), slot);
  assert.equal(replica.status().counters["checkpoints-for-peer"], 2);
});

test("a failed checkpoint trims nothing, refuses those who wait for it, and is repeated after a pause", () => {
  const { replica, world, folder, calls, turn, settle, done, takeAnswers } = start();
  folder.fail("sync");
  replica.snapshot(0, 0, 0, done);
  turn();
  settle();
  assert.deepEqual(takeAnswers(), ["LOG_FAILED not-applied"]);
  assert.deepEqual([calls.take("trim"), replica.state().checkpointError?.code], [[], "LOG_FAILED"]);
  assert.equal(replica.checkpointingTo, 0);
  folder.fail(null);
  world.nowMs += LOG_LIMITS.checkpointRetryMs;
  turn();
  settle();
  assert.deepEqual([calls.take("trim"), replica.state().checkpointError], [["trim 3"], null]);
});

test("a frozen state is written as it was, and its file stays until it was read, or for an hour", () => {
  for (const end of ["read", "hour", "close"]) {
    const { replica, world, folder, settle, save, applyTo, done, takeAnswers } = start();
    const read = (position: number): void => {
      world.part = [null, { slot: 3, bytes: new Uint8Array(4), bytesTotal: 10 }];
      replica.snapshot(3, position, 0, done);
    };
    replica.freeze(done);
    replica.freeze(done);
    read(0);
    applyTo(5);
    assert.deepEqual(takeAnswers(), ["done", "TOO_STALE not-applied"]);
    settle();
    assert.deepEqual(takeAnswers(), ["done"], "the reader has waited for the file");
    folder.turns.advance(3_599_000);
    save();
    assert.equal(folder.names, "1-3.snap 1-5.snap 1.space");
    if (end === "read") read(6);
    if (end === "hour") folder.turns.advance(1_000);
    if (end === "close") replica.end(null);
    folder.write(6);
    assert.equal(folder.names, "1-6.snap 1.space", end);
  }
});

test("a frozen state is not written if a checkpoint of its slot came first", () => {
  const { replica, world, settle, begin, done, takeAnswers } = start();
  world.part = [null, { slot: 3, bytes: new Uint8Array(4), bytesTotal: 4 }];
  begin();
  replica.freeze(nothing);
  replica.snapshot(3, 0, 0, done);
  settle();
  assert.deepEqual([takeAnswers(), replica.checkpointingTo], [["done"], 0]);
});

test("a state that is about to be replaced is neither frozen nor saved", () => {
  const { replica, begin, receive, done, takeAnswers } = start();
  replica.installSnapshot(receive(9));
  replica.freeze(done);
  begin();
  assert.deepEqual([takeAnswers(), replica.checkpointingTo], [["TOO_STALE not-applied"], 0]);
});

test("the last checkpoint follows the one in progress, unless its time is up or the replica leaves", () => {
  for (const { end, passedMs = 0, slot } of [
    { end: "close", passedMs: 99, slot: 500 },
    { end: "close", passedMs: 100, slot: 0 },
    { end: "leave", slot: 0 },
  ]) {
    const { replica, world, folder, begin, applyTo, savedTo } = start();
    begin();
    applyTo(500);
    replica.end(null);
    const savedAtEnd = folder.turns.finish((done) => {
      const ended = (): void => done(null, savedTo());
      if (end === "close") replica.saveFinalCheckpoint(100, ended);
      else replica.abortCheckpoint(ended);
      world.nowMs += passedMs;
    });
    assert.deepEqual([savedAtEnd, folder.turns.pending], [slot, 0], `${end} after ${passedMs} ms`);
  }
});

test("a snapshot is installed after the checkpoint in progress, and trims the log", () => {
  const { replica, calls, settle, begin, receive } = start();
  const head = receive(9);
  begin();
  replica.installSnapshot(head);
  settle();
  assert.deepEqual([replica.appliedTo, replica.isInstalling, calls.take("trim")], [3, true, ["trim 3"]]);
  settle();
  const { appliedTo, checkpointTo } = replica.state();
  assert.deepEqual([appliedTo, checkpointTo, replica.isInstalling, calls.take("trim")], [9, 9, false, ["trim 9"]]);
});

test("a checkpoint vouches for no slot that came with a peer's snapshot (rule 62)", () => {
  const { replica, world, settle, applyTo, save, receive } = start();
  replica.installSnapshot(receive(9));
  settle();
  applyTo(12);
  save();
  assert.deepEqual(world.vouched, [10, 12]);
});

test("a snapshot does not replace a state that has reached its slot before or during the read", () => {
  const { replica, settle, applyTo, receive } = start();
  const head = receive(9);
  replica.installSnapshot(head);
  applyTo(9);
  settle();
  replica.installSnapshot(head);
  assert.deepEqual([replica.status().counters["snapshots-installed"], replica.isInstalling], [undefined, false]);
});

test("a damaged snapshot is counted and given up, and one that the machines refuse is reported to the host", () => {
  const damaged = start();
  damaged.replica.installSnapshot(damaged.receive(9));
  damaged.folder.fail("read");
  damaged.settle();
  const { counters, error } = damaged.replica.status();
  assert.deepEqual([counters["snapshot-unreadable"], error, damaged.savedTo()], [1, null, 0]);

  const { replica, folder, settle } = start();
  folder.write(9);
  replica.installSnapshot(folder.snapshots.latest(1)!);
  assert.throws(settle, { code: "MACHINE_FAULT", message: /the state machines cannot read it/ });
});

test("a saved state is not kept in memory, so that deleting data frees it", async () => {
  const { composite, save, savedTo } = start();
  const images: WeakRef<object>[] = [];
  const createImage = composite.image.bind(composite);
  composite.image = () => {
    const image = createImage();
    images.push(new WeakRef(image));
    return image;
  };
  save();
  await collectGarbage();
  assert.deepEqual([savedTo(), ...images.map((image) => image.deref())], [3, undefined]);
});

test("the voters take their routine checkpoints at different slots, also after a common one", () => {
  for (const limits of [{ checkpointEntries: 12 }, { checkpointBytes: 12 << 10 }]) {
    const slotsOf = (node: number): number[] => {
      const { replica, applyTo, settle, save } = start(0, { node, limits, bytes: 1 << 10 });
      const slots: number[] = [];
      for (let slot = 1; slot <= 42; slot++) {
        applyTo(slot);
        if (replica.checkpointingTo === slot) slots.push(slot);
        settle();
        if (slot === 30) save();
      }
      return slots;
    };
    assert.deepEqual([1, 2, 3].map(slotsOf), [
      [12, 24, 42],
      [10, 22, 40],
      [8, 20, 38],
    ]);
  }
});

test("a routine checkpoint gives way to calls until something waits for it, or the log has grown much", () => {
  const cases = {
    nothing: () => undefined,
    log: ({ applyTo }) => applyTo(90),
    peer: ({ begin }) => begin(),
    backup: ({ replica }) => replica.freeze(nothing),
    download: ({ replica }) => replica.snapshot(0, 0, 0, nothing),
    close: ({ replica }) => replica.end(null),
    disk: ({ world }) => (world.isDiskFull = true),
    memory: ({ context }) => (context.pressure = () => ({ isSavingBehind: true })),
    groups: ({ context }) => [2, 3].map((group) => context.checkpointQueue.enter(group)),
  };
  for (const [what, happen] of Object.entries(cases)) {
    const started = start(0, { limits: { checkpointEntries: 80 } });
    let givesWay = (): boolean => assert.fail("no checkpoint has begun");
    started.folder.snapshots.write = (_head, image) => void (givesWay = image.givesWay!);
    started.applyTo(80);
    started.applyTo(89);
    happen(started);
    assert.equal(givesWay(), what === "nothing", what);
  }
});
