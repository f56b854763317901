import assert from "node:assert/strict";
import { test } from "node:test";
import type { QuorateError } from "@quorate/base";
import type { DiskOperation } from "../../../packages/log/src/disk/disk-fault.ts";
import type { MemoryDisk } from "../../../packages/log/src/disk/memory-disk.ts";
import { segmentPath } from "../../../packages/log/src/wal/format.ts";
import { type OpenedWal, openWal } from "../../../packages/log/src/wal/wal.ts";
import { Turns } from "../turns.ts";
import { accepted, CLUSTER, Process, promised, SMALL } from "./logs.ts";

const BALLOT = 1_025;
const VOTES = 12;

/** Returns a disk whose log has votes in two segments. */
function createDisk(): MemoryDisk {
  const log = new Process();
  log.write(1, promised(BALLOT));
  for (let slot = 1; slot <= VOTES; slot++) log.write(1, accepted(slot, BALLOT, "v".repeat(700)));
  return log.disk;
}

interface Start {
  readonly error: QuorateError | null;
  readonly opened: OpenedWal;
  readonly disk: MemoryDisk;
  readonly elapsedMs: number;
}

/** Opens the log on a copy of the disk. Reads and opens fail if `fails` returns true. */
function start(
  original: MemoryDisk,
  fails: (operation: DiskOperation, elapsedMs: number) => boolean,
  mayRetry: () => boolean = () => true,
): Start {
  const turns = new Turns();
  const startMs = turns.nowMs();
  const disk = original.copy(turns.later);
  disk.kill();
  disk.fault = (operation) =>
    ["read", "open"].includes(operation.kind) && fails(operation, turns.nowMs() - startMs)
      ? { kind: "error", position: 0 }
      : null;
  const starts: Start[] = [];
  const options = { disk, clock: turns, cluster: CLUSTER, limits: SMALL, openSlots: 16, coveredTo: () => 0, mayRetry };
  openWal({ ...options, onFailed: () => undefined }, (error, opened) => {
    starts.push({ error, opened, disk, elapsedMs: turns.nowMs() - startMs });
  });
  while (starts.length === 0) assert.ok(turns.next());
  return starts[0]!;
}

function assertIntact({ faults, groups, hasLostPromises }: OpenedWal, what: string): void {
  assert.deepEqual([faults, hasLostPromises], [[], false], what);
  assert.equal(groups.get(1)!.durable.accepted.length, VOTES, what);
}

test("an outage of a few seconds costs no vote, at whichever read of the start it begins", () => {
  const original = createDisk();
  for (let first = 0, isHit = true; isHit; first++) {
    let count = 0;
    const { error, opened, disk } = start(original, (_, elapsedMs) => count++ >= first && elapsedMs < 5_000);
    isHit = count > first;
    assert.equal(error, null, `operation ${first}`);
    assertIntact(opened, `operation ${first}`);
    assertIntact(new Process(disk).opened, `operation ${first}, next start`);
  }
});

test("an outage that ends during the last attempt costs no vote", () => {
  let lateReads = 0;
  const { opened } = start(
    createDisk(),
    ({ kind }, elapsedMs) => kind === "read" && (elapsedMs < SMALL.readRetryMs || lateReads++ < 6),
  );
  assertIntact(opened, "after the outage");
});

test("a block that stays unreadable counts as damage after `readRetryMs`", () => {
  const disk = createDisk();
  disk.makeBlockUnreadable(segmentPath(1), 5_000);
  const { error, opened, elapsedMs } = start(disk, () => false);
  assert.deepEqual([error, elapsedMs], [null, SMALL.readRetryMs]);
  assert.ok(opened.groups.get(1)!.durable.faulty.length > 0);
});

test("if the read errors keep changing, the start fails and records no damage", () => {
  const { error, disk } = start(
    createDisk(),
    ({ path }, elapsedMs) => path === segmentPath(1 + ((elapsedMs / 1_000) % 2)),
  );
  assert.equal(error?.code, "LOG_FAILED");
  assertIntact(new Process(disk).opened, "next start");
});

test("a node that is stopped does not wait for its unreadable blocks", () => {
  const { error, elapsedMs } = start(
    createDisk(),
    ({ path }) => path === segmentPath(2),
    () => false,
  );
  assert.equal(error?.code, "LOG_FAILED");
  assert.ok(elapsedMs < SMALL.readRetryMs);
});
