import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, type QuorateError } from "@quorate/base";
import { keyed, RANGES_ADDRESS, rangesCommands, rangesMachine } from "@quorate/keyed";
import { compose, type Composite, fromReducer, machinesOf, refuse } from "@quorate/machine";
import { POSITIONS } from "@quorate/ranges";
import { recorder, reserve, write } from "../../../machine/keyed-group.ts";
import { type ClusterOptions, MemoryCluster, type Word, wordsDefinition } from "../../memory-cluster.ts";
import { changed, notes } from "../../../machine/log-of-machines.ts";

/** A release that appends `suffix` to each word, and adds `bonus` to each result. Its log also has a healthy machine. */
function release(suffix: string, bonus = 0, second = notes): Composite {
  const words = fromReducer({
    ...wordsDefinition,
    apply: (state, [, word], { revision }) => [
      [...state, { word: word + suffix, revision, owner: 0 }],
      state.length + 1 + bonus,
    ],
  });
  return compose([words, second], { auditedOften: ["words", "notes"] });
}

const readsNodeId = (node: number): Composite => release(String(node));

class World {
  readonly cluster: MemoryCluster;
  readonly client;
  /** The node that led at the start. */
  readonly first: number;
  #noteNumber = 0;
  readonly #noteSession: number;

  constructor(options: Partial<ClusterOptions>) {
    this.cluster = new MemoryCluster(options);
    this.cluster.startAll();
    this.first = this.cluster.awaitLeader();
    this.client = this.cluster.client(600_000).open();
    this.#noteSession = this.cluster.client(600_000).open().session;
  }

  get others(): number[] {
    return [...this.cluster.nodes.keys()].filter((id) => id !== this.first);
  }

  state(id = this.cluster.awaitLeader()) {
    return this.cluster.node(id).replica!.state();
  }

  /** Reads past the stop, as an operator does. */
  words(id: number): string[] {
    const { machine } = machinesOf(this.cluster.node(id).replica!.applied.find()).get("words");
    return machine.shareState().map(({ word }: Word) => word);
  }

  untilStopped(): void {
    const { replicas, time } = this.cluster;
    time.until("the machine is stopped", () => replicas.some((replica) => replica.state().stops.length > 0));
  }

  untilSettled(ms = 10_000): void {
    const isSettled = ({ stops, keeper, isInDoubt, halt }) =>
      stops.length > 0 && keeper === null && !isInDoubt && !halt;
    this.cluster.time.until(
      "the dispute is settled",
      () => this.cluster.replicas.every((each) => isSettled(each.state())),
      ms,
    );
  }

  assertAllHave(words: readonly string[]): void {
    for (const { id, replica } of this.cluster.nodes.values())
      if (replica !== null) assert.deepEqual(this.words(id), words, `node ${id}`);
  }

  /** Calls the healthy machine, and returns how many notes it has. */
  note(): number {
    const told = [];
    const request = { session: this.#noteSession, number: ++this.#noteNumber };
    const { replica } = this.cluster.node(this.cluster.awaitLeader());
    replica!.submit(request, 0, "notes", encodeCbor("x"), (error, reply) =>
      told.push(error ?? decodeCbor(reply.bytes)),
    );
    this.cluster.time.until("the note is answered", () => told.length > 0);
    return told[0];
  }

  resume(): void {
    const told = [];
    this.cluster.node(this.cluster.awaitLeader()).replica!.resumeMachine("words", (error) => told.push(error));
    this.cluster.time.until("the machine has resumed", () => told.length > 0);
    assert.deepEqual(told, [null]);
  }

  restartAll(machine: (node: number) => Composite): void {
    for (const id of this.cluster.nodes.keys()) this.cluster.kill(id);
    for (const id of this.cluster.nodes.keys()) this.cluster.start(id, false, { machine });
    this.cluster.time.run(100);
  }
}

/** Returns a world in which `machine` learns whether its node has led first. */
function withRoles(machine: (isFirst: boolean, node: number) => Composite): World {
  const { first } = new World({});
  const world = new World({ machine: (node) => machine(node === first, node) });
  assert.equal(world.first, first);
  return world;
}

for (const nodes of [2, 3, 5]) {
  test(`a machine that differs on all ${nodes} nodes stops alone, and they keep the state that has answered`, () => {
    const world = new World({ nodes, machine: readsNodeId });
    world.client.appended("a");
    const { revision } = world.client.outcomes[0]!.reply!;
    let notesTaken = 0;
    while (world.state().stops.length === 0) assert.equal(world.note(), ++notesTaken);
    world.untilSettled();
    assert.equal(world.note(), ++notesTaken);
    world.assertAllHave([`a${world.first}`]);
    const [{ machine, cause, revisionFrom, revisionTo }, ...rest] = world.state().stops;
    assert.deepEqual([machine, cause, rest], ["words", "replicas", []]);
    assert.ok(revisionFrom <= revision && revision <= revisionTo, "the stop names the acknowledged revision");
    assert.throws(() => world.client.appended("b"), {
      code: "MACHINE_STOPPED",
      outcome: "not-applied",
      message: /"words"/,
    });
    for (const id of world.cluster.nodes.keys())
      assert.throws(() => world.cluster.words(id), { code: "MACHINE_STOPPED" });
  });
}

test("a machine whose results alone differ is stopped", () => {
  const world = new World({ machine: (node) => release("", node) });
  world.client.appended("a");
  world.untilSettled();
  assert.equal(new Set(world.cluster.replicas.map((replica) => replica.state().digest)).size, 1);
});

test("a follower that has answered nobody takes the majority's state, and the machine goes on", () => {
  const odd = new World({}).others[0]!;
  const world = new World({ machine: (node) => release(node === odd ? "!" : "") });
  world.client.appended("a");
  world.cluster.time.run(5_000);
  for (const { id, problems } of world.cluster.nodes.values()) {
    assert.deepEqual([world.cluster.words(id), world.state(id).stops], [["a"], []]);
    assert.equal(problems.length, id === odd ? 1 : 0);
  }
  assert.match(world.cluster.node(odd).problems[0]!.message, /the state of machine "words" differs from/);
});

test("a majority does not overrule what the leader has told its callers", () => {
  const world = withRoles((isFirst) => release(isFirst ? "!" : ""));
  world.client.appended("a");
  world.untilSettled();
  world.assertAllHave(["a!"]);
});

for (const [what, machine] of [
  ["agree", (isFirst: boolean) => release(isFirst ? "!" : "")],
  ["differ too", (isFirst: boolean, node: number) => release(isFirst ? "!" : String(node))],
] as const) {
  test(`a node that has answered and then handed over is the keeper, if the others ${what}`, () => {
    const world = withRoles(machine);
    world.client.appended("a");
    world.cluster.node(world.first).replica!.transferTo(world.others[0]!, assert.ifError);
    world.cluster.awaitLeader(world.first);
    assert.deepEqual(world.state().stops, []);
    world.untilSettled();
    world.assertAllHave(["a!"]);
  });
}

test("a leader that returns from a crash with other results than the seal has the machine stopped", () => {
  const world = withRoles((isFirst) => release(isFirst ? "!" : ""));
  world.client.appended("a");
  world.cluster.kill(world.first);
  world.cluster.awaitLeader(world.first);
  world.cluster.time.run(3_000);
  assert.deepEqual(world.state().stops, []);
  world.cluster.start(world.first);
  world.cluster.time.run(100);
  world.untilSettled();
  world.assertAllHave(["a"]);
});

test("two voters that differ stop the machine without the third, which then takes their state", () => {
  const world = new World({ machine: readsNodeId });
  const [dead] = world.others as [number];
  world.cluster.kill(dead);
  world.client.appended("a");
  world.untilSettled();
  world.cluster.start(dead);
  world.cluster.time.run(3_000);
  world.untilSettled();
  world.assertAllHave([`a${world.first}`]);
});

for (const isPaused of [false, true]) {
  test(`the rest goes on if the keeper dies ${isPaused ? "while the others have paused for its snapshot" : "at once"}`, () => {
    const world = new World({ machine: readsNodeId });
    const { cluster } = world;
    world.client.appended("a");
    cluster.time.until("the stop is applied", () => world.others.every((id) => world.state(id).stops.length > 0));
    if (isPaused)
      cluster.time.until("both have paused", () => world.others.every((id) => world.state(id).halt !== null));
    cluster.kill(world.first);
    const diedMs = cluster.time.nowMs;
    world.client.renew();
    assert.ok(cluster.time.nowMs - diedMs < 7_000, "the group serves long before the keeper is given up");
    assert.equal(world.state().keeper, world.first);
    world.untilSettled(20_000);
    const kept = world.words(cluster.awaitLeader());
    cluster.start(world.first);
    cluster.time.run(5_000);
    world.untilSettled();
    world.assertAllHave(kept);
  });
}

test("the keeper's state outlasts its restart, although a replay would give another", () => {
  const world = new World({ machine: readsNodeId });
  const { cluster, first } = world;
  world.client.appended("a");
  world.untilStopped();
  cluster.isolate(first);
  cluster.time.run(200);
  cluster.kill(first);
  cluster.network.healAll();
  cluster.start(first, false, { machine: () => release("?") });
  cluster.time.run(100);
  world.untilSettled();
  world.assertAllHave([`a${first}`]);
});

test("a resumed machine runs from the settled state, and stops again if it still differs", () => {
  const world = new World({ machine: readsNodeId });
  world.client.appended("a");
  world.untilStopped();
  world.resume();
  world.cluster.settle();
  for (const id of world.cluster.nodes.keys()) assert.equal(world.state(id).keeper, null);
  assert.deepEqual(world.cluster.words(world.first), [`a${world.first}`]);
  assert.equal(world.client.appended("b"), 2);
  world.cluster.time.run(1_000);
  world.untilSettled();
  world.assertAllHave([`a${world.first}`, `b${world.first}`]);
});

for (const nodes of [1, 3]) {
  /** All nodes have replayed acknowledged words with changed code. */
  const afterChangedCode = (): World => {
    const world = new World({ nodes, machine: () => release(""), limits: { checkpointEntries: 30 } });
    for (const word of "abc") world.client.appended(word);
    world.cluster.time.run(2_000);
    world.restartAll(() => release("!"));
    return world;
  };

  test(`with ${nodes} nodes, changed code stops its machine before any command, and the old code recovers the state`, () => {
    const world = afterChangedCode();
    assert.throws(() => world.client.appended("d"), {
      code: "MACHINE_STOPPED",
      message: /changed without a new version/,
    });
    for (let count = 1; count <= 50; count++) assert.equal(world.note(), count);
    world.cluster.settle();
    for (const id of world.cluster.nodes.keys())
      assert.deepEqual([world.state(id).keeper, world.state(id).checkpointTo], [0, 0]);
    const last = [...world.cluster.nodes.keys()].at(-1)!;
    world.cluster.kill(last);
    world.cluster.start(last);
    world.cluster.time.run(100);
    world.untilSettled();
    world.assertAllHave(["a", "b", "c"]);
    assert.equal(world.note(), 51);
  });

  test(`with ${nodes} nodes, an operator can accept what the changed code has replayed`, () => {
    const world = afterChangedCode();
    world.untilStopped();
    world.resume();
    world.restartAll(() => release("!"));
    assert.equal(world.client.appended("d"), 4);
    world.cluster.time.run(5_000);
    for (const id of world.cluster.nodes.keys()) assert.deepEqual(world.cluster.words(id), ["a!", "b!", "c!", "d!"]);
  });
}

test("a replica in doubt answers no query of the machine, and its watches end", () => {
  const world = withRoles((isFirst) => release(isFirst ? "!" : ""));
  const { cluster, first } = world;
  const watcher = cluster.watch(first, 0, () => undefined);
  world.client.appended("a");
  cluster.time.until("the leader doubts", () => world.state(first).isInDoubt);
  const { applied } = cluster.node(first).replica!;
  assert.throws(() => applied.find().query("words", encodeCbor(null)), { code: "TOO_STALE" });
  assert.throws(() => watcher.pull(1_000), { code: "CLOSED" });
});

test("once a dispute is settled, the log comes to rest, and each node has reported the stop once", () => {
  const world = new World({ machine: readsNodeId });
  world.client.appended("a");
  world.untilSettled();
  world.cluster.time.run(5_000);
  const listSlots = () => world.cluster.replicas.map((replica) => replica.state().appliedTo);
  const slots = listSlots();
  world.cluster.time.run(60_000);
  assert.deepEqual(listSlots(), slots);
  for (const { problems } of world.cluster.nodes.values())
    assert.equal(problems.filter(({ code }: QuorateError) => code === "MACHINE_STOPPED").length, 1);
});

test("a difference in one of Quorate's own machines stops no machine, and halts the group", () => {
  const machine = (node: number): Composite => {
    const own = fromReducer({ name: "kv", version: 1, initial: 0, apply: () => [0, node] });
    return compose([fromReducer(wordsDefinition), own], { auditedOften: ["words"] });
  };
  const world = new World({ machine });
  const { cluster, client, first } = world;
  client.appended("a");
  cluster
    .node(first)
    .replica!.submit({ session: client.session, number: 9 }, 0, "kv", encodeCbor(null), assert.ifError);
  cluster.time.run(10_000);
  for (const id of cluster.nodes.keys())
    assert.deepEqual([world.state(id).halt?.code, world.state(id).stops], ["DIVERGED", []]);
});

test("a second machine that begins to differ during a dispute is stopped too", () => {
  const machine = (node: number): Composite =>
    release(String(node), 0, fromReducer({ name: "notes", version: 1, initial: 0, apply: () => [node, node] }));
  const world = new World({ machine });
  world.client.appended("a");
  world.untilStopped();
  for (let count = 0; world.state().stops.length < 2; count++) {
    assert.ok(count < 2_000 && world.state().keeper !== null, "it is stopped within the dispute");
    world.note();
  }
  world.untilSettled();
  assert.deepEqual(
    world.state().stops.map((stop) => stop.machine),
    ["words", "notes"],
  );
});

test("if the keeper dies, a voter that has its state is preferred to a leader that has not", () => {
  const world = new World({ nodes: 5, machine: readsNodeId });
  const { cluster, first } = world;
  const [copier, ...rest] = world.others.toReversed() as [number, ...number[]];
  world.client.appended("a");
  cluster.time.until("all have paused", () => world.others.every((id) => world.state(id).halt !== null));
  for (const id of rest) cluster.network.cut(first, id);
  cluster.time.until("one has the keeper's state", () => !world.state(copier).isInDoubt);
  cluster.kill(first);
  cluster.node(cluster.awaitLeader()).replica!.transferTo(rest[0]!, () => undefined);
  world.untilSettled(30_000);
  world.assertAllHave([`a${first}`]);
});

test("replicas do not wait for a keeper that cannot write its snapshot", () => {
  const { first } = new World({});
  const unsaveable = changed(notes, (machine) => {
    const image = machine.image.bind(machine);
    machine.image = () => (isBroken ? assert.fail("no image") : image());
  });
  let isBroken = false;
  const world = new World({ machine: (node) => release(String(node), 0, node === first ? unsaveable : notes) });
  isBroken = true;
  world.client.appended("a");
  world.cluster.time.until("both have paused", () => world.others.every((id) => world.state(id).halt !== null));
  world.cluster.time.until("both go on", () => world.others.every((id) => world.state(id).halt === null), 15_000);
  isBroken = false;
  world.untilSettled(60_000);
  world.assertAllHave([`a${first}`]);
});

test("a replica whose replay ends a transaction differently halts, because its keys may be wrong", () => {
  const program = (isRefusing: boolean) => (): Composite => {
    const rooms = keyed(fromReducer({ ...recorder, apply: (state) => (isRefusing ? refuse("no") : [state, null]) }));
    return compose([rangesMachine([{ from: 0, end: POSITIONS }]), fromReducer(wordsDefinition), rooms], {
      auditedOften: ["rooms"],
    });
  };
  const world = new World({ nodes: 1, machine: program(false) });
  const command = rangesCommands.encode(reserve("t", [write("a", "x")]));
  world.cluster
    .node(1)
    .replica!.submit({ session: world.client.session, number: 9 }, 0, RANGES_ADDRESS, command, assert.ifError);
  world.cluster.time.run(2_000);
  world.restartAll(program(true));
  world.cluster.time.run(10_000);
  assert.equal(world.state(1).halt?.code, "DIVERGED");
});

test("the leader fixes the revisions of a machine with a timer before its first command", () => {
  const machine = (node: number): Composite => {
    const timer = { dueMs: (state) => (node === 1 && state.length > 0 ? 0 : Infinity), fire: () => [] };
    return compose([fromReducer({ ...wordsDefinition, timer }), notes]);
  };
  const world = new World({ machine });
  world.client.appended("a");
  world.note();
  world.cluster.settle();
  assert.equal(new Set(world.cluster.replicas.map((replica) => replica.state().revision)).size, 1);
});
