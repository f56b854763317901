import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateError } from "@quorate/base";
import { compose, type Composite, fromReducer } from "@quorate/machine";
import { type ClusterOptions, MemoryCluster, type Word, type WordCommand, wordsDefinition } from "../memory-cluster.ts";
import { withLogVersion } from "../../machine/begun.ts";

/**
 * A release that appends `suffix` to each word, and adds `bonus` to each result. Its log stays at a version that stops
 * no machine, so the words stand for Quorate's own machines too.
 */
function release(suffix: string, { bonus = 0, auditedOften = ["words"] } = {}): Composite {
  const words = fromReducer<readonly Word[], WordCommand, number>({
    ...wordsDefinition,
    apply: (state, [, word], { revision }) => [
      [...state, { word: word + suffix, revision, owner: 0 }],
      state.length + 1 + bonus,
    ],
  });
  return withLogVersion(compose([words], { auditedOften }), 11);
}

function started(options: Partial<ClusterOptions>): MemoryCluster {
  const cluster = new MemoryCluster(options);
  cluster.startAll();
  cluster.awaitLeader();
  return cluster;
}

function restartAll(cluster: MemoryCluster, own: (node: number) => Partial<ClusterOptions>): void {
  for (const id of cluster.nodes.keys()) cluster.kill(id);
  for (const id of cluster.nodes.keys()) cluster.start(id, false, own(id));
  cluster.time.run(100);
}

function haltOf(cluster: MemoryCluster, id: number): QuorateError {
  cluster.time.until(`node ${id} reports a difference`, () => cluster.node(id).problems.length > 0);
  return cluster.node(id).replica!.state().halt!;
}

function assertAllHave(cluster: MemoryCluster, words: readonly string[]): void {
  cluster.time.run(5_000);
  for (const id of cluster.nodes.keys()) assert.deepEqual(cluster.words(id), words, `node ${id}`);
}

describe("replicas that differ", () => {
  for (const wrong of [1, 2, 3]) {
    it(`node ${wrong} repairs its state from the majority`, () => {
      const cluster = started({ machine: (node) => release(node === wrong ? "!" : "") });
      cluster.client().open().appended("a");
      assertAllHave(cluster, ["a"]);
      assert.match(cluster.node(wrong).problems[0]!.message, /the state of machine "words" differs from/);
      for (const { id, problems } of cluster.nodes.values()) assert.equal(problems.length, id === wrong ? 1 : 0);
    });
  }

  it("a replica with other results repairs itself, and names the slot and the machine", () => {
    const cluster = started({ machine: (node) => release("", { bonus: node === 3 ? 1 : 0, auditedOften: [] }) });
    const client = cluster.client().open();
    client.appended("a");
    assertAllHave(cluster, ["a"]);
    const [{ code, message, detail }] = cluster.node(3).problems as [QuorateError];
    assert.deepEqual([code, detail["machine"], detail["slotFrom"]], ["DIVERGED", "words", detail["slotTo"]]);
    assert.match(message, /changed without a new "version"/);
    assert.equal(new Set(cluster.replicas.map((replica) => replica.state().digest)).size, 1);
  });

  it("all machines are compared after a checkpoint", () => {
    const machine = (node: number): Composite => release(node === 3 ? "!" : "", { auditedOften: [] });
    const cluster = started({ machine, limits: { checkpointEntries: 5 } });
    const client = cluster.client().open();
    for (let count = 0; count < 12; count++) client.appended("a");
    cluster.time.run(3_000);
    assert.equal(cluster.node(3).problems[0]?.detail["machine"], "words");
  });

  it("without a majority the group halts, until a corrected release replays its log", () => {
    const cluster = started({ machine: (node) => release(String(node)) });
    const client = cluster.client().open();
    client.appended("a");
    for (const id of cluster.nodes.keys()) assert.match(haltOf(cluster, id).message, /no majority agrees/);
    cluster.time.run(5_000);
    const told = cluster.ask(2, "linearizable");
    cluster.time.run(1);
    assert.equal((told[0] as QuorateError).code, "DIVERGED");
    restartAll(cluster, () => ({ machine: () => release("") }));
    client.appended("b");
    assertAllHave(cluster, ["a", "b"]);
  });

  it("changes that were saved in checkpoints before their audit are compared after a restart", () => {
    const unaudited = (node: number): Composite => release(node === 3 ? "!" : "", { auditedOften: [] });
    const cluster = started({ machine: unaudited });
    const client = cluster.client().open();
    for (let count = 0; count < 101; count++) client.appended("a");
    cluster.settle();
    let closed = 0;
    for (const { host } of cluster.nodes.values()) host!.close(() => closed++);
    cluster.time.until("all nodes have stopped", () => closed === 3);
    restartAll(cluster, () => ({ machine: () => release("") }));
    assertAllHave(
      cluster,
      Array.from({ length: 101 }, () => "a"),
    );
  });

  it("two replicas that differ halt, and the third decides when it returns", () => {
    const cluster = started({ machine: (node) => release(node === 2 ? "!" : "") });
    cluster.kill(3);
    cluster.client().open().appended("a");
    for (const id of [1, 2]) assert.equal(haltOf(cluster, id).code, "DIVERGED");
    cluster.start(3);
    cluster.time.run(5_000);
    assertAllHave(cluster, ["a"]);
  });

  it("a replay with another state halts all replicas, until the old release or an operator's choice", () => {
    const cluster = started({ machine: () => release("") });
    const client = cluster.client().open();
    for (const word of "abcde") client.appended(word);
    restartAll(cluster, () => ({ machine: () => release("!") }));
    for (const id of cluster.nodes.keys())
      assert.match(haltOf(cluster, id).message, /when these entries were acknowledged/);
    cluster.time.run(5_000);
    restartAll(cluster, () => ({}));
    assertAllHave(cluster, ["a", "b", "c", "d", "e"]);
    restartAll(cluster, (node) => ({ machine: () => release("!"), replica: { isTrusted: node === 2 } }));
    assertAllHave(cluster, ["a!", "b!", "c!", "d!", "e!"]);
  });

  it("equal replicas stop exchanging audits and entries once the last change is sealed", () => {
    const cluster = started({ machine: () => release("") });
    const client = cluster.client().open();
    for (let count = 0; count < 20; count++) client.appended("a");
    cluster.time.run(5_000);
    const slots = cluster.replicas.map((replica) => replica.state().appliedTo);
    cluster.time.run(20_000);
    assert.deepEqual(
      cluster.replicas.map((replica) => replica.state().appliedTo),
      slots,
    );
    for (const { problems } of cluster.nodes.values()) assert.deepEqual(problems, []);
  });
});
