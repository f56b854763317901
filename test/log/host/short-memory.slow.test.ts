import assert from "node:assert/strict";
import { test } from "node:test";
import { compose, fromReducer } from "@quorate/machine";
import { type ClusterOptions, MemoryCluster } from "../memory-cluster.ts";

const MIB = 1 << 20;
/** The state is the last word, so a write can make it larger or smaller. */
const lastWord = fromReducer({ name: "words", version: 1, initial: "", apply: (_old, [, word]) => [word, 0] });

class Cluster extends MemoryCluster {
  readonly shortages: Map<number, "severe" | "critical">;
  readonly #client;

  constructor(options: Partial<ClusterOptions> = {}) {
    const shortages = new Map();
    super({ machine: () => compose([lastWord]), memoryShortage: (id) => shortages.get(id) ?? "none", ...options });
    this.shortages = shortages;
    this.startAll();
    this.awaitLeader();
    this.#client = this.client(3_600_000).open();
    this.write(10_000);
    this.settle();
  }

  get followers(): number[] {
    return [1, 2, 3].filter((id) => id !== this.leader());
  }

  write(bytes: number): void {
    this.#client.appended("x".repeat(bytes));
  }

  run(id: number, shortage: "severe" | "critical"): void {
    this.shortages.set(id, shortage);
    this.time.run(200);
  }

  appliedTo(id: number): number {
    return this.node(id).replica!.state().appliedTo;
  }
}

for (const ending of ["its memory is free", "the state has shrunk"]) {
  test(`rule 63: a leader without memory hands over, stops no write, and catches up when ${ending}`, () => {
    const cluster = new Cluster();
    const short = cluster.leader();
    cluster.run(short, "severe");
    cluster.awaitLeader(short);
    const appliedTo = cluster.appliedTo(short);
    cluster.write(20_000);
    cluster.time.run(12_000);
    assert.deepEqual(
      [cluster.appliedTo(short), cluster.node(short).host!.status().groupsPausedForMemory],
      [appliedTo, 1],
    );
    if (ending === "its memory is free") cluster.shortages.clear();
    else cluster.write(10);
    cluster.time.run(12_000);
    cluster.settle();
  });
}

test("rule 63: a replica that has paused goes on when its group needs it, unless it would die of that", () => {
  const cluster = new Cluster();
  const [short, other] = cluster.followers;
  cluster.run(short, "critical");
  cluster.write(20_000);
  cluster.time.run(200);
  const appliedTo = cluster.appliedTo(short);
  cluster.kill(other);
  cluster.time.run(3_000);
  assert.equal(cluster.appliedTo(short), appliedTo);
  cluster.run(short, "severe");
  cluster.settle();
  cluster.run(short, "critical");
  assert.throws(() => cluster.write(30_000), { code: "MEMORY_FULL" });
  cluster.write(15_000);
});

test("rule 63: while a follower copies its group, it keeps only its share of the new entries in memory", () => {
  const cluster = new Cluster({
    dataBytesMax: () => 0,
    snapshotLimits: { chunkBytes: 512, sendBytesPerSecond: 1_000 },
  });
  const [leader, [copying]] = [cluster.leader(), cluster.followers];
  cluster.kill(copying);
  for (let count = 0; count < 40; count++) cluster.write(60_000);
  const replica = cluster.node(leader).replica!;
  replica.snapshot(0, 0, replica.state().revision, assert.ifError);
  cluster.time.run(500);
  cluster.start(copying);
  cluster.time.until("it copies", () => cluster.node(copying).host!.status().arriving.length > 0);
  const kept: number[] = [];
  for (let count = 0; count < 80; count++) {
    cluster.write(60_000);
    cluster.time.run(30);
    kept.push(cluster.node(copying).replica!["aheadBytes"]);
  }
  assert.ok(
    Math.max(...kept) > 2 * MIB && Math.max(...kept) < 3 * MIB,
    `the follower has kept ${Math.max(...kept)} bytes`,
  );
  cluster.time.run(70_000);
  cluster.settle();
});
