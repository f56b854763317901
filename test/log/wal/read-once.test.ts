import assert from "node:assert/strict";
import { test } from "node:test";
import { segmentPath } from "../../../packages/log/src/wal/format.ts";
import { type OpenedWal, openWal } from "../../../packages/log/src/wal/wal.ts";
import { Turns } from "../turns.ts";
import { accepted, CLUSTER, Process, promised, SMALL, textOf } from "./logs.ts";

const BALLOT = 1_025;
const SLOTS = 60;

function writeLongLog(): Process {
  const log = new Process();
  log.write(1, promised(BALLOT));
  for (let slot = 1; slot <= SLOTS; slot++) log.write(1, accepted(slot, BALLOT, `${slot}`.padEnd(700, ".")));
  return log.reopen();
}

/** Opens a copy of the log. Returns it, and how often each of the first six segments was read. */
function recoverCopy(log: Process): { opened: OpenedWal; reads: number[] } {
  const turns = new Turns();
  const paths: string[] = [];
  const disk = log.disk.copy((run, { kind, path }) => {
    if (kind === "read") paths.push(path);
    turns.later(run);
  });
  disk.kill();
  const options = { disk, clock: turns, cluster: CLUSTER, limits: SMALL, openSlots: 16, coveredTo: () => 0 };
  const opened = turns.finish<OpenedWal>((done) => openWal({ ...options, onFailed: assert.fail }, done));
  const reads = [1, 2, 3, 4, 5, 6].map((number) => paths.filter((path) => path === segmentPath(number)).length);
  return { opened, reads };
}

test("recovery reads the segments of an intact log once, and finds every vote", () => {
  const log = writeLongLog();
  const { opened, reads } = recoverCopy(log);
  assert.deepEqual(reads, [1, 1, 1, 1, 1, 1]);
  assert.deepEqual(opened.faults, []);
  assert.deepEqual(textOf(opened.groups.get(1)!.durable.accepted), textOf(log.read(1, 1, SLOTS)));
});

test("recovery starts again if the first segment is missing, so that every group knows of the loss", () => {
  const log = writeLongLog();
  log.turns.finish<void>((done) => log.disk.remove(segmentPath(1), done));
  const { opened, reads } = recoverCopy(log);
  assert.deepEqual(reads, [0, 3, 3, 3, 3, 3]);
  assert.ok(opened.faults.some(({ why }) => why.includes("the segment is missing")));
});
