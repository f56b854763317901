import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateError } from "@quorate/base";
import { compose, fromReducer } from "@quorate/machine";
import { MemoryCluster, type Word, type WordCommand, words } from "../memory-cluster.ts";
import { SecondGroup } from "./second-group.ts";

/**
 * Returns a release of the machine. Its append returns the number of words times the version in
 * force.
 */
const release = (version: number, versionMin: number = 1) =>
  compose([
    fromReducer<readonly Word[], WordCommand, number>({
      name: "words",
      version,
      versionMin,
      versionFor: () => 1,
      initial: [],
      apply: (state, [, word], at) => {
        const next = [...state, { word: `${word} by ${at.version}`, revision: at.revision, owner: 0 }];
        return [next, next.length * at.version];
      },
    }),
  ]);

/** Starts three nodes with release 1. Nodes in `newer` run release 2 from their next start on. */
function started(): { readonly cluster: MemoryCluster; readonly newer: Set<number> } {
  const newer = new Set<number>();
  const cluster = new MemoryCluster({ machine: (node) => release(newer.has(node) ? 2 : 1) });
  cluster.startAll();
  cluster.awaitLeader();
  return { cluster, newer };
}

function restart(cluster: MemoryCluster, node: number): void {
  cluster.kill(node);
  cluster.start(node);
  cluster.time.until("the node is back", () => cluster.node(node).replica !== null);
}

function isInForce(cluster: MemoryCluster, version: number): boolean {
  return cluster.replicas.every((replica) => replica.state().versions.get("words") === version);
}

describe("upgrading a machine", () => {
  it("A new version comes into force once all voters support it; what was applied before keeps its meaning.", () => {
    const { cluster, newer } = started();
    const client = cluster.client().open();
    for (const [index, node] of [3, 2, 1].entries()) {
      assert.equal(client.appended(`w${index}`), index + 1);
      newer.add(node);
      restart(cluster, node);
    }
    cluster.time.until("version 2 is in force", () => isInForce(cluster, 2));
    assert.equal(client.appended("w3"), 8);
    for (const node of [1, 2, 3]) restart(cluster, node);
    cluster.awaitLeader();
    cluster.settle();
    for (const node of [1, 2, 3]) {
      assert.deepEqual(cluster.words(node), ["w0 by 1", "w1 by 1", "w2 by 1", "w3 by 2"]);
    }
  });

  it("A voter that is down holds an upgrade back until an operator leaves it out; then its old release refuses to go on.", () => {
    const { cluster, newer } = started();
    cluster.client().open().appended("w0");
    cluster.kill(3);
    for (const node of [1, 2]) {
      newer.add(node);
      restart(cluster, node);
    }
    cluster.awaitLeader();
    cluster.time.run(3000);
    assert.ok(isInForce(cluster, 1));
    const { replica } = cluster.node(cluster.awaitLeader());
    assert.deepEqual(replica!.state().upgrade, { versions: "words 2", lacking: [3], failures: [] });
    const told: string[] = [];
    const done = (error: QuorateError | null): void => void told.push(error?.message ?? "done");
    replica!.activate(false, done);
    cluster.time.until("the order is refused", () => told.length === 1);
    assert.match(told[0]!, /cannot activate words 2, because node 3 may run an older release/);
    replica!.activate(true, done);
    cluster.time.until("the order is carried out", () => told.length === 2);
    assert.equal(told[1], "done");
    cluster.start(3);
    cluster.time.until("node 3 stops", () => cluster.node(3).failures.length > 0);
    const [failure] = cluster.node(3).failures;
    assert.equal(failure!.code, "LOG_NEWER");
    assert.match(failure!.message, /needs version 2 of machine "words", and this program supports only version 1/);
    newer.add(3);
    restart(cluster, 3);
    cluster.settle();
    assert.deepEqual(cluster.words(3), ["w0 by 1"]);
  });

  it("Another group, too, uses a new version only once all voters of the main group support it.", () => {
    const newer = new Set<number>();
    const machine = (node: number) => {
      const apply = (state: number, command: string): readonly [number, number] => [state + command.length, state];
      const version = newer.has(node) ? 2 : 1;
      return compose([fromReducer({ name: "count", version, versionMin: 1, versionFor: () => 1, initial: 0, apply })]);
    };
    const group = new SecondGroup(3, [1, 2], { machine });
    const upgrade = (node: number): void => {
      newer.add(node);
      group.restart(node);
    };
    for (const node of [1, 2]) {
      upgrade(node);
      group.open(node, { machine: machine(node) });
    }
    group.awaitLeader();
    group.cluster.time.run(3_000);
    const { versions, upgrade: pending } = group.awaitLeader().state();
    assert.equal(versions.get("count"), 1);
    assert.deepEqual(pending, { versions: "count 2", lacking: [3], failures: [] });
    const answers: string[] = [];
    group.awaitLeader().activate(false, (error) => answers.push(error?.message ?? "done"));
    group.until("the order is refused", () => answers.length === 1);
    assert.match(answers[0]!, /group 2 cannot activate count 2, because node 3 may run an older release/);
    upgrade(3);
    group.until("version 2 is in force", () => group.leader()?.state().versions.get("count") === 2);
  });

  it("A leader of an older release says that it cannot activate the new version, even by force.", () => {
    const { cluster, newer } = started();
    const leader = cluster.leader();
    for (const node of [1, 2, 3]) {
      if (node === leader) continue;
      newer.add(node);
      restart(cluster, node);
    }
    const replica = cluster.node(leader).replica!;
    cluster.time.until("the leader knows both releases", () => replica.state().upgrade?.lacking.length === 1);
    assert.deepEqual(replica.state().upgrade, { versions: "words 2", lacking: [leader], failures: [] });
    const told: string[] = [];
    for (const force of [false, true]) replica.activate(force, (error) => told.push(error?.message ?? "done"));
    cluster.time.until("both orders are refused", () => told.length === 2);
    for (const message of told)
      assert.match(
        message,
        new RegExp(`cannot activate words 2, because node ${leader} may run an older.*Node ${leader} leads`),
      );
    assert.ok(isInForce(cluster, 1));
  });

  it("A new log begins although only its leader has one of the machines, and that machine joins later.", () => {
    const other = fromReducer({ name: "other", version: 1, initial: 0, apply: (state: number) => [state, null] });
    for (const only of [1, 2, 3]) {
      const having = new Set([only]);
      const machine = (node: number) => compose(having.has(node) ? [words, other] : [words]);
      const cluster = new MemoryCluster({ machine });
      cluster.startAll();
      cluster.awaitLeader();
      assert.equal(cluster.client().open().appended("w"), 1);
      for (const node of [1, 2, 3]) {
        having.add(node);
        if (node !== only) restart(cluster, node);
      }
      const hasJoined = (): boolean => cluster.replicas.every((replica) => replica.state().versions.has("other"));
      cluster.time.until("the machine joined the log", hasJoined);
    }
  });

  it("A node that was closed in good order has nothing to apply again when it starts.", () => {
    const { cluster } = started();
    const client = cluster.client().open();
    for (let index = 0; index < 20; index++) client.appended(`w${index}`);
    cluster.settle();
    const { appliedTo } = cluster.node(2).replica!.state();
    let isClosed = false;
    cluster.node(2).host!.close(() => {
      isClosed = true;
    });
    cluster.time.until("node 2 is closed", () => isClosed);
    restart(cluster, 2);
    assert.ok(cluster.node(2).replica!.state().checkpointTo >= appliedTo);
    cluster.settle();
    assert.equal(cluster.words(2).length, 20);
  });

  it("A node that is started with other session limits names those of its log, and does not call the log damaged.", () => {
    const changed = new Set<number>();
    const machine = (node: number) => compose([words], changed.has(node) ? { limits: { resultsMax: 10 } } : {});
    const cluster = new MemoryCluster({ machine });
    cluster.startAll();
    cluster.awaitLeader();
    cluster.client().open().appended("w");
    cluster.settle();
    let isClosed = false;
    cluster.node(2).host!.close(() => {
      isClosed = true;
    });
    cluster.time.until("node 2 is closed", () => isClosed);
    changed.add(2);
    cluster.kill(2);
    cluster.start(2);
    cluster.time.until("node 2 refuses to start", () => cluster.node(2).failures.length > 0);
    const { code, message } = cluster.node(2).failures[0]!;
    assert.equal(code, "BAD_OPTION");
    assert.match(message, /Nothing is lost: start with resultsMax=1024\.$/);
    changed.clear();
    restart(cluster, 2);
    assert.deepEqual(cluster.words(2), ["w"]);
  });

  it("A closed node takes no checkpoint for a few entries, unless a version came into force since the last one.", () => {
    const { cluster, newer } = started();
    const client = cluster.client().open();
    const close = (): { readonly appliedTo: number; readonly checkpointTo: number } => {
      const { appliedTo } = cluster.node(2).replica!.state();
      let isClosed = false;
      cluster.node(2).host!.close(() => {
        isClosed = true;
      });
      cluster.time.until("node 2 is closed", () => isClosed);
      restart(cluster, 2);
      return { appliedTo, checkpointTo: cluster.node(2).replica!.state().checkpointTo };
    };
    const write = (word: string): void => {
      client.appended(word);
      cluster.settle();
    };
    write("a");
    const first = close();
    assert.equal(first.checkpointTo, first.appliedTo, "the log had begun since the last checkpoint");
    write("b");
    assert.equal(close().checkpointTo, first.checkpointTo);
    for (const node of [1, 2, 3]) {
      newer.add(node);
      restart(cluster, node);
    }
    cluster.time.until("version 2 is in force", () => isInForce(cluster, 2));
    write("c");
    const last = close();
    assert.equal(last.checkpointTo, last.appliedTo);
    assert.deepEqual(cluster.words(2), ["a by 1", "b by 1", "c by 2"]);
  });

  it("A node that is closed while it takes a checkpoint finishes it.", () => {
    const cluster = new MemoryCluster({ limits: { checkpointEntries: 10 }, snapshotLimits: { chunkBytes: 64 } });
    cluster.startAll();
    cluster.awaitLeader();
    const client = cluster.client().open();
    const { host } = cluster.node(2);
    const isSaving = (): boolean =>
      cluster
        .node(2)
        .disk.paths()
        .some((path) => path.endsWith(".snap.new"));
    for (let index = 0; !isSaving(); index++) client.appended(`w${index}`);
    let isClosed = false;
    host!.close(() => {
      isClosed = true;
      assert.ok(!isSaving());
    });
    cluster.time.until("node 2 is closed", () => isClosed);
    restart(cluster, 2);
    assert.ok(cluster.node(2).replica!.state().checkpointTo > 0);
  });

  it("A last checkpoint that takes too long is aborted, and the error says what that means.", () => {
    const cluster = new MemoryCluster({ limits: { closeMsMax: 0 } });
    cluster.startAll();
    cluster.awaitLeader();
    cluster.client().open().appended("w");
    cluster.settle();
    const { host, replica } = cluster.node(2);
    let isClosed = false;
    host!.close(() => {
      isClosed = true;
    });
    cluster.time.until("node 2 is closed", () => isClosed);
    assert.match(replica!.state().checkpointError!.message, /took too long and was aborted. Nothing is lost/);
    restart(cluster, 2);
    cluster.settle();
    assert.deepEqual(cluster.words(2), ["w"]);
  });
});
