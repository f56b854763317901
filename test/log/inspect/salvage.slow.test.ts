import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decodeCbor, encodeCbor, QuorateError } from "@quorate/base";
import { CallFailure, recordImage } from "@quorate/machine";
import {
  KEEP_ALL,
  type MemoryDisk,
  openSalvage,
  RULING_STATES,
  type Salvaged,
  type SalvagedFolder,
  salvageGroup,
} from "@quorate/log";
import { emptyDurableState } from "@quorate/paxos";
import { writeIdentity } from "../../../packages/log/src/host/identity.ts";
import { RulingFile } from "../../../packages/log/src/replica/context/ruling-file.ts";
import { assertCoverage, seededRandom } from "../../seeded-random.ts";
import { MemoryCluster, type Word } from "../memory-cluster.ts";
import { Turns } from "../turns.ts";
import { head } from "../store/images.ts";
import { accepted, CLUSTER, entry, FORMED } from "../wal/logs.ts";
import { diskWith, segmentFile } from "../wal/segments.ts";

const NODES = [1, 2, 3];
const PAIRS = [
  [1, 2],
  [1, 3],
  [2, 3],
];

/** Reads the state of the main group from the disks of stopped nodes. */
function salvage(cluster: MemoryCluster, disks: readonly MemoryDisk[]): Salvaged | null {
  const turns = new Turns();
  const folders = disks.map((disk) => {
    const copy = disk.copy(turns.later);
    copy.kill();
    return turns.finish<SalvagedFolder>((done) => openSalvage(copy, done));
  });
  const { members } = folders[0]!.identity;
  return turns.finish<Salvaged | null>((done) => salvageGroup(folders, 1, cluster.options.machine(1), members, done));
}

function wordsIn({ composite }: Salvaged): readonly string[] {
  const words = decodeCbor(composite.query("words", encodeCbor(null))) as readonly Word[];
  return words.map(({ word }) => word);
}

function damageSnapshots(disk: MemoryDisk): void {
  const snapshots = disk.paths().filter((path) => path.endsWith(".snap"));
  assert.ok(snapshots.length > 0, disk.paths().join(" "));
  for (const path of snapshots) disk.flipBit(path, disk.bytes(path).length - 20, 1);
}

/** Writes all the time while nodes are cut off, and then stops all nodes at the same time. */
function stopInTrouble(seed: number): { readonly cluster: MemoryCluster; readonly acknowledged: readonly string[] } {
  const random = seededRandom(seed);
  const cluster = new MemoryCluster({ seed, limits: { checkpointEntries: 20 } });
  cluster.startAll();
  cluster.awaitLeader();
  const clients = NODES.map(() => cluster.client().open());
  for (let step = 0; step < 25; step++) {
    for (const [index, client] of clients.entries())
      if (client.outcomes.filter(({ reply }) => reply === null).length < 4) client.append(`s${step}c${index}`);
    const choice = random();
    if (choice < 0.4) cluster.isolate(NODES[Math.floor(random() * 3)]!);
    else if (choice < 0.7) cluster.network.healAll();
    cluster.time.run(random() * 400);
  }
  cluster.powerLoss(NODES, () => (random() < 0.5 ? 0 : 512));
  const outcomes = clients.flatMap((client) => client.outcomes);
  return { cluster, acknowledged: outcomes.filter(({ reply }) => reply !== null).map(({ word }) => word) };
}

describe("the data folders of stopped nodes", () => {
  it("have every acknowledged write if they belong to a majority, although each of them may lack some", () => {
    let incomplete = 0;
    for (let seed = 1; seed <= 8; seed++) {
      const { cluster, acknowledged } = stopInTrouble(seed);
      const missingIn = (ids: readonly number[]): readonly string[] => {
        const salvaged = salvage(
          cluster,
          ids.map((id) => cluster.node(id).disk),
        )!;
        assert.equal(salvaged.isComplete, ids.length > 1, `seed ${seed}, nodes ${ids.join()}`);
        const found = wordsIn(salvaged);
        assert.equal(new Set(found).size, found.length);
        return acknowledged.filter((word) => !found.includes(word));
      };
      for (const pair of PAIRS) assert.deepEqual(missingIn(pair), [], `seed ${seed}, nodes ${pair.join()}`);
      for (const id of NODES) if (missingIn([id]).length > 0) incomplete++;
    }
    assertCoverage(incomplete > 2, `only ${incomplete} single folders lack a write`);
  });

  it("do not count as a majority if one of them is an older copy", () => {
    const cluster = new MemoryCluster();
    cluster.startAll();
    cluster.awaitLeader();
    const client = cluster.client().open();
    client.appended("early");
    cluster.settle();
    const backup = cluster.node(1).disk.copy();
    for (let index = 0; index < 10; index++) client.appended(`late ${index}`);
    cluster.settle();
    cluster.powerLoss(NODES, KEEP_ALL);
    const { disk } = cluster.node(2);
    assert.equal(salvage(cluster, [cluster.node(1).disk, disk])?.isComplete, true);
    assert.equal(salvage(cluster, [backup, disk])?.isComplete, false);
    assert.equal(salvage(cluster, [backup, cluster.node(1).disk, disk])?.isComplete, true);
  });

  it("do not count as a majority if votes are missing because a snapshot is damaged", () => {
    const cluster = new MemoryCluster({ limits: { checkpointEntries: 10 } });
    cluster.startAll();
    const deposed = cluster.awaitLeader();
    const client = cluster.client().open();
    for (let index = 0; index < 15; index++) client.appended(`early ${index}`);
    cluster.settle();
    cluster.isolate(deposed);
    // The old leader alone votes for these entries. The other nodes choose different ones.
    for (let number = 100; number < 120; number++) {
      client.copy({ number, word: `never chosen ${number}`, reply: null, error: null, sent: 1 }, deposed);
      cluster.time.run(5);
    }
    const leader = cluster.awaitLeader(deposed);
    for (let index = 0; index < 15; index++) client.appended(`late ${index}`);
    cluster.time.run(1_000);
    cluster.powerLoss(NODES, KEEP_ALL);
    const disks = NODES.map((id) => cluster.node(id).disk);
    const [damaged, outdated] = [cluster.node(leader).disk, cluster.node(deposed).disk];
    assert.equal(salvage(cluster, [damaged, outdated])?.isComplete, true);
    damageSnapshots(damaged);
    const salvaged = salvage(cluster, [damaged, outdated])!;
    const found = wordsIn(salvaged);
    assert.ok(found.includes("late 14") && !found.includes("late 0"), found.join());
    assert.equal(salvaged.isComplete, false);
    assert.ok(salvaged.chosenTo < salvaged.head.slot);
    assert.equal(salvage(cluster, disks)?.isComplete, true);
  });

  it("replace a damaged snapshot by that of another folder", () => {
    const cluster = new MemoryCluster({ limits: { checkpointEntries: 10 } });
    cluster.startAll();
    cluster.awaitLeader();
    const client = cluster.client().open();
    const words = Array.from({ length: 30 }, (_, index) => `word ${index}`);
    for (const word of words) client.appended(word);
    cluster.settle();
    cluster.time.run(1_000);
    cluster.powerLoss(NODES, KEEP_ALL);
    const [damaged, other] = [cluster.node(1).disk, cluster.node(2).disk];
    damageSnapshots(damaged);
    assert.equal(salvage(cluster, [damaged]), null);
    const salvaged = salvage(cluster, [damaged, other])!;
    assert.deepEqual(wordsIn(salvaged), words);
    assert.equal(salvaged.isComplete, true);
  });
});

/**
 * Machines whose state is the list of their steps. Each batch has the steps 0 and 1, and `2.0` is step 0 of slot 2.
 * `fail(step)` returns null, or the way in which the step fails.
 */
function machinesOf(fail = (_step): "resumable" | "torn" | "bug" | null => null) {
  const create = (steps) => {
    const run = (slot, skipped, from) => {
      for (let index = from; index < 2; index++) {
        if (skipped.includes(index)) continue;
        const how = fail(`${slot}.${index}`);
        if (how !== "resumable") steps.push(`${slot}.${index}`);
        if (how === null) continue;
        if (how === "bug") throw new TypeError("a bug");
        const failure = new CallFailure(
          { slot, index, kind: "command", machine: "words", key: "", request: null },
          new RangeError("no stack"),
        );
        if (how === "resumable") failure.resume = (again) => run(slot, again, index);
        throw failure;
      }
    };
    return {
      steps,
      step: (_bytes, _reply, { slot, skipped }) => run(slot, skipped, 0),
      image: () => recordImage([].values()),
      restore() {
        const chunks = [];
        return {
          push: (chunk) => chunks.push(new TextDecoder().decode(chunk)),
          end: () => create(chunks.filter((text) => text.startsWith("snapshot"))),
        };
      },
    };
  };
  return create([]);
}

/** A folder with votes up to `slotLast`, and a snapshot of `snapshotSlot` that fails with `code`. */
function folderOf(node, slotLast, { snapshotSlot = 0, code = "", skipped = [] } = {}) {
  const identity = { node, incarnation: node * 1_000, state: "formed" };
  const snapshot = snapshotSlot === 0 ? null : head(snapshotSlot);
  const votes = Array.from({ length: slotLast }, (_, at) => ({ ...entry(at + 1, 2_050, ""), anchored: true }));
  return {
    identity,
    find: () => ({
      identity,
      snapshot,
      durable: { ...emptyDurableState(FORMED.members), memberships: [], accepted: votes },
      hasLeft: false,
    }),
    findSkipped: () => skipped,
    readSnapshot(_group, push, done) {
      if (snapshot !== null) push(new TextEncoder().encode(`snapshot ${snapshotSlot}`));
      done(code === "" ? null : new QuorateError(code, "unreadable", { outcome: "not-applied" }), snapshot);
    },
  };
}

function salvageFrom(folders, machines = machinesOf(), skipped = []) {
  let outcome;
  salvageGroup(
    folders,
    1,
    machines,
    FORMED.members.voters,
    (error, salvaged) => (outcome = error ?? salvaged),
    skipped,
  );
  return outcome;
}

describe("a salvage", () => {
  it("begins with the newest intact snapshot, or with none", () => {
    const stepsWith = (...snapshots) =>
      salvageFrom(snapshots.map((snapshot, at) => folderOf(at + 1, 3, snapshot))).composite.steps.join();
    const damaged = { snapshotSlot: 3, code: "LOG_CORRUPT" };
    assert.equal(stepsWith({ snapshotSlot: 1 }, { snapshotSlot: 2 }, damaged), "snapshot 2,3.0,3.1");
    assert.equal(stepsWith(damaged), "1.0,1.1,2.0,2.1,3.0,3.1");
  });

  it("fails if a disk fails, and finds nothing in folders without the group", () => {
    assert.equal(salvageFrom([folderOf(1, 3, { snapshotSlot: 1, code: "LOG_FAILED" })]).code, "LOG_FAILED");
    assert.equal(salvageFrom([folderOf(1, 0)]), null);
  });

  it("has the identity of the first folder with the last entry, and the membership of its last slot", () => {
    const {
      identity,
      head: { slot, membership },
    } = salvageFrom([folderOf(1, 2), folderOf(2, 3, { snapshotSlot: 3 }), folderOf(3, 3)]);
    assert.deepEqual([identity.node, slot, membership], [2, 3, head(3).membership]);
  });

  it("skips the steps that the replicas or the operator want skipped", () => {
    const { composite, failedSteps } = salvageFrom(
      [folderOf(1, 2, { skipped: [{ slot: 1, index: 0 }] })],
      machinesOf(),
      [{ slot: 2, index: 1 }],
    );
    assert.deepEqual([composite.steps, failedSteps], [["1.1", "2.0"], []]);
  });

  for (const how of ["resumable", "torn"] as const)
    it(`leaves no trace of a ${how} step that fails, and reports it`, () => {
      let firstSteps = 0;
      const fail = (step) => {
        if (step === "1.0") firstSteps++;
        return step === "2.0" ? how : null;
      };
      const { composite, failedSteps } = salvageFrom([folderOf(1, 2)], machinesOf(fail));
      assert.deepEqual(
        [composite.steps, failedSteps.length, firstSteps],
        [["1.0", "1.1", "2.1"], 1, how === "torn" ? 2 : 1],
      );
    });

  it("fails with the cause if the machines throw anything else", () => {
    assert.match(
      salvageFrom(
        [folderOf(1, 2)],
        machinesOf(() => "bug"),
      ).message,
      /a bug/,
    );
  });
});

describe("a folder that is opened for a salvage", () => {
  function stoppedNode() {
    const { turns, disk } = diskWith({ 1: segmentFile(1, [[1, accepted(1, 5)]]) });
    turns.finish((done) =>
      writeIdentity(disk, { cluster: CLUSTER, node: 1, incarnation: 1_000, state: "formed", members: [] }, done),
    );
    const none = new Map();
    new RulingFile(disk, turns, { latest: none, durable: none }).set(
      1,
      RULING_STATES.map((state, index) => ({ slot: 1, index, state })),
    );
    turns.run();
    return { disk, open: () => turns.finish<SalvagedFolder>((done) => openSalvage(disk, done)) };
  }

  it("has its votes, and the steps that were agreed to be skipped, unless their file is damaged", () => {
    const { disk, open } = stoppedNode();
    assert.deepEqual(
      open()
        .findSkipped(1)
        .map(({ state }) => state),
      ["skipped"],
    );
    for (const path of ["rulings", "rulings.copy"]) disk.flipBit(path, 30, 0);
    const folder = open();
    assert.deepEqual([folder.find(1).durable.accepted.length, folder.findSkipped], [1, undefined]);
  });

  it("reports an error of the disk, whichever part it hits", () => {
    const { disk, open } = stoppedNode();
    for (const [kind, part] of [
      ["open", "identity"],
      ["list", "snapshot"],
      ["open", "wal"],
      ["close", "wal"],
      ["open", "rulings"],
    ]) {
      disk.fault = (operation) =>
        operation.kind === kind && operation.path.startsWith(part) ? { kind: "full", position: 0 } : null;
      assert.throws(open, { code: "DISK_FULL" }, `${kind} ${part}`);
    }
  });
});
