import assert from "node:assert/strict";
import { test } from "node:test";
import type { PeerMessage, Transport } from "@quorate/log";
import { compose, fromReducer } from "@quorate/machine";
import { MemoryCluster, wordsDefinition } from "../../memory-cluster.ts";

/** Version 1 takes words of one letter, and version 2 any. Both turn "@" into the date. */
function release(version: number, onCheck: (word: string) => void = () => {}) {
  const checkCommand = (command) => {
    onCheck(command[1]);
    if (version === 1 && command[1].length > 1) throw new TypeError("too long");
    return command[1] === "@" ? ["append", String(Date.now())] : command;
  };
  const versions = { version, versionMin: 1, versionFor: () => 1, sessionEndedSince: 1 };
  return compose([fromReducer({ ...wordsDefinition, ...versions, checkCommand })]);
}

/** Node 1 leads. The old nodes' opinions are lost while `link.isLossy` is set, and late by `link.delayMs`. */
function startMixed(versions: readonly number[]) {
  const link = { isLossy: false, delayMs: 0 };
  const transport = (network: Transport): Transport =>
    new Proxy(network, {
      get(target, key) {
        const value = target[key];
        if (typeof value !== "function") return value;
        return (...values) => {
          const isOpinion = key === "send" && values.some((each: PeerMessage) => each?.kind === "opinion");
          if (!isOpinion) return value.apply(target, values);
          if (!link.isLossy) cluster.time.after(link.delayMs, () => value.apply(target, values));
        };
      },
    });
  const cluster = new MemoryCluster({ machine: () => release(1), transport });
  cluster.startAll();
  cluster.awaitLeader();
  for (const [index, version] of versions.entries()) {
    cluster.kill(index + 1);
    cluster.start(index + 1, false, { machine: () => release(version) });
    cluster.time.run(2_000);
  }
  cluster.node(cluster.awaitLeader()).replica!.transferTo(1, () => {});
  cluster.time.until("node 1 leads", () => cluster.leader() === 1);
  return { cluster, link, client: cluster.client().open() };
}

test("each replica checks a valid command once, and only the leader checks an invalid one", () => {
  const checked: string[] = [];
  const cluster = new MemoryCluster({ machine: (node) => release(1, (word) => checked.push(`${word} on ${node}`)) });
  cluster.startAll();
  const leader = cluster.awaitLeader();
  const client = cluster.client().open();
  client.appended("a");
  assert.throws(() => client.appended("long"), { code: "BAD_COMMAND", message: /too long/ });
  cluster.settle();
  assert.deepEqual(checked.sort(), ["a on 1", "a on 2", "a on 3", `long on ${leader}`]);
});

test("a check that reads the clock gives every replica the time of the step", () => {
  const { cluster, client } = startMixed([2, 1, 1]);
  // The opinion takes a round trip, so the batch has a later time than its review.
  client.appended("@");
  cluster.settle();
  assert.deepEqual(cluster.words(1), cluster.words(2));
});

test("a delayed copy of a rejected request is not applied after the upgrade", () => {
  const { cluster, client } = startMixed([2, 2, 1]);
  assert.throws(() => client.appended("long"), { code: "NOT_ACTIVE" });
  cluster.kill(3);
  cluster.start(3, false, { machine: () => release(2) });
  cluster.time.until("version 2 is in force", () => cluster.node(1).replica!.state().versions.get("words") === 2);
  const told = client.copy(client.outcomes[0]!, 1);
  cluster.time.until("the copy is answered", () => told.length > 0);
  assert.equal(told[0].code, "NOT_ACTIVE");
  assert.equal(client.appended("long"), 1);
});

test("the leader waits only once for a silent old minority", () => {
  const { cluster, link, client } = startMixed([2, 2, 1]);
  link.isLossy = true;
  client.appended("a");
  const outcome = client.append("b");
  cluster.time.run(50);
  assert.notEqual(outcome.reply, null);
});

test("the leader does not decide without an old majority, and asks it again", () => {
  const { cluster, link, client } = startMixed([2, 1, 1]);
  link.isLossy = true;
  const outcome = client.append("long");
  cluster.time.run(5_000);
  link.isLossy = false;
  cluster.time.until("the request is settled", () => (outcome.reply ?? outcome.error) !== null);
  assert.equal(outcome.error?.code, "NOT_ACTIVE");
});

test("an old release that replays a command which only the new one has accepted waits for that release", () => {
  const cluster = new MemoryCluster({ machine: () => release(1) });
  cluster.startAll();
  cluster.awaitLeader();
  const client = cluster.client().open();
  const restart = (version: number) => {
    for (const id of cluster.nodes.keys()) cluster.kill(id);
    for (const id of [1, 2]) cluster.start(id, false, { machine: () => release(version) });
    cluster.time.run(5_000);
  };
  restart(2);
  client.appended("long");
  restart(1);
  for (const id of [1, 2]) assert.match(cluster.node(id).replica!.state().halt!.message, /Start the newer release/);
  restart(2);
  assert.deepEqual(
    cluster.read(1, "linearizable").map(({ word }) => word),
    ["long"],
  );
});

test("the leader soon does without an old minority that answers, but slowly", () => {
  const { cluster, link, client } = startMixed([2, 2, 1]);
  link.delayMs = 350;
  for (const word of "abcd") client.appended(word);
  const outcome = client.append("e");
  cluster.time.run(50);
  assert.notEqual(outcome.reply, null);
});

test("an operator who names a review lets its command into the log, where its check has a number", () => {
  const checked: string[] = [];
  const cluster = new MemoryCluster({ machine: (node) => release(1, () => checked.push(`on ${node}`)) });
  for (const id of cluster.nodes.keys())
    cluster.start(id, false, { replica: { skippedSteps: [{ slot: 3, index: 0 }] } });
  cluster.awaitLeader();
  const client = cluster.client().open();
  assert.throws(() => client.appended("long"), { code: "BAD_COMMAND" });
  cluster.settle();
  assert.deepEqual(checked.sort(), ["on 1", "on 2", "on 3"]);
  assert.equal(client.appended("a"), 1);
});
