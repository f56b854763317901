import assert from "node:assert/strict";
import { afterEach, beforeEach, test } from "node:test";
import { lowerKnobs, QuorateError } from "@quorate/base";
import { keyspaceMachine } from "@quorate/kv";
import { initialMembers, openSalvage, type Replica, salvageGroup } from "@quorate/log";
import { rangesMachine } from "@quorate/keyed";
import { compose } from "@quorate/machine";
import { KEYSPACE_MACHINE, POSITIONS, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { put, remove } from "../../kv/keyspace/group.ts";
import { type ClusterOptions, MemoryCluster } from "../memory-cluster.ts";
import { GroupClient } from "./group-client.ts";

const KNOBS = { "rows.blockBytes": 1_000, "rows.indexedBlocks": 8, "rows.smallBytesMax": 0 };
let restoreKnobs: () => void;
beforeEach(() => void (restoreKnobs = lowerKnobs(KNOBS)));
afterEach(() => restoreKnobs());

const GROUP = 2;
const KEY_COUNT = 400;
const PREFIX = tenantPrefix("space", "");
/** Its history is short, so that each value is in one place of a snapshot. */
const keyspace = keyspaceMachine({ historyRevisionsMax: 1 });
/** The log soon lacks what a checkpoint covers, so that a replica that was away needs a snapshot. */
const FORGETFUL = {
  limits: { batchBytesMax: 8 << 10, commandBytesMax: 8 << 10, batchCommandsMax: 8, heldEntriesMax: 1, heldForMs: 1 },
  walLimits: { segmentBytes: 64 << 10, unitBytesMax: 16 << 10 },
};

const createMachine = () => compose([rangesMachine([{ from: 0, end: POSITIONS }]), keyspace], { group: GROUP });
const keyOf = (index: number): string => PREFIX + String(index).padStart(4, "0");
const isSnapshotRead = ({ kind, path }): boolean => kind === "read" && path.startsWith(`snapshot/`);

/** Nodes whose group 2 has a keyspace. It is saved, and is ten times as large as the memory for it. */
class ColdCluster extends MemoryCluster {
  readonly keyed = new Map<number, Replica>();
  readonly #writer: GroupClient;
  readonly #values: string[];

  constructor(options: Partial<ClusterOptions> = {}, valueBytes = 500) {
    super({ dataBytesMax: () => (KEY_COUNT * valueBytes) / 10, ...options });
    for (const id of this.nodes.keys()) this.startKeyed(id);
    this.#writer = new GroupClient(this, () => [...this.keyed.values()]);
    this.#values = Array.from({ length: KEY_COUNT }, (_, index) => `value ${index};`.padEnd(valueBytes));
    const puts = this.#values.map((value, index) => put(keyOf(index), value));
    while (puts.length > 0) this.send({ kind: "transaction", when: [], operations: puts.splice(0, 10), otherwise: [] });
    for (const id of this.nodes.keys()) this.save(id);
    this.time.run(1_000);
  }

  get keyedLeader(): number {
    return [...this.keyed].find(([, replica]) => replica.state().openBallot !== 0)![0];
  }

  startKeyed(id: number): void {
    const node = this.node(id);
    this.start(id);
    const options = { group: GROUP, machine: createMachine(), members: initialMembers([...this.nodes.keys()]) };
    node.host!.open({ ...options, onProblem: (error) => node.problems.push(error) }, (error, replica) => {
      assert.ifError(error);
      this.keyed.set(id, replica);
    });
  }

  stop(id: number): void {
    this.kill(id);
    this.keyed.delete(id);
  }

  restart(id: number): void {
    this.stop(id);
    this.startKeyed(id);
    this.time.until("the group is open", () => this.keyed.has(id));
  }

  send(command) {
    return keyspace.codecs.result.decode(
      this.#writer.send(KEYSPACE_MACHINE, keyspace.codecs.command.encode(command)).bytes,
    );
  }

  put(index: number, value: string): void {
    this.send(put(keyOf(index), value));
    this.#values[index] = value;
  }

  save(id: number): void {
    const revision = Math.max(...[...this.keyed.values()].map((replica) => replica.state().revision));
    assert.ok(!(this.#await((done) => this.keyed.get(id)!.snapshot(0, 0, revision, done)) instanceof QuorateError));
  }

  download(id: number, slot: number, position: number) {
    return this.#await((done) => this.keyed.get(id)!.snapshot(slot, position, 0, done));
  }

  /** Returns the values of a span as one node has them, or the error. */
  values(id: number, span = spanOfPrefix(PREFIX)): string[] | QuorateError {
    const query = keyspace.codecs.query.encode({ kind: "page", ...span, limit: 0, flags: 0 });
    const reply = this.#await((done) => this.keyed.get(id)!.read("stale", 0, KEYSPACE_MACHINE, query, done));
    if (reply instanceof QuorateError) return reply;
    return keyspace.codecs.answer.decode(reply.bytes).entries.map(([, value]) => Buffer.from(value).toString());
  }

  /** Flips a bit in the value of a key, and returns the path of the file. */
  damage(id: number, index: number, text = `value ${index};`): string {
    const { disk } = this.node(id);
    const find = (path: string): number => Buffer.from(disk.bytes(path)).indexOf(text);
    const path = disk.paths().find((each) => each.endsWith(".snap") && find(each) >= 0)!;
    disk.flipBit(path, find(path), 0);
    return path;
  }

  /** Kills all nodes, and returns the values that their folders have, or what these lack. */
  salvage(): string[] {
    for (const id of this.nodes.keys()) this.stop(id);
    const folders = [...this.nodes.values()].map(({ disk }) => this.#await((done) => openSalvage(disk, done)));
    const lacks: string[] = [];
    const salvaged = this.#await((done) =>
      salvageGroup(folders, GROUP, createMachine(), folders[0].identity.members, done, [], ({ message }) =>
        lacks.push(message),
      ),
    );
    if (salvaged?.isComplete !== true) return lacks;
    const query = keyspace.codecs.query.encode({ kind: "page", ...spanOfPrefix(PREFIX), limit: 0, flags: 0 });
    const { entries } = keyspace.codecs.answer.decode(salvaged.composite.query(KEYSPACE_MACHINE, query));
    return entries.map(([, value]) => Buffer.from(value).toString());
  }

  get expected(): string[] {
    return this.#values;
  }

  data(id: number) {
    return this.node(id).host!.status().data!;
  }

  count(id: number, counter: string): number {
    return this.keyed.get(id)!.status().counters[counter] ?? 0;
  }

  /** Asserts that all replicas come to serve all values, and that no node has failed. */
  assertIntact(): void {
    const states = () => [...this.keyed.values()].map((replica) => replica.state());
    this.time.until("all replicas serve the same state", () =>
      states().every(
        ({ halt, chosenTo, appliedTo }) => !halt && appliedTo === chosenTo && chosenTo === states()[0]!.chosenTo,
      ),
    );
    for (const [id, { failures }] of this.nodes) assert.deepEqual([this.values(id), failures], [this.#values, []]);
  }

  #await(begin: (done) => void) {
    const outcomes: unknown[] = [];
    begin((error, value) => outcomes.push(error ?? value));
    this.time.until("an answer", () => outcomes.length > 0);
    return outcomes[0];
  }
}

test("a cold group stays within its budget, starts without reading its rows, and loads them once they fit", () => {
  let budget = 20_000;
  const cluster = new ColdCluster({ dataBytesMax: () => budget });
  const { coldGroups, memoryBytes, diskBytes } = cluster.data(1);
  assert.ok(coldGroups === 1 && memoryBytes <= budget, `${memoryBytes} bytes are in memory`);
  let readBytes = 0;
  cluster.node(1).disk.fault = (operation) => ((readBytes += isSnapshotRead(operation) ? operation.bytes : 0), null);
  cluster.restart(1);
  cluster.time.run(2_000);
  assert.ok(readBytes < diskBytes / 5, `the start has read ${readBytes} of ${diskBytes} bytes`);
  cluster.put(7, "changed");
  cluster.assertIntact();
  budget = 10 * diskBytes;
  cluster.time.until("the group is whole", () => cluster.data(1).coldGroups === 0);
  cluster.node(1).disk.fault = (operation) => (assert.ok(!isSnapshotRead(operation)), null);
  cluster.assertIntact();
  assert.equal(cluster.data(1).unforeseenReads, 0);
});

for (const { away, limits = {}, puts = 60, awayMs = 10_000, snapshots } of [
  { away: "for a few checkpoints", snapshots: 0 },
  { away: "for more than five minutes", awayMs: 310_000, snapshots: 1 },
  { away: "for more bytes than the snapshot has", puts: KEY_COUNT, snapshots: 1 },
  { away: "for more entries than the node may hold", limits: { heldEntriesMax: 100 }, snapshots: 1 },
]) {
  test(`a cold replica that was away ${away} gets ${snapshots === 0 ? "entries" : "a snapshot"}`, () => {
    const cluster = new ColdCluster({
      limits: { batchBytesMax: 8 << 10, commandBytesMax: 8 << 10, batchCommandsMax: 8, ...limits },
      walLimits: { segmentBytes: 64 << 10, unitBytesMax: 16 << 10 },
    });
    const absent = [...cluster.keyed.keys()].find((id) => id !== cluster.keyedLeader)!;
    cluster.stop(absent);
    for (const round of "abc") {
      for (let index = 0; index < puts; index++) cluster.put(index, round.repeat(500));
      for (const id of cluster.keyed.keys()) cluster.save(id);
    }
    cluster.time.run(awayMs);
    cluster.startKeyed(absent);
    cluster.time.until("the group is open", () => cluster.keyed.has(absent));
    cluster.assertIntact();
    assert.equal(cluster.count(absent, "snapshots-installed"), snapshots);
    cluster.put(0, "after the return");
    cluster.time.run(10_000);
    for (const replica of cluster.keyed.values()) assert.equal(replica["heldEntries"], 0);
  });
}

test("a stalled read delays no other group, and the leader that waits for it hands over", () => {
  const cluster = new ColdCluster();
  const stalled = cluster.keyedLeader;
  if (cluster.awaitLeader() !== stalled) cluster.node(cluster.leader()).replica!.transferTo(stalled, assert.ifError);
  cluster.time.until("one node leads both groups", () => cluster.leader() === stalled);
  const client = cluster.client().open();
  cluster.node(stalled).disk.fault = (operation) => (isSnapshotRead(operation) ? { kind: "stall", position: 0 } : null);
  let wordMs = Infinity;
  cluster.time.after(100, () => {
    const sinceMs = cluster.time.nowMs;
    client.appended("meanwhile");
    wordMs = cluster.time.nowMs - sinceMs;
  });
  cluster.put(7, "changed");
  assert.ok(wordMs < 50, `a write to the main group has taken ${wordMs} ms`);
  assert.notEqual(cluster.keyedLeader, stalled);
  assert.equal(cluster.leader(), stalled);
});

for (const what of ["the leader and a follower", "both followers"]) {
  test(`rule 58: if a write finds damage on ${what}, they take the snapshot of the third replica`, () => {
    const cluster = new ColdCluster();
    const followers = [1, 2, 3].filter((id) => id !== cluster.keyedLeader);
    const damaged = what === "both followers" ? followers : [cluster.keyedLeader, followers[0]!];
    for (const id of damaged) cluster.damage(id, 7);
    cluster.put(7, "changed");
    cluster.time.until("both are repaired", () => damaged.every((id) => cluster.count(id, "repairs") === 1));
    cluster.assertIntact();
    for (const id of damaged) assert.match(cluster.node(id).problems[0]!.message, /\.snap cannot be read at offset/);
    for (const id of damaged) cluster.restart(id);
    cluster.assertIntact();
  });
}

const sumOf = (cluster: ColdCluster, counter: string) =>
  [1, 2, 3].reduce((sum, id) => sum + cluster.count(id, counter), 0);

for (const { what, prepare } of [
  { what: "at rest", prepare: () => undefined },
  {
    what: "within a step",
    prepare: (cluster: ColdCluster) => {
      for (const replica of cluster.keyed.values()) replica["store"].prefetcher.prefetch = () => true;
    },
  },
  {
    what: "in a small snapshot at a start",
    prepare: (cluster: ColdCluster) => {
      lowerKnobs({ ...KNOBS, "rows.smallBytesMax": 1 << 20 });
      for (const id of [1, 2, 3]) cluster.restart(id);
    },
  },
]) {
  test(`rule 58: replicas that all find damage ${what} heal from each other's rows`, () => {
    const cluster = new ColdCluster();
    for (const id of [1, 2, 3]) cluster.damage(id, 100 * id);
    prepare(cluster);
    for (const id of [1, 2, 3]) cluster.put(100 * id, "changed");
    cluster.assertIntact();
    assert.ok(sumOf(cluster, "snapshots-mended") > 0);
    for (const id of [1, 2, 3]) cluster.restart(id);
    cluster.assertIntact();
  });
}

/** Each node has a snapshot of another slot, and its damaged row has changed between any two of them. */
function damageRowsThatChange(): ColdCluster {
  const cluster = new ColdCluster();
  for (const saving of [1, 2, 3]) {
    for (let index = 0; index < KEY_COUNT; index += 100)
      cluster.put(index, `round ${saving} of ${index};`.padEnd(2_000));
    for (const index of [398, 399]) cluster.put(index, "leaves the history");
    cluster.save(saving);
  }
  cluster.time.run(1_000);
  for (const id of [1, 2, 3]) cluster.damage(id, 0, `round ${id} of ${100 * id};`);
  return cluster;
}

test("rule 58: halted replicas lend the rows that only their memory has", () => {
  const cluster = damageRowsThatChange();
  for (const replica of cluster.keyed.values()) replica["store"].scrub(() => undefined);
  cluster.time.until("a snapshot is mended", () => sumOf(cluster, "snapshots-mended") > 0);
  cluster.assertIntact();
});

test("rule 58: a salvage gets a row that no snapshot has from the log of a damaged folder", () => {
  const cluster = damageRowsThatChange();
  assert.deepEqual(cluster.salvage(), cluster.expected);
});

test("rule 58: a row without an intact copy halts the group, and both the halt and a salvage say where it is", () => {
  const cluster = new ColdCluster({ limits: { heldEntriesMax: 1, heldForMs: 1 } });
  for (const id of [1, 2, 3]) cluster.damage(id, 7);
  for (const id of [1, 2, 3]) cluster.values(id);
  const lack = /lacks 2 of the rows of .*keys, with keys after ".*0005" up to ".*0007"/su;
  cluster.time.run(10_000);
  for (const replica of cluster.keyed.values()) assert.match(replica.state().halt!.message, lack);
  assert.match(cluster.salvage()[0]!, lack);
});

test("rule 58: a download that a mend has interrupted goes on with the same bytes", () => {
  const cluster = new ColdCluster({ snapshotLimits: { chunkBytes: 4_096 } });
  const { slot, bytes: first } = cluster.download(1, 0, 0);
  const rest = (): Buffer => {
    const parts = [cluster.download(1, slot, first.length)];
    for (let last = parts[0]; last.position + last.bytes.length < last.bytesTotal; parts.push(last))
      last = cluster.download(1, slot, last.position + last.bytes.length);
    return Buffer.concat(parts.map(({ bytes }) => bytes));
  };
  const intact = rest();
  cluster.download(1, slot, 0);
  for (const id of [1, 2, 3]) cluster.damage(id, 100 * id);
  for (const id of [1, 2, 3]) cluster.keyed.get(id)!["store"].scrub(() => undefined);
  cluster.time.until("node 1 has mended its snapshot", () => cluster.count(1, "states-rebuilt") > 0);
  cluster.assertIntact();
  assert.deepEqual([rest(), cluster.count(1, "rows-lost")], [intact, 1]);
});

test("rule 58: a read that finds damage gets an error, and the replica is repaired although nobody writes", () => {
  const cluster = new ColdCluster();
  cluster.damage(2, 7);
  assert.ok(cluster.values(2) instanceof QuorateError);
  cluster.time.until("it is repaired", () => cluster.count(2, "repairs") === 1);
  cluster.assertIntact();
});

for (const { what, options, repairs } of [
  { what: "a cold replica takes a snapshot", options: {}, repairs: 1 },
  { what: "a whole replica rewrites its files", options: { nodes: 1, dataBytesMax: () => Infinity }, repairs: 0 },
]) {
  test(`rule 58: the scrubber finds damage that nobody reads, and ${what}`, () => {
    lowerKnobs({ ...KNOBS, "rows.scrubMs": 2_000 });
    const cluster = new ColdCluster(options);
    const path = cluster.damage(1, 7);
    const isDamaged = () =>
      cluster
        .node(1)
        .disk.paths()
        .some((each) => each.endsWith(".snap") && Buffer.from(cluster.node(1).disk.bytes(each)).includes("walue 7;"));
    cluster.time.until("the damage is gone", () => !isDamaged());
    assert.deepEqual(
      cluster
        .node(1)
        .host!.status()
        .faults.map(({ file }) => file),
      [path],
    );
    cluster.assertIntact();
    assert.equal(cluster.count(1, "repairs"), repairs);
    cluster.restart(1);
    cluster.assertIntact();
  });
}

test("rule 58: a backup gets no damaged row, and the replica is repaired", () => {
  const cluster = new ColdCluster();
  cluster.damage(1, 7);
  let failure: string | undefined;
  const copyFrom = (slot: number, position: number): void =>
    cluster.keyed.get(1)!.snapshot(slot, position, 0, (error, chunk) => {
      failure = error?.code;
      if (error === null && position + chunk.bytes.length < chunk.bytesTotal)
        copyFrom(chunk.slot, position + chunk.bytes.length);
    });
  copyFrom(0, 0);
  cluster.time.until("it is repaired", () => cluster.count(1, "repairs") === 1);
  assert.equal(failure, "COMPACTED");
  cluster.assertIntact();
});

test("rule 58: a single node halts while its rows are unreadable, and goes on when the error has passed", () => {
  const cluster = new ColdCluster({ nodes: 1 });
  const { disk } = cluster.node(1);
  cluster.put(300, "not saved");
  disk.fault = (operation) => (isSnapshotRead(operation) ? { kind: "error", position: 0 } : null);
  assert.throws(() => cluster.put(7, "value 7;".padEnd(500)), { code: "LOG_CORRUPT", outcome: "unknown" });
  cluster.time.run(5_000);
  assert.equal(cluster.keyed.get(1)!.state().halt?.code, "LOG_CORRUPT");
  disk.fault = () => null;
  cluster.assertIntact();
  cluster.put(8, "changed");
  cluster.assertIntact();
});

test("rule 57: a step whose read lacks a descriptor waits for one, and nothing is called damaged", () => {
  const cluster = new ColdCluster({ nodes: 1 });
  const { disk, host, problems } = cluster.node(1);
  cluster.keyed.get(1)!["store"].prefetcher.prefetch = () => true;
  disk.fault = () => ({ kind: "shortage", position: 0 });
  cluster.time.after(3_000, () => (disk.fault = () => null));
  cluster.put(7, "changed");
  cluster.assertIntact();
  assert.deepEqual([problems.map(({ code }) => code), host!.status().faults], [["OVERLOADED"], []]);
});

for (const { what, prefix, options = {} } of [
  { what: "the snapshot of a cold replica", prefix: "snapshot/2-" },
  { what: "the snapshot of a whole replica", prefix: "snapshot/2-", options: { nodes: 1, dataBytesMax: () => 1e9 } },
  { what: "a segment of the log", prefix: "wal/0", options: { nodes: 1 } },
]) {
  test(`rule 58: a running node notices that ${what} has vanished`, () => {
    const cluster = new ColdCluster(options);
    const { disk, host } = cluster.node(1);
    const path = disk.paths().find((each) => each.startsWith(prefix))!;
    disk.deleteDurably(path);
    cluster.time.run(12_000);
    assert.deepEqual(host!.status().faults, [{ file: path, offset: 0, why: "the file has vanished" }]);
    if (prefix.startsWith("snapshot")) cluster.restart(1);
    cluster.assertIntact();
  });
}

test("rule 55: a command that would read too much is refused with the limit, and one with a narrower range is not", () => {
  const cluster = new ColdCluster({ nodes: 1, limits: { commandBytesMax: 300_000 } }, 25_000);
  const removeTo = (end: number) => cluster.send(remove(keyOf(0), keyOf(end)));
  assert.throws(
    () => removeTo(KEY_COUNT),
    ({ code, outcome, detail }) => code === "MEMORY_FULL" && outcome === "not-applied" && detail.bytesMax === 8 << 20,
  );
  assert.equal(removeTo(10).count, 10);
});

test("the shared reserve lets checkpoints succeed on a full disk", () => {
  const cluster = new ColdCluster({ nodes: 1 });
  const { disk } = cluster.node(1);
  assert.ok(disk.paths().includes("snapshot/shared.space"));
  for (const index of [1, 2, 3]) {
    disk.bytesMax = Infinity;
    cluster.put(index, "changed");
    disk.bytesMax = disk.bytesUsed;
    const replica = cluster.keyed.get(1)!;
    const { appliedTo, revision } = replica.state();
    replica.snapshot(0, 0, revision, () => undefined);
    cluster.time.until("a checkpoint succeeds", () => replica.state().checkpointTo >= appliedTo);
  }
  cluster.restart(1);
  cluster.assertIntact();
});

test("a snapshot from a peer takes the shared reserve if the disk has no other space", () => {
  const cluster = new ColdCluster(FORGETFUL);
  const { disk } = cluster.node(1);
  cluster.stop(1);
  for (let index = 0; index < 100; index++) cluster.put(index % 20, "missed".padEnd(500));
  for (const peer of [2, 3]) {
    cluster.save(peer);
    cluster.restart(peer);
  }
  disk.bytesMax = disk.bytesUsed + 20_000;
  cluster.restart(1);
  cluster.time.until("it has got a snapshot", () => cluster.count(1, "snapshots-installed") > 0);
  cluster.assertIntact();
});

test("a node whose disk lacks readNow keeps all rows in memory, and exchanges snapshots with cold peers", () => {
  const cluster = new ColdCluster(FORGETFUL);
  const missEntries = (id: number, value: string): void => {
    cluster.stop(id);
    for (let index = 0; index < 100; index++) cluster.put(index % 20, value.padEnd(500));
    for (const peer of [1, 2, 3].filter((each) => each !== id)) {
      cluster.save(peer);
      cluster.restart(peer);
    }
    cluster.restart(id);
    cluster.time.until("it has got a snapshot", () => cluster.count(id, "snapshots-installed") > 0);
    cluster.assertIntact();
  };
  Object.assign(cluster.node(3).disk, { readNow: undefined });
  missEntries(3, "from a cold peer");
  assert.deepEqual([cluster.data(1).coldGroups, cluster.data(3).coldGroups], [1, 0]);
  Object.assign(cluster.node(2).disk, { readNow: undefined });
  cluster.restart(2);
  missEntries(1, "from a whole peer");
  lowerKnobs({ ...KNOBS, "rows.workingBytesMin": 0 });
  cluster.time.until("it is cold again", () => cluster.data(1).coldGroups === 1);
  cluster.assertIntact();
});
