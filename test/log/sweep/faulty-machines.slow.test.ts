import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import { compose, type Composite, fromReducer } from "@quorate/machine";
import { IS_ABRIDGED } from "../../abridged.ts";
import { SEED as FIRST_SEED } from "../../seeded-random.ts";
import { MemoryCluster, type Word, type WordCommand, wordsDefinition } from "../memory-cluster.ts";

const SEEDS = Number(process.env["QUORATE_SEEDS"] ?? (IS_ABRIDGED ? 2 : 6));
const STEPS = 60;

/**
 * A run in which `apply` and `fire` fail on all replicas. They also fail on some replicas, or node 1
 * is impure now and then. Meanwhile nodes crash, lose power, are cut off or have slow disks.
 */
class Run {
  readonly cluster: MemoryCluster;
  /** The words for which `apply` has returned on some node. */
  readonly completed = new Set<string>();
  readonly isImpure: boolean;
  isHealed = false;
  readonly #seed: number;

  constructor(seed: number) {
    this.#seed = seed;
    this.isImpure = seed % 3 === 0;
    const limits = { checkpointEntries: [7, 30, 1000][this.draw(3, "checkpoints")]! };
    const nodes = this.draw(3, "nodes") === 0 ? 5 : 3;
    this.cluster = new MemoryCluster({ seed, nodes, limits, machine: (node) => this.#machineOf(node) });
  }

  draw(count: number, ...purpose: readonly unknown[]): number {
    const bits = crc32c(new TextEncoder().encode([this.#seed, ...purpose].join()));
    return (Math.imul(bits ^ (bits >>> 15), 0x2c1b3c6d) >>> 12) % count;
  }

  #machineOf(node: number): Composite {
    const { life } = this.cluster.node(node);
    const mayOverflow = (word: string, during: string): void => {
      const kind = this.draw(14, during, word);
      // Kind 1 depends on the process, so a replay may fail at a step that was applied before.
      if (this.isHealed || (kind !== 0 && (kind !== 1 || this.isImpure || this.draw(3, word, node, life) === 0)))
        return;
      throw new RangeError("Maximum call stack size exceeded");
    };
    const words = fromReducer<readonly Word[], WordCommand, number>({
      ...wordsDefinition,
      apply: (state, [, word], { revision }) => {
        mayOverflow(word, "apply");
        this.completed.add(word);
        const isImpure = this.isImpure && node === 1 && !this.isHealed && this.draw(25, "impure", word) === 0;
        return [[...state, { word, revision: isImpure ? -1 : revision, owner: -1 }], state.length + 1];
      },
      timer: {
        dueMs: (state) => (state.at(-1)?.owner === -1 ? 0 : Infinity),
        fire: (state) => {
          mayOverflow(state.at(-1)!.word, "fire");
          return [...state.slice(0, -1), { ...state.at(-1)!, owner: 0 }];
        },
      },
    });
    return compose([words], { auditedOften: ["words"] });
  }

  strike(step: number): void {
    const { cluster } = this;
    const id = 1 + this.draw(cluster.nodes.size, "node", step);
    const node = cluster.node(id);
    const kind = this.draw(16, "fault", step);
    if (node.host === null) return cluster.start(id);
    if (kind === 0) cluster.kill(id);
    else if (kind === 1) cluster.powerLoss([id], () => 0);
    else if (kind === 2) cluster.isolate(id);
    else if (kind === 3) node.slowSyncMs = 150;
    else if (kind <= 6) this.mend();
  }

  mend(): void {
    this.cluster.network.healAll();
    for (const node of this.cluster.nodes.values()) {
      node.slowSyncMs = 0;
      if (node.host === null) this.cluster.start(node.id);
    }
  }
}

/** Several steps of one slot fail, while a replica has diverged in the slot before. */
const DIVERGED_BEFORE_SKIPS = 1_747_557_363;

for (const seed of [DIVERGED_BEFORE_SKIPS, ...Array.from({ length: SEEDS }, (_, index) => FIRST_SEED + index)]) {
  test(`seed ${seed}: no step is both applied and skipped, and the replicas end alike`, () => {
    const run = new Run(seed);
    const { cluster } = run;
    cluster.startAll();
    cluster.awaitLeader();
    const client = cluster.client().open();
    for (let step = 0; step < STEPS; step++) {
      for (let count = run.draw(4, "count", step); count > 0; count--) client.append(`${step}.${count}`);
      cluster.time.run([1, 3, 8, 60, 400][run.draw(5, "pause", step)]!);
      run.strike(step);
    }
    run.isHealed = true;
    run.mend();
    cluster.time.run(10_000);
    // The impure node may have answered as the leader, which stops the machine.
    if (run.isImpure) cluster.node(cluster.awaitLeader()).replica!.resumeMachine!("words", assert.ifError);
    cluster.time.run(15_000);
    const halts = cluster.replicas.map((replica) => replica.state().halt?.message ?? "");
    assert.deepEqual(
      halts.filter((halt) => halt !== ""),
      [],
    );
    const list = cluster.read(2, "linearizable");
    for (const { id, failures } of cluster.nodes.values()) {
      assert.deepEqual(failures, []);
      assert.deepEqual(cluster.read(id, "linearizable"), list, `node ${id}`);
    }
    const words = new Set(list.map(({ word }) => word));
    assert.deepEqual(
      [...run.completed].filter((word) => !words.has(word)),
      [],
      "applied on one node, and skipped",
    );
    for (const { word, error } of client.outcomes)
      if (error?.code === "MACHINE_FAULT") assert.ok(!words.has(word), word);
  });
}
