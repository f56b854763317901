import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { MemoryDisk } from "@quorate/log";
import { type DurableRecord, MAJORITY, type Members } from "@quorate/paxos";
import { CLUSTER } from "../../../sim/src/world/facts/config.ts";
import { copyDisk, type DiskCopy, findOutdatedGroups, isKnownAsOld } from "../../../sim/src/world/disk-copy.ts";
import { accepted, FORMED, Process, promised, SMALL } from "../../log/wal/logs.ts";

const { members: FIRST } = FORMED;
const WITHOUT_THREE: Members = { ...FIRST, voters: FIRST.voters.slice(0, 2), quorum: MAJORITY };
const GROUPS = [1, 2].map((id) => ({ id, members: { inForceSince: () => [FIRST] } }));

function newLog(): Process {
  return new Process(null, SMALL, CLUSTER);
}

function machineOf(id: number, { disk }: { readonly disk: MemoryDisk }) {
  return { id, incarnation: id * 1_000, disk: { memory: disk } };
}

/** Copies the disk of node 1, whose last write unit has the number 10. */
function copyOf(log: Process): DiskCopy {
  return copyDisk(machineOf(1, log), 10, [FIRST], 0)!;
}

/** What a node records when it has heard of write unit `unit` on the disk of node 1. */
function heard(unit: number): DurableRecord {
  return { kind: "heard", peers: [{ node: 1, incarnation: 1_000, life: 1, unit }] };
}

describe("an old copy of a disk", () => {
  it("Lacks data only of the groups that have promised or voted since.", () => {
    const log = newLog();
    log.write(1, promised(1), accepted(1, 1));
    log.write(2, promised(1), accepted(1, 1));
    const copy = copyOf(log);
    const outdatedGroups = (): readonly number[] =>
      findOutdatedGroups(CLUSTER, copy, log.disk, GROUPS).map(({ id }) => id);
    assert.deepEqual(outdatedGroups(), []);
    log.write(2, accepted(2, 1));
    assert.deepEqual(outdatedGroups(), [2]);
    log.write(1, promised(2));
    assert.deepEqual(outdatedGroups(), [1, 2]);
  });

  it("Lacks data that was written later, even if the log has moved this data since.", () => {
    const log = newLog();
    log.write(1, promised(1));
    const copy = copyOf(log);
    const [firstSegment] = log.disk.paths();
    log.write(2, promised(1));
    for (let slot = 1; slot <= 20; slot++) log.write(1, accepted(slot, 1, "x".repeat(1_000)));
    log.opened.wal.group(1).trim(20, FORMED);
    log.turns.run();
    assert.ok(!log.disk.paths().includes(firstSegment!), "the first segment was removed");
    assert.deepEqual(
      findOutdatedGroups(CLUSTER, copy, log.disk, GROUPS).map(({ id }) => id),
      [1, 2],
    );
  });

  it("Is known as old once every other voter has recorded a later write unit in this group.", () => {
    const logs = [newLog(), newLog(), newLog()];
    const machines = logs.map((log, index) => machineOf(index + 1, log));
    const copy = copyOf(logs[0]!);
    const isKnown = (): boolean => isKnownAsOld(CLUSTER, copy, 1, GROUPS[1]!, machines);
    logs[1]!.write(2, heard(20));
    logs[2]!.write(1, heard(20));
    logs[2]!.write(2, heard(copy.unit));
    assert.equal(isKnown(), false);
    logs[2]!.write(2, heard(copy.unit + 1));
    assert.equal(isKnown(), true);
  });

  it("Need not be known to machines that are no voters, or that have a new disk.", () => {
    const logs = [newLog(), newLog(), newLog()];
    const copy = copyOf(logs[0]!);
    logs[1]!.write(2, heard(20));
    const machines = logs.map((log, index) => machineOf(index + 1, log));
    const withoutThree = { id: 2, members: { inForceSince: () => [WITHOUT_THREE] } };
    assert.equal(isKnownAsOld(CLUSTER, copy, 1, withoutThree, machines), true);
    const withNewDisk = machines.map((machine) => (machine.id === 3 ? { ...machine, incarnation: 3_001 } : machine));
    assert.equal(isKnownAsOld(CLUSTER, copy, 1, GROUPS[1]!, withNewDisk), true);
    assert.equal(isKnownAsOld(CLUSTER, copy, 1, GROUPS[1]!, machines), false);
  });
});
