import assert from "node:assert/strict";
import { test } from "node:test";
import type { QuorateError } from "@quorate/base";
import { compose, type Composite, fromReducer } from "@quorate/machine";
import { type ClusterOptions, MemoryCluster, wordsDefinition } from "../../memory-cluster.ts";
import { withLogVersion } from "../../../machine/begun.ts";

/**
 * A program whose results are higher by `bonus`. It has no seals, as if its state were too large for frequent audits.
 * Its log stays at a version that stops no machine, so the words stand for Quorate's own machines too.
 */
function program(nodeJs: string, bonus: number): Partial<ClusterOptions> {
  const words = fromReducer({
    ...wordsDefinition,
    apply: (state, [, word], { revision }) => [[...state, { word: word + bonus, revision, owner: 0 }], bonus],
  });
  const machine = (): Composite => withLogVersion(compose([words], { auditedOften: ["words"] }), 11);
  return { nodeJs, machine, transport: withoutAudits };
}

function withoutAudits(network: Parameters<ClusterOptions["transport"]>[0]): typeof network {
  const send = network.send.bind(network);
  return Object.assign(network, {
    send: ((group, from, to, message) => {
      if (message.kind !== "audit") send(group, from, to, message);
    }) satisfies typeof send,
  });
}

function afterOneCommand(options: Partial<ClusterOptions> = program("22.1.0", 0)): MemoryCluster {
  const cluster = new MemoryCluster(options);
  cluster.startAll();
  cluster.awaitLeader();
  cluster.client().open().appended("a");
  cluster.settle();
  return cluster;
}

function restartAll(cluster: MemoryCluster, own: Partial<ClusterOptions>): void {
  for (const id of cluster.nodes.keys()) cluster.kill(id);
  for (const id of cluster.nodes.keys()) cluster.start(id, false, own);
  cluster.time.run(5_000);
}

function stop(cluster: MemoryCluster, ids: readonly number[] = [...cluster.nodes.keys()]): void {
  let closedCount = 0;
  for (const id of ids) cluster.node(id).host!.close(() => closedCount++);
  cluster.time.until("the nodes are closed", () => closedCount === ids.length);
}

const haltsOf = (cluster: MemoryCluster): (QuorateError | null)[] => cluster.replicas.map((each) => each.state().halt);
const wordsOf = (cluster: MemoryCluster): string[] => [1, 2, 3].flatMap((id) => cluster.words(id));

for (const { nodeJs, blame } of [
  { nodeJs: "22.1.0", blame: undefined },
  { nodeJs: "22.2.0", blame: "this node runs Node.js 22.2.0, and ran 22.1.0 at these entries" },
]) {
  test(`a replay with other results halts at each start with Node.js ${nodeJs}, until the old program is back`, () => {
    const cluster = afterOneCommand();
    cluster.time.run(1_500);
    for (let start = 0; start < 2; start++) {
      restartAll(cluster, program(nodeJs, 1));
      for (const halt of haltsOf(cluster)) {
        assert.match(halt!.message, /its results differ from those that this node had before its restart/);
        assert.equal(/likely cause is the version of Node.js: (.*?)\. /.exec(halt!.message)?.[1], blame);
      }
    }
    restartAll(cluster, program("22.1.0", 0));
    assert.deepEqual(haltsOf(cluster), [null, null, null]);
    assert.deepEqual(wordsOf(cluster), ["a0", "a0", "a0"]);
  });
}

test("a replay that differs from a seal of a release without records names Node.js as a possible cause", () => {
  const cluster = afterOneCommand({ machine: program("", 0).machine! });
  cluster.time.run(3_000);
  restartAll(cluster, program("24.2.0", 1));
  for (const halt of haltsOf(cluster)) assert.match(halt!.message, /acknowledged .* ran another Node.js than 24.2.0/);
});

test("a trusted replica accepts its new results, also at its next start", () => {
  const cluster = afterOneCommand();
  cluster.time.run(1_500);
  restartAll(cluster, { ...program("24.2.0", 1), replica: { isTrusted: true } });
  restartAll(cluster, program("24.2.0", 1));
  assert.deepEqual(wordsOf(cluster), ["a1", "a1", "a1"]);
});

test("after a clean stop, another Node.js replays no command", () => {
  const cluster = afterOneCommand();
  stop(cluster);
  restartAll(cluster, program("24.2.0", 1));
  assert.deepEqual(wordsOf(cluster), ["a0", "a0", "a0"]);
  for (const { problems, warnings } of cluster.nodes.values()) assert.deepEqual([...problems, ...warnings], []);
});

test("a node warns if another minor version of Node.js replays commands whose results it had not recorded yet", () => {
  const cluster = new MemoryCluster(program("22.1.0", 0));
  cluster.startAll();
  cluster.awaitLeader();
  cluster.time.run(1_500);
  cluster.client().open().appended("a");
  restartAll(cluster, program("22.2.0", 1));
  const warnings = [...cluster.nodes.values()].flatMap((node) => node.warnings);
  assert.ok(warnings.length >= 2, "a majority has the command");
  for (const what of warnings) assert.match(what, /^group 1 replays commands with Node.js 22.2.0 that ran with 22.1.0/);
});

for (const nodes of [1, 3]) {
  test(`after a crash, ${nodes} nodes refuse to replay under another major Node.js, until they follow the advice`, () => {
    const cluster = new MemoryCluster({ nodes, ...program("22.1.0", 0) });
    cluster.startAll();
    cluster.awaitLeader();
    // The crash comes before any results are recorded.
    cluster.client().open().appended("a");
    for (let start = 0; start < 2; start++) {
      restartAll(cluster, program("24.2.0", 1));
      const halts = haltsOf(cluster).filter((halt) => halt !== null);
      assert.ok(halts.length > nodes / 2);
      for (const { message } of halts)
        assert.match(message, /runs Node.js 24.2.0, .* ran with Node.js 22.1.0.*SIGTERM/);
    }
    restartAll(cluster, program("22.1.0", 0));
    stop(cluster);
    restartAll(cluster, program("24.2.0", 1));
    assert.deepEqual(new Set(haltsOf(cluster)), new Set([null]));
    for (const id of cluster.nodes.keys()) assert.deepEqual(cluster.words(id), ["a0"]);
  });
}

test("a crash directly after a clean change of Node.js binds the log to the new version", () => {
  const cluster = afterOneCommand({ nodes: 1, ...program("22.1.0", 0) });
  stop(cluster);
  cluster.kill(1);
  cluster.start(1, false, program("24.2.0", 1));
  cluster.awaitLeader();
  cluster.client().open().appended("b");
  restartAll(cluster, program("22.1.0", 0));
  assert.match(haltsOf(cluster)[0]!.message, /ran with Node.js 24.2.0/);
  restartAll(cluster, program("24.2.0", 1));
  assert.deepEqual(cluster.words(1), ["a0", "b1"]);
});

test("if one node is trusted with a replay under another major Node.js, the others take its state", () => {
  const cluster = afterOneCommand();
  restartAll(cluster, program("24.2.0", 1));
  cluster.kill(1);
  cluster.start(1, false, { ...program("24.2.0", 1), replica: { isTrusted: true } });
  cluster.time.run(10_000);
  assert.deepEqual(haltsOf(cluster), [null, null, null]);
  assert.deepEqual(wordsOf(cluster), ["a1", "a1", "a1"]);
});

for (const isClean of [true, false]) {
  test(`nodes that are ${isClean ? "stopped" : "killed"} one by one change their major Node.js`, () => {
    const audited = (nodeJs: string) => ({ nodeJs, machine: program(nodeJs, 0).machine! });
    const cluster = afterOneCommand(audited("22.1.0"));
    for (const id of [1, 2, 3]) {
      cluster.client().open().appended("b");
      if (isClean) stop(cluster, [id]);
      cluster.kill(id);
      cluster.start(id, false, audited("24.2.0"));
      cluster.time.run(10_000);
      assert.deepEqual(haltsOf(cluster), [null, null, null]);
      const causes = cluster.node(id).problems.map(({ message }) => /ran with Node.js [\d.]+/.exec(message)?.[0]);
      assert.deepEqual(new Set(causes), new Set(isClean ? [] : ["ran with Node.js 22.1.0"]));
    }
    for (const id of [1, 2, 3]) assert.deepEqual(cluster.words(id), ["a0", "b0", "b0", "b0"]);
  });
}

test("the clock of a reducer shows the leader's date on every replica, and in a replay", () => {
  const dated = fromReducer({
    ...wordsDefinition,
    apply: (state, _command, { revision }) => [[...state, { word: `${Date.now()}`, revision, owner: 0 }], 0],
  });
  const cluster = afterOneCommand({ machine: () => compose([dated]) });
  const [date] = cluster.words(1);
  assert.ok(Math.abs(Number(date) - cluster.time.clock(() => true).wallMs()) < 10_000, date);
  restartAll(cluster, {});
  assert.deepEqual(wordsOf(cluster), [date, date, date]);
});

test("a replica that differs names the Node.js of its peers", () => {
  const mixed = new MemoryCluster();
  for (const id of [1, 2, 3]) mixed.start(id, false, id === 3 ? program("24.2.0", 1) : program("22.1.0", 0));
  mixed.awaitLeader();
  mixed.client().open().appended("a");
  mixed.time.until("node 3 reports", () => mixed.node(3).problems.length > 0);
  assert.match(mixed.node(3).problems[0]!.message, /likely cause .* runs Node.js 24.2.0, and node \d runs 22.1.0/);
});

test("results that differed between the replicas do not bind a corrected release", () => {
  const cluster = new MemoryCluster();
  for (const id of [1, 2, 3]) cluster.start(id, false, program("22.1.0", id));
  cluster.awaitLeader();
  cluster.client().open().appended("a");
  cluster.time.until("all halt", () => haltsOf(cluster).every((halt) => halt !== null));
  cluster.time.run(2_500);
  restartAll(cluster, program("22.1.0", 0));
  assert.deepEqual(wordsOf(cluster), ["a0", "a0", "a0"]);
});

test("a node with a damaged record warns, serves, and writes a new one", () => {
  const cluster = afterOneCommand();
  cluster.time.run(1_500);
  cluster.node(1).disk.flipBit("applied", 10, 0);
  for (let start = 0; start < 2; start++) restartAll(cluster, program("22.1.0", 0));
  assert.deepEqual(wordsOf(cluster), ["a0", "a0", "a0"]);
  assert.equal(cluster.node(1).warnings.length, 1);
  assert.match(cluster.node(1).warnings[0]!, /"applied" cannot be read.*damaged/);
});

test("only entries that were on the disk before the first record count as inherited", () => {
  const inherited = new Map<number, boolean | undefined>();
  const machine = (): Composite => {
    const composite = program("", 0).machine!(1);
    const step = composite.step.bind(composite);
    composite.step = (batch, reply, place) => {
      inherited.set(place!.slot, place!.isInherited);
      step(batch, reply, place);
    };
    return composite;
  };
  const cluster = afterOneCommand({ nodes: 1, machine });
  const oldSlot = cluster.replicas[0]!.state().appliedTo;
  restartAll(cluster, { nodeJs: "22.1.0" });
  cluster.client().open().appended("b");
  restartAll(cluster, { nodeJs: "22.1.0" });
  assert.deepEqual(new Set(inherited.values()), new Set([true, false]));
  for (const [slot, isInherited] of inherited) assert.equal(isInherited, slot <= oldSlot, `slot ${slot}`);
});
