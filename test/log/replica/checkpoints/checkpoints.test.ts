import assert from "node:assert/strict";
import { test } from "node:test";
import { Checkpoints } from "../../../../packages/log/src/replica/checkpoints/checkpoints.ts";
import { CheckpointQueue } from "../../../../packages/log/src/replica/context/checkpoint-queue.ts";
import { collectGarbage } from "../../../collect-garbage.ts";
import { assertCases, Calls, errorOf, nothing } from "../fakes.ts";

test("snapshots are read one at a time, and only if they are ahead of the state", () => {
  const reads: ((error: Error | null, head: { slot: number } | null) => void)[] = [];
  const applier = {
    appliedTo: 10,
    composite: { describeFormats: () => "", restore: () => null },
    replace: () => assert.fail("the state must not go back"),
  };
  const checkpoints = new Checkpoints(
    {
      context: { snapshots: { read: (_group: number, _push: unknown, done: never) => reads.push(done) } },
      inbox: { add: (run: () => void) => run() },
      counters: { add: () => undefined },
      applier,
      fail: assert.ifError,
    } as never,
    { base: 0, memberships: [{ slot: 0 }] } as never,
  );
  const install = (...slots: number[]): void => slots.forEach((slot) => checkpoints.install({ slot } as never));
  const assertReads = (count: number): void =>
    assert.deepEqual([reads.length, checkpoints.isInstalling], [count, count > 0]);

  install(9, 10);
  assertReads(0);
  install(11, 12);
  assertReads(1);
  reads.shift()!(new Error("damaged"), null);
  assertReads(1);
  // The log brings the same entries during the read.
  applier.appliedTo = 12;
  reads.shift()!(null, { slot: 12 });
  assertReads(0);
});

/** A replica at slot 10 that has no snapshot. The test ends each write and read. */
function start({ appliedTo = 10, entries = 0, bytes = 0 } = {}) {
  const calls = new Calls();
  const world = {
    nowMs: 0,
    isSuspect: false,
    isAwaited: false,
    latest: null,
    membersSlot: 0,
    formats: "1",
    writes: [],
    reads: [],
  };
  const composite = {
    describeFormats: () => world.formats,
    image: () => ({ next: () => null, release: calls.of("release image") }),
    restore: () => ({ push: (chunk) => assert.equal(chunk, "good"), end: () => composite }),
  };
  const applier = {
    appliedTo,
    composite,
    entriesSinceCheckpoint: entries,
    bytesSinceCheckpoint: bytes,
    replace: (_composite, slot) => (applier.appliedTo = slot),
  };
  const checkpointQueue = new CheckpointQueue(nothing);
  const inbox = { isClosed: false, add: (run) => run() };
  const checkpoints = new Checkpoints(
    {
      context: {
        group: 1,
        checkpointQueue,
        clock: { nowMs: () => world.nowMs, after: () => nothing },
        limits: { checkpointEntries: 5, checkpointBytes: 1e6, checkpointRetryMs: 1_000 },
        retention: { snapshotInstalled: calls.of("trim") },
        snapshots: {
          bytes: () => 0,
          latest: () => world.latest,
          retain: () => nothing,
          checkpoint: (head, image, done) => world.writes.push({ head, image, done }),
          read: (_group, push, done) => world.reads.push({ push, done }),
        },
        wake: calls.of("wake"),
      },
      engine: {
        checkpointed: calls.of("checkpointed"),
        installed: calls.of("installed"),
        applied: calls.of("applied"),
      },
      inbox,
      applier,
      membershipHistory: { add: nothing, membershipAt: () => ({ slot: world.membersSlot }) },
      snapshotRequests: { needsCheckpoint: () => world.isAwaited, refuseAll: calls.of("refuse requests") },
      watches: { closeAll: calls.of("close watches") },
      counters: { add: (name) => calls.of(name)() },
      isSuspect: () => world.isSuspect,
      onSaved: nothing,
      onInstalled: nothing,
      fail: ({ code }) => calls.of(`fail ${code}`)(),
    } as never,
    { base: 0, memberships: [{ slot: 0 }] } as never,
  );
  /** Returns the slots that are being written after a turn. */
  const turn = (nowMs = 0): number[] => (
    checkpoints.turn((world.nowMs = nowMs)),
    world.writes.map(({ head }) => head.slot)
  );
  const endWrite = (error: Error | null = null): void => {
    const { head, done } = world.writes.shift();
    if (error === null) world.latest = head;
    done(error);
  };
  const install = (slot: number): void => checkpoints.install({ slot } as never);
  const endRead = (slot: number, membersSlot = 0): void =>
    world.reads.shift().done(null, (world.latest = { slot, membership: { slot: membersSlot } }));
  /** Returns whether closing takes a checkpoint. */
  const savesFinal = (): boolean => (checkpoints.saveFinal(100, nothing), world.writes.length > 0);
  return { checkpoints, checkpointQueue, inbox, applier, world, calls, turn, endWrite, install, endRead, savesFinal };
}

test("a checkpoint starts if it is due or awaited, unless the state is suspect or about to change", () => {
  const starts = ({ entries = 5, installs = false, ...state }): boolean => {
    const { checkpoints, world, turn, install } = start({ entries });
    Object.assign(world, state);
    if (installs) install(20);
    const isDue = checkpoints.dueMs === 0;
    assert.equal(turn().length, Number(isDue));
    return isDue;
  };
  assertCases(starts, [
    [{}, true],
    [{ entries: 4 }, false],
    [{ entries: 1, isAwaited: true }, true],
    [{ entries: 0, isAwaited: true }, false],
    [{ isSuspect: true }, false],
    [{ installs: true }, false],
  ]);
});

test("a request is served once if its slot is applied, and one checkpoint is written at a time", () => {
  const { checkpoints, applier, calls, turn, endWrite } = start({ entries: 1, bytes: 9 });
  checkpoints.request(11);
  assert.deepEqual([turn(), calls.take()], [[], []]);
  checkpoints.request(10);
  assert.deepEqual([turn(), calls.take(), checkpoints.writingTo], [[10], ["wake"], 10]);
  assert.deepEqual(
    [checkpoints.isRequested, applier.entriesSinceCheckpoint, applier.bytesSinceCheckpoint],
    [false, 0, 0],
  );
  applier.appliedTo = 11;
  checkpoints.request(11);
  assert.deepEqual(turn(), [10]);
  endWrite();
  assert.deepEqual(
    [checkpoints.savedTo, checkpoints.writingTo, calls.take("checkpointed"), turn()],
    [10, null, ["checkpointed 10"], [11]],
  );
});

test("a checkpoint waits for those of other groups, and gives up its place if it is no longer needed", () => {
  const { checkpoints, checkpointQueue, world, turn } = start({ entries: 5 });
  for (const group of [2, 3]) checkpointQueue.enter(group);
  assert.deepEqual([turn(), checkpoints.dueMs], [[], Infinity]);
  world.isSuspect = true;
  turn();
  assert.equal(checkpointQueue.isWaiting(1), false);
});

test("a checkpoint waits until the engine has recorded the last change of members, also that of a snapshot", () => {
  for (const source of ["log", "snapshot"]) {
    const { checkpoints, world, turn, install, endRead } = start();
    if (source === "log") checkpoints.membersApplied(8);
    else {
      install(20);
      endRead(20, 8);
    }
    checkpoints.request(10);
    assert.equal(turn().length, 0);
    world.membersSlot = 8;
    assert.equal(turn().length, 1);
  }
});

test("a failed checkpoint refuses those who wait for it, and is repeated after a pause", () => {
  const { checkpoints, calls, turn, endWrite } = start({ entries: 5 });
  turn();
  endWrite(errorOf("DISK_FULL"));
  assert.deepEqual(
    [calls.take(), checkpoints.error?.code, checkpoints.savedTo],
    [["refuse requests", "checkpoint-failed-DISK_FULL"], "DISK_FULL", 0],
  );
  assert.deepEqual([turn(999), turn(1_000)], [[], [10]]);
  endWrite();
  assert.equal(checkpoints.error, null);
});

test("a frozen state is written once, as it was", () => {
  const { checkpoints, applier, turn, endWrite } = start();
  assert.deepEqual([checkpoints.freeze(), checkpoints.freeze()], [10, null]);
  applier.appliedTo = 12;
  assert.deepEqual([turn(), checkpoints.freeze()], [[10], 12]);
  endWrite();
  assert.deepEqual(turn(), [12]);
  endWrite();
  assert.deepEqual(turn(), []);
});

test("a state that is suspect or about to be replaced is not frozen", () => {
  const { checkpoints, world, install } = start();
  world.isSuspect = true;
  assert.equal(checkpoints.freeze(), null);
  world.isSuspect = false;
  install(20);
  assert.equal(checkpoints.freeze(), null);
});

test("a frozen state is dropped if a checkpoint of its slot came first, but not while one is written", () => {
  const { checkpoints, world, calls, turn, endWrite } = start({ entries: 5 });
  turn();
  checkpoints.freeze();
  checkpoints.held.whenSettled(10, calls.of("read"));
  world.latest = { slot: 10 };
  turn();
  assert.deepEqual(calls.take(), []);
  endWrite();
  assert.deepEqual([turn(), calls.take("re")], [[], ["read", "release image"]]);
});

test("closing takes a checkpoint only if there is much to replay, or an upgrade", () => {
  const saves = ({ formats = "1", installs = false, ...setup }): boolean => {
    const { world, install, savesFinal } = start(setup);
    world.formats = formats;
    if (installs) install(999);
    return savesFinal();
  };
  assertCases(saves, [
    [{ appliedTo: 100, bytes: 65_536 }, false],
    [{ appliedTo: 101 }, true],
    [{ bytes: 65_537 }, true],
    [{ appliedTo: 101, installs: true }, false],
    [{ appliedTo: 1, formats: "2" }, true],
    [{ appliedTo: 0, formats: "2" }, false],
  ]);
});

test("an upgrade that a checkpoint or a snapshot has already needs no checkpoint at the end", () => {
  const savesAfter = (event: string): boolean => {
    const { applier, world, turn, endWrite, install, endRead, savesFinal } = start({ entries: 5 });
    world.formats = "2";
    if (event === "snapshot") {
      install(20);
      endRead(20);
    } else {
      turn();
      endWrite(event === "failure" ? errorOf("DISK_FULL") : null);
    }
    applier.appliedTo++;
    return savesFinal();
  };
  assert.deepEqual(["checkpoint", "snapshot", "failure"].map(savesAfter), [false, false, true]);
});

test("the last checkpoint follows the one in progress, and is aborted when its time is up", () => {
  const { checkpoints, applier, world, calls, turn, endWrite } = start({ entries: 5 });
  turn();
  applier.appliedTo = 500;
  checkpoints.saveFinal(100, calls.of("closed"));
  assert.equal(world.writes.length, 1);
  endWrite();
  const [{ head, image }] = world.writes;
  world.nowMs = 99;
  assert.deepEqual([head.slot, image.next(1), calls.take("closed")], [500, null, []]);
  world.nowMs = 100;
  assert.throws(() => image.next(1), { code: "CLOSED" });
  endWrite(errorOf("CLOSED"));
  assert.deepEqual([calls.take("closed"), checkpoints.error?.code, world.writes], [["closed"], "CLOSED", []]);
});

test("leaving aborts the checkpoint in progress, and waits for its end", () => {
  const { checkpoints, world, calls, turn, endWrite } = start({ entries: 5 });
  turn();
  checkpoints.abort(calls.of("left"));
  assert.throws(() => world.writes[0].image.next(1), { code: "CLOSED" });
  assert.deepEqual(calls.take(), []);
  endWrite(errorOf("CLOSED"));
  checkpoints.abort(calls.of("left"));
  assert.deepEqual(calls.take("left"), ["left", "left"]);
});

test("a snapshot is installed after the checkpoint in progress; it trims the log and closes the watches", () => {
  const { checkpoints, world, calls, turn, endWrite, install, endRead } = start({ entries: 5 });
  turn();
  install(20);
  assert.deepEqual([world.reads.length, checkpoints.isInstalling], [0, true]);
  endWrite();
  calls.take();
  endRead(20);
  assert.deepEqual(calls.take(), ["trim 20", "installed 20", "applied 20", "snapshots-installed", "close watches"]);
  assert.deepEqual([checkpoints.savedTo, checkpoints.restoredTo, checkpoints.isInstalling], [20, 20, false]);
});

test("a snapshot that is gone or damaged is counted, one that the machines refuse stops the replica, and a closed one reads none", () => {
  const { inbox, world, calls, install, endRead } = start();
  for (const outcome of [
    [null, null],
    [errorOf("LOG_CORRUPT"), { slot: 20 }],
  ]) {
    install(20);
    world.reads.pop().done(...outcome);
    assert.deepEqual(calls.take(), ["snapshot-unreadable"]);
  }
  install(20);
  world.reads[0].push("bad");
  endRead(20);
  inbox.isClosed = true;
  install(20);
  assert.deepEqual([calls.take(), world.reads], [["fail LOG_CORRUPT"], []]);
});

test("a saved state is not kept in memory, so that deleting data frees it", async () => {
  const { checkpoints, applier, turn, endWrite } = start({ entries: 5 });
  const images: WeakRef<object>[] = [];
  applier.composite.image = () => {
    const image = { next: () => null, release: nothing };
    images.push(new WeakRef(image));
    return image;
  };
  turn();
  endWrite();
  await collectGarbage();
  assert.equal(checkpoints.savedTo, 10);
  assert.deepEqual(
    images.map((image) => image.deref()),
    [undefined],
  );
});
