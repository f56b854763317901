import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { compose, type Composite, fromReducer } from "@quorate/machine";
import { MemoryCluster, type Word, wordsDefinition } from "../../memory-cluster.ts";
import { withLogVersion } from "../../../machine/begun.ts";

type Upgrade = (state: readonly Word[], version: number) => readonly Word[];

const mistake = (): never => assert.fail("a mistake");
const overflow = (): never => overflow();
const shout: Upgrade = (state) => state.map((each) => ({ ...each, word: each.word.toUpperCase() }));

function reducer(upgrade: Upgrade, version: number = 2) {
  return fromReducer({
    ...wordsDefinition,
    version,
    versionMin: 1,
    sessionEndedSince: 1,
    versionFor: () => 1,
    upgrade,
  });
}

/** Its `upgrade` changes the state in place before it calls `then`. */
function handWritten(then: () => void) {
  const { reducer: _reducer, ...definition } = reducer(shout);
  const wrap = (inner) => ({
    apply: (command, at) => inner.apply(command, at),
    query: (query, at) => inner.query(query, at),
    image: () => inner.image(),
    upgrade(at) {
      inner.upgrade(at);
      then();
    },
  });
  return {
    ...definition,
    create: (context) => wrap(definition.create(context)),
    restore(context, version) {
      const restore = definition.restore(context, version);
      return { push: (chunk) => restore.push(chunk), end: () => wrap(restore.end()) };
    },
  };
}

/** Two of three nodes run `release`, and the third is down. The state has the word "a". */
function withOneDown(release: (node: number) => Composite, before?: () => Composite) {
  const cluster = new MemoryCluster(before === undefined ? {} : { machine: before });
  cluster.startAll();
  cluster.awaitLeader();
  const client = cluster.client(600_000).open();
  client.appended("a");
  cluster.settle();
  for (const id of [1, 2, 3]) cluster.kill(id);
  for (const id of [1, 2]) cluster.start(id, false, { machine: release });
  const leader = () => cluster.node(cluster.awaitLeader()).replica!;
  /** Returns the message of the error, or "active". */
  const activate = (): string => {
    const told = [];
    leader().activate(true, (error) => told.push(error?.message ?? "active"));
    cluster.time.until("the activation is answered", () => told.length > 0);
    return told[0];
  };
  const assertServes = (version: number, words: readonly string[]): void => {
    client.appended("b");
    cluster.time.run(3_000);
    for (const id of [1, 2]) {
      const { halt, versions } = cluster.node(id).replica!.state();
      assert.deepEqual([halt, versions.get("words"), cluster.words(id)], [null, version, words], `node ${id}`);
    }
  };
  return { cluster, client, leader, activate, assertServes };
}

for (const { what, machine, version = 2, error = /a mistake/ } of [
  { what: "a reducer throws", machine: reducer(mistake) },
  { what: "a reducer overflows the stack", machine: reducer(overflow), error: /call stack/ },
  { what: "a reducer returns what cannot be stored", machine: reducer(() => [mistake] as never), error: /function/ },
  {
    what: "a reducer throws for the first of two versions",
    machine: reducer((state, to) => (to === 2 ? mistake() : state), 3),
    version: 3,
  },
  { what: "a hand-written machine throws halfway", machine: handWritten(mistake) },
]) {
  test(`with a member down, the old version serves if the upgrade of ${what}, and each leader says why`, () => {
    const { cluster, leader, activate, assertServes } = withOneDown(() => compose([machine]));
    for (let term = 0; term < 2; term++) {
      assert.match(activate(), error);
      const [failure, ...others] = leader().state().upgrade!.failures;
      assert.deepEqual([failure!.machine, failure!.version, others], ["words", version, []]);
      assert.match(failure!.error, error);
      const first = cluster.leader();
      leader().transferTo(3 - first, assert.ifError);
      cluster.awaitLeader(first);
    }
    assertServes(1, ["a", "b"]);
  });
}

for (const [what, machine] of [
  ["a reducer", reducer(shout)],
  ["a hand-written machine", handWritten(() => undefined)],
] as const) {
  test(`an upgrade of ${what} that passes its dry run comes into force`, () => {
    const { activate, assertServes } = withOneDown(() => compose([machine]));
    assert.equal(activate(), "active");
    assertServes(2, ["A", "b"]);
  });
}

test("the dry run sees the commands that were on their way, and is repeated on request", () => {
  const machine = reducer((state) => (state.some(({ word }) => word === "odd") ? mistake() : shout(state)));
  const { cluster, leader, activate, assertServes } = withOneDown(() => compose([machine]));
  cluster.client(3_000).open().append("odd", "own");
  cluster.time.until("the command is proposed", () => leader().state().undecided > 0);
  assert.match(activate(), /a mistake/);
  cluster.time.until("the word has gone with its session", () => !cluster.words(cluster.leader()).includes("odd"));
  assert.equal(activate(), "active");
  assertServes(2, ["A", "b"]);
});

test("the dry run follows the upgrade of the log, whose rules it must obey", () => {
  const composites: Composite[] = [];
  const machine = reducer((state) => (composites.some(({ stops }) => stops!.isInForce) ? mistake() : state));
  const release = (node: number): Composite => (composites[node] = compose([machine]));
  const before = (): Composite => withLogVersion(compose([fromReducer(wordsDefinition)]), 11);
  const { leader, activate, assertServes } = withOneDown(release, before);
  assert.match(activate(), /a mistake/);
  assert.equal(leader().state().versions.get("session"), 12);
  assertServes(1, ["a", "b"]);
});

test("with a member down, a follower on which alone the upgrade throws takes the leader's state", () => {
  let leaderId = 0;
  const release = (node: number): Composite =>
    compose([reducer((state) => (node === leaderId ? shout(state) : mistake()))]);
  const { cluster, activate, assertServes } = withOneDown(release);
  leaderId = cluster.awaitLeader();
  assert.equal(activate(), "active");
  assertServes(2, ["A", "b"]);
  assert.equal(cluster.node(3 - leaderId).problems[0]!.code, "UPGRADE_FAILED");
});

test("with a member down, a room whose upgrade throws fails alone", () => {
  const rooms = (version: number) =>
    keyed(
      fromReducer({
        name: "rooms",
        version,
        versionMin: 1,
        versionFor: () => 1,
        initial: 0,
        apply: (sum: number, amount: number) => [sum + amount, null],
        upgrade: (sum) => (sum === 13 ? mistake() : sum),
      }),
    );
  const words = fromReducer(wordsDefinition);
  const { cluster, leader, activate, assertServes } = withOneDown(
    () => compose([words, rooms(2)]),
    () => compose([words, rooms(1)]),
  );
  const { session } = cluster.client().open();
  let number = 0;
  const add = (room: string, amount: number): string => {
    const told = [];
    leader().submit({ session, number: ++number }, 0, "rooms", encodeCbor([room, amount]), (error) =>
      told.push(error?.code ?? "applied"),
    );
    cluster.time.until("the call is answered", () => told.length > 0);
    return told[0];
  };
  assert.deepEqual([add("odd", 13), add("even", 2), activate()], ["applied", "applied", "active"]);
  assert.deepEqual([add("odd", 1), add("even", 1)], ["MACHINE_FAULT", "applied"]);
  assertServes(1, ["a", "b"]);
});
