import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor } from "@quorate/base";
import { compose, fromReducer } from "@quorate/machine";
import { withLogVersion } from "../../machine/begun.ts";
import { type ClusterOptions, MemoryCluster, wordsDefinition } from "../memory-cluster.ts";

/** Each command takes `commandMs` by the clocks of the node that applies it, and each image `imageMs`. */
class SlowCluster extends MemoryCluster {
  readonly spentMs: Map<number, number>;

  constructor(commandMs: number, options: Partial<ClusterOptions> = {}, imageMs: number = 0, logVersion?: number) {
    const spentMs = new Map<number, number>();
    const apply =
      (node: number): typeof wordsDefinition.apply =>
      (...step) => {
        spentMs.set(node, (spentMs.get(node) ?? 0) + commandMs);
        return wordsDefinition.apply(...step);
      };
    const machineOf = (node: number) => {
      const plain = fromReducer({ ...wordsDefinition, apply: apply(node) });
      const slowDown = (machine) => {
        const image = machine.image.bind(machine);
        machine.image = () => {
          spentMs.set(node, (spentMs.get(node) ?? 0) + imageMs);
          return image();
        };
        return machine;
      };
      const restore = (context, version: number) => {
        const inner = plain.restore(context, version);
        return { push: (chunk: Uint8Array) => inner.push(chunk), end: () => slowDown(inner.end()) };
      };
      const composite = compose([{ ...plain, restore }], { auditedOften: [plain.name] });
      return logVersion === undefined ? composite : withLogVersion(composite, logVersion);
    };
    super({
      ...options,
      machine: machineOf,
      clock: (time, node, isAlive) => {
        const nowMs = (): number => time.nowMs + (spentMs.get(node) ?? 0);
        return { ...time.clock(isAlive), nowMs, wallMs: nowMs, uptimeMs: nowMs };
      },
    });
    this.spentMs = spentMs;
    this.startAll();
    this.awaitLeader();
  }

  write(count: number): void {
    const client = this.client(600_000).open();
    for (let number = 0; number < count; number++) client.appended(`word ${number}`);
    this.settle();
    this.time.run(1_000);
  }

  open(id: number): void {
    this.start(id);
    this.time.until("the group is open", () => this.node(id).replica !== null);
  }
}

test("a start replays its log in short turns, and answers no read from a state in between", () => {
  // From version 12 on, the only voter refuses such a read anyway (stop rule 10).
  const cluster = new SlowCluster(4, { nodes: 1 }, 0, 11);
  cluster.write(50);
  cluster.kill(1);
  let lastMs = cluster.spentMs.get(1)!;
  let longestMs = 0;
  let answers: unknown[] | null = null;
  cluster.start(1);
  cluster.time.until("the read is answered", () => {
    longestMs = Math.max(longestMs, cluster.spentMs.get(1)! - lastMs);
    lastMs = cluster.spentMs.get(1)!;
    if (cluster.node(1).replica !== null) answers ??= cluster.ask(1, "stale");
    return answers?.length === 1;
  });
  assert.equal(longestMs, 12);
  assert.equal(
    decodeCbor(answers![0].bytes).length,
    49,
    "all words but the last, which the disk does not know as chosen",
  );
});

for (const { what, commandMs, isSaved = false, copies } of [
  { what: "the log if its commands are quick", commandMs: 1, copies: 0 },
  { what: "the log if its commands are quick, even beside a snapshot", commandMs: 1, isSaved: true, copies: 0 },
  { what: "a snapshot that covers slow commands", commandMs: 15, isSaved: true, copies: 1 },
  { what: "a new snapshot if none covers the slow commands", commandMs: 30, copies: 1 },
]) {
  test(`a node without a state gets ${what}`, () => {
    const cluster = new SlowCluster(commandMs);
    const leader = cluster.node(cluster.leader()).replica!;
    cluster.write(50);
    if (isSaved) leader.snapshot(0, 0, leader.state().revision, assert.ifError);
    cluster.time.run(500);
    assert.equal(leader.state().checkpointTo > 0, isSaved);
    cluster.add(4);
    cluster.start(4, true);
    cluster.time.until("it has joined", () => cluster.node(4).replica !== null);
    const nonVoters = [{ node: 4, incarnation: cluster.node(4).host!.status().incarnation, zone: 0 }];
    leader.changeMembers({ ...leader.state().membership.members, nonVoters }, assert.ifError);
    cluster.settle();
    assert.equal(cluster.words(4).length, 50);
    assert.equal(cluster.node(4).replica!.status().counters["snapshots-installed"] ?? 0, copies);
    assert.equal(cluster.spentMs.get(4) ?? 0, copies === 0 ? 50 * commandMs : 0);
  });
}

test("slow audits cause no checkpoint, take a small share of the time, and are not all replayed", () => {
  const imageMs = 1_500;
  const cluster = new SlowCluster(0, { nodes: 1 }, imageMs);
  const countImages = (): number => cluster.spentMs.get(1)! / imageMs;
  const client = cluster.client(3_600_000).open();
  for (let number = 0; number < 150; number++) {
    client.appended(`word ${number}`);
    cluster.time.run(10_000);
  }
  const images = countImages();
  assert.equal(cluster.node(1).replica!.state().checkpointTo, 0);
  assert.ok(images >= 10 && images <= 15, `${images} audits in 25 minutes`);

  cluster.kill(1);
  cluster.open(1);
  cluster.awaitLeader();
  assert.equal(cluster.read(1, "linearizable").length, 150);
  assert.ok(countImages() - images <= 5, `${countImages() - images} audits in the replay`);
});
