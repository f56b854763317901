import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk } from "@quorate/log";
import { MemoryCluster } from "../memory-cluster.ts";

const KIB = 1024;
const WORD_BYTES = 2 * KIB;
/** Each word is a batch of its own. */
const LIMITS = { batchCommandsMax: 1, batchesUndecidedMax: 8, batchBytesMax: 4 * KIB, commandBytesMax: 4 * KIB };
const WAL_LIMITS = { segmentBytes: 64 * KIB, unitBytesMax: 16 * KIB, cacheBytesMax: 0, unwrittenBytesMax: 64 * KIB };
/** Words that fit in `unwrittenBytesMax`, and some more that may arrive in the same turn. */
const WORDS_WAITING_MAX = 40;

/** The disk of node 3. Its syncs take `syncMs`. After `hang`, no operation ends until `recover`. */
class SlowDisk {
  syncMs = 2;
  #isHanging = false;
  #heldBack: (() => void)[] = [];

  constructor(cluster: MemoryCluster) {
    cluster.node(3).disk = new MemoryDisk({
      runLater: (run, { kind }) => {
        if (this.#isHanging) this.#heldBack.push(run);
        else cluster.time.after(kind === "sync" ? this.syncMs : 0.05, run);
      },
    });
  }

  hang(): void {
    this.#isHanging = true;
  }

  recover(): void {
    this.#isHanging = false;
    for (const run of this.#heldBack.splice(0)) run();
  }
}

function word(number: number): string {
  return `${number} `.padEnd(WORD_BYTES, "x");
}

function letOtherNodeLead(cluster: MemoryCluster): void {
  if (cluster.awaitLeader() === 3) cluster.node(3).replica!.stepDown();
  cluster.time.until("another node leads", () => ![0, 3].includes(cluster.leader()));
}

test("a follower whose disk hangs keeps a limited number of entries in memory, and catches up later", () => {
  const cluster = new MemoryCluster({ limits: LIMITS, walLimits: WAL_LIMITS });
  const disk = new SlowDisk(cluster);
  cluster.startAll();
  letOtherNodeLead(cluster);
  const client = cluster.client().open();
  cluster.settle();
  disk.hang();
  for (let number = 0; number < 200; number++) client.appended(word(number));
  const { counters, durableTo, chosenTo } = cluster.node(3).replica!.status();
  const count = cluster.words(3).length;
  assert.ok(count > 10 && count <= WORDS_WAITING_MAX, `${count} words wait for the disk`);
  assert.ok(counters["entries-above-backlog"]! > 0);
  assert.ok(durableTo < chosenTo, "entries that wait for the disk do not count as caught up");
  disk.recover();
  cluster.settle();
  cluster.time.until("all entries are durable", () => cluster.node(3).replica!.status().durableTo === chosenToOf(1));
  assert.equal(cluster.words(3).length, 200);

  function chosenToOf(node: number): number {
    return cluster.node(node).replica!.status().chosenTo;
  }
});

test("a node with many entries that wait for its slow disk still helps to elect a leader, and to choose entries", () => {
  const cluster = new MemoryCluster({ limits: LIMITS, walLimits: WAL_LIMITS });
  const disk = new SlowDisk(cluster);
  cluster.startAll();
  letOtherNodeLead(cluster);
  const client = cluster.client().open();
  disk.hang();
  for (let number = 0; number < 200; number++) client.appended(word(number));
  disk.syncMs = 100;
  disk.recover();
  cluster.kill(cluster.leader());
  cluster.awaitLeader();
  client.appended("last");
});

test("a leader proposes no faster than its own disk can write, even if its followers are faster", () => {
  const cluster = new MemoryCluster({ limits: LIMITS, walLimits: WAL_LIMITS });
  const disk = new SlowDisk(cluster);
  cluster.startAll();
  const leader = cluster.awaitLeader();
  const client = cluster.client().open();
  if (leader !== 3) cluster.node(leader).replica!.transferTo(3, () => undefined);
  cluster.time.until("node 3 leads", () => cluster.leader() === 3);
  disk.syncMs = 200;
  const outcomes = Array.from({ length: 200 }, (_, number) => client.append(word(number)));
  cluster.time.run(190);
  const count = cluster.words(3).length;
  assert.ok(count > 10 && count <= WORDS_WAITING_MAX, `${count} words wait for the disk`);
  cluster.time.until("all words are appended", () => outcomes.every(({ reply }) => reply !== null), 30_000);
  assert.equal(cluster.leader(), 3);
});
