import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, QuorateError } from "@quorate/base";
import { compose, type Composite, fromReducer } from "@quorate/machine";
import { type ClusterOptions, MemoryCluster, wordsDefinition } from "../../memory-cluster.ts";
import { withLogVersion } from "../../../machine/begun.ts";
import { notes } from "../../../machine/log-of-machines.ts";

/** What a release does differently. By default, nothing. */
interface Quirks {
  /** Is appended to each stored word. */
  readonly suffix?: string;
  /** Is added to each result of "words". */
  readonly bonus?: number;
  /** Is added to each result of "notes". */
  readonly noteBonus?: number;
  /** The result of a machine that counts as Quorate's own. */
  readonly ownResult?: number;
}

function release({ suffix = "", bonus = 0, noteBonus = 0, ownResult = 0 }: Quirks = {}): Composite {
  const words = fromReducer({
    ...wordsDefinition,
    apply: (state, [, word], { revision }) => [
      [...state, { word: word + suffix, revision, owner: 0 }],
      state.length + 1 + bonus,
    ],
  });
  const counted = fromReducer({ name: notes.name, version: 1, initial: 0, apply: (n) => [n + 1, n + 1 + noteBonus] });
  const own = fromReducer({ name: "kv", version: 1, initial: 0, apply: () => [0, ownResult] });
  return compose([words, counted, own], { auditedOften: ["words", "notes"] });
}

function losingAudits(isLosing: () => boolean): ClusterOptions["transport"] {
  return (network) => {
    const send = network.send.bind(network);
    return Object.assign(network, {
      send(group, from, to, message) {
        if (message.kind !== "audit" || !isLosing()) send(group, from, to, message);
      },
    });
  };
}

class World {
  readonly cluster: MemoryCluster;
  readonly client;
  readonly #session: number;
  #number = 0;

  constructor(options: Partial<ClusterOptions> = {}) {
    this.cluster = new MemoryCluster({ nodes: 1, nodeJs: "26.1.0", machine: () => release(), ...options });
    this.cluster.startAll();
    this.cluster.awaitLeader();
    this.client = this.cluster.client(600_000).open();
    this.#session = this.cluster.client(600_000).open().session;
  }

  get node() {
    return this.cluster.node(1);
  }

  get stopped(): string[] {
    return this.node.replica!.state().stops.map(({ machine }) => machine);
  }

  /** Returns the result, or the code of the error. */
  call(machine: "notes" | "kv"): unknown {
    const told = [];
    const request = { session: this.#session, number: ++this.#number };
    const { replica } = this.cluster.node(this.cluster.awaitLeader());
    replica!.submit(request, 0, machine, encodeCbor(null), (error, reply) =>
      told.push(error?.code ?? decodeCbor(reply.bytes)),
    );
    this.cluster.time.until("the call is answered", () => told.length > 0);
    return told[0];
  }

  /** Uses up the audits that may follow each other, and has `applied` saved. So only the newest record covers the next call. */
  exhaustAudits(): void {
    for (let count = 0; count < 12; count++) this.call("notes");
    this.cluster.time.run(1_100);
    for (let count = 0; count < 12; count++) this.call("notes");
  }

  restart(quirks: Quirks = {}, own: Partial<ClusterOptions> = {}): void {
    this.cluster.kill(1);
    this.cluster.start(1, false, { machine: () => release(quirks), ...own });
    this.cluster.time.run(200);
  }

  resume(machine: string): void {
    const told = [];
    this.node.replica!.resumeMachine(machine, (error) => told.push(error));
    this.cluster.time.until("the machine has resumed", () => told.length > 0);
    assert.deepEqual(told, [null]);
  }

  stop(id: number = 1): void {
    let isClosed = false;
    this.cluster.node(id).host!.close(() => (isClosed = true));
    this.cluster.time.until("the node is closed", () => isClosed);
    this.cluster.kill(id);
  }
}

function afterOneWord(options: Partial<ClusterOptions> = {}): World {
  const world = new World(options);
  world.exhaustAudits();
  world.client.appended("a");
  return world;
}

test("a lone node that is killed right after a reply stops exactly the machine whose result changes", () => {
  const world = afterOneWord();
  world.restart({ bonus: 1 });
  assert.deepEqual(world.stopped, ["words"]);
  assert.throws(() => world.cluster.words(1), { code: "MACHINE_STOPPED", message: /"words".*a replay of the log/ });
  assert.throws(() => world.client.appended("b"), { code: "MACHINE_STOPPED" });
  assert.deepEqual([world.call("notes"), world.call("kv")], [25, 0]);
});

test("a right replay stops nothing, however often the node is killed", () => {
  const world = afterOneWord();
  for (const word of "bcd") {
    world.cluster.words(1);
    world.restart();
    world.client.appended(word);
  }
  assert.deepEqual(world.cluster.words(1), ["a", "b", "c", "d"]);
  assert.deepEqual([...world.node.problems, ...world.node.warnings], []);
});

for (const { what, show } of [
  { what: "a query", show: ({ cluster }: World) => cluster.words(1) },
  { what: "a local read", show: ({ node }: World) => node.replica!.applied.find("words") },
  { what: "a watch", show: (_world: World, watcher) => watcher.pull(1_000) },
]) {
  test(`a state that ${what} has shown is compared, although no result has shown it`, () => {
    const world = new World();
    const watcher = world.cluster.watch(1, 0, () => undefined);
    world.exhaustAudits();
    world.client.appended("a");
    show(world, watcher);
    world.call("notes");
    world.restart({ suffix: "!" });
    assert.deepEqual(world.stopped, ["words"]);
  });
}

test("a larger state is compared while the budget lasts", () => {
  const world = new World();
  world.exhaustAudits();
  for (let count = 0; count < 10; count++) world.client.appended("a".repeat(50_000));
  world.cluster.words(1);
  world.restart({ suffix: "!" });
  assert.deepEqual(world.stopped, ["words"]);
});

test("a lone node answers nothing from a replay that it has not yet compared with its record or a seal", () => {
  for (const { words, waitMs } of [
    { words: 1, waitMs: 0 },
    { words: 40, waitMs: 30_000 },
  ]) {
    const world = new World();
    const { cluster, client } = world;
    world.exhaustAudits();
    for (let count = 0; count < words; count++) client.appended("a".repeat(50_000));
    cluster.time.run(waitMs);
    if (waitMs === 0) {
      client.appended("b");
      cluster.words(1);
    }
    cluster.kill(1);
    cluster.start(1, false, { machine: () => release({ suffix: "!" }) });
    cluster.time.until("the replica is open", () => world.node.replica !== null);
    const [asked, called] = [[], []];
    cluster.time.until("the machine is stopped", () => {
      if (asked.length < 200) asked.push(cluster.ask(1, "stale"));
      if (called.length === 0 && cluster.leader() === 1) called.push(client.append("c"));
      return world.stopped.length > 0;
    });
    cluster.time.run(100);
    const shown = asked.flat().filter((answer) => !(answer instanceof QuorateError) && answer.bytes.length > 1);
    assert.deepEqual([shown.length, called[0].error?.code], [0, "MACHINE_STOPPED"], `${words} words`);
  }
});

test("while a machine is refuted, its record stays for the old code, and that of the others goes on", () => {
  const world = afterOneWord();
  for (let start = 1; start <= 2; start++) {
    world.restart({ bonus: 1 });
    assert.deepEqual([world.call("notes"), world.node.replica!.state().keeper], [24 + start, 0]);
    world.cluster.time.run(1_500);
  }
  world.restart();
  world.cluster.time.until("the dispute is settled", () => world.node.replica!.state().keeper === null);
  world.resume("words");
  assert.deepEqual([world.client.appended("b"), world.stopped], [2, []]);

  const other = new World();
  other.client.appended("a");
  other.restart({ bonus: 1 });
  other.call("notes");
  other.restart({ noteBonus: 1 });
  assert.deepEqual(other.stopped, ["words", "notes"]);
  assert.equal(other.node.replica!.state().halt, null);
});

test("after a resume, the replayed state counts, and the old code is refuted", () => {
  const world = afterOneWord();
  world.cluster.words(1);
  world.restart({ suffix: "!", bonus: 1 });
  // Without a checkpoint, only the record can tell the two releases apart.
  world.node.disk.fault = ({ kind, path }) =>
    kind === "rename" && path.startsWith("snapshot/") ? { kind: "stall", position: 0 } : null;
  world.resume("words");
  assert.equal(world.client.appended("b"), 3);
  world.restart({ suffix: "!", bonus: 1 });
  assert.deepEqual([world.stopped, world.cluster.words(1)], [[], ["a!", "b!"]]);
  world.restart();
  assert.deepEqual(world.stopped, ["words"]);
});

test("with three nodes, the saved record stops the machine where no seal would", () => {
  const world = new World({ nodes: 3, transport: losingAudits(() => true) });
  world.client.appended("a");
  world.cluster.time.run(1_500);
  for (const id of [1, 2, 3]) world.cluster.kill(id);
  for (const id of [1, 2, 3]) world.cluster.start(id, false, { machine: () => release({ bonus: 1 }) });
  world.cluster.time.run(3_000);
  assert.deepEqual([world.stopped, world.node.replica!.state().keeper, world.call("notes")], [["words"], 0, 1]);
});

test("a replay that differs in no machine of the application halts, until the old release is back", () => {
  const world = new World();
  world.exhaustAudits();
  world.call("kv");
  world.client.appended("a");
  for (let start = 0; start < 2; start++) {
    world.restart({ ownResult: 1 });
    assert.deepEqual([world.node.replica!.state().halt?.code, world.stopped], ["DIVERGED", []]);
    world.cluster.time.run(1_500);
  }
  world.restart();
  assert.deepEqual(world.cluster.words(1), ["a"]);
});

test("whatever a power cut leaves of the record, it refutes no right replay", () => {
  for (const keptShare of [0, 0.05, 1]) {
    const world = afterOneWord();
    for (const word of "bc") {
      world.cluster.words(1);
      world.cluster.powerLoss([1], () => keptShare);
      world.restart();
      world.client.appended(word);
    }
    assert.deepEqual([world.cluster.words(1), world.node.problems], [["a", "b", "c"], []]);
  }
});

test("if the newest record is torn, the one before it counts", () => {
  for (const position of [20, 532]) {
    const world = afterOneWord();
    world.client.appended("b");
    world.node.disk.flipBit("acknowledged", position, 0);
    world.restart({ bonus: 1 });
    assert.deepEqual(world.stopped, ["words"]);
  }
});

test("a record of entries that the log has lost does not refute those that take their slots", () => {
  const world = new World();
  world.exhaustAudits();
  const older = world.node.disk.copy();
  world.client.appended("lost");
  const record = world.node.disk.bytes("acknowledged");
  world.cluster.kill(1);
  world.node.disk = older;
  older.overwrite("acknowledged", 0, record);
  world.restart();
  for (const word of "ab") world.client.appended(word);
  world.cluster.powerLoss([1], () => 0);
  world.restart();
  assert.deepEqual([world.cluster.words(1), world.node.problems], [["a", "b"], []]);
});

test("a node whose disk fails to take the record warns once, and serves", () => {
  const world = new World();
  world.node.disk.fault = ({ path }) => (path === "acknowledged" ? { kind: "error", position: 0 } : null);
  for (const word of "ab") world.client.appended(word);
  assert.equal(world.node.warnings.length, 1);
  assert.match(world.node.warnings[0]!, /"acknowledged" cannot be written/);
});

test("on a disk without writeNow, the record follows a second later", () => {
  const world = new World();
  Object.assign(world.node.disk, { writeNow: undefined });
  world.restart();
  world.client.appended("a");
  world.cluster.time.run(1_100);
  world.restart({ bonus: 1 });
  assert.deepEqual(world.stopped, ["words"]);
});

test("only a lone voter writes before its reply, and only for a machine of the application", () => {
  const countWrites = (nodes: number, machine: "notes" | "kv"): number => {
    const world = new World({ nodes });
    let count = 0;
    for (const { disk } of world.cluster.nodes.values())
      disk.fault = ({ path }) => {
        if (path === "acknowledged") count++;
        return null;
      };
    for (let calls = 0; calls < 5; calls++) world.call(machine);
    return count;
  };
  assert.deepEqual([countWrites(1, "notes"), countWrites(1, "kv"), countWrites(3, "notes")], [5, 0, 0]);
});

test("until the log can stop machines, the record keeps the format that 0.9.0 reads", () => {
  const world = new World({ machine: () => withLogVersion(release(), 11) });
  const readVersion = (): number => world.node.disk.bytes("applied")[4]!;
  world.client.appended("a");
  world.cluster.time.run(1_500);
  assert.deepEqual([readVersion(), world.node.disk.paths().includes("acknowledged")], [1, false]);
  world.restart();
  world.cluster.time.run(1_500);
  assert.deepEqual([readVersion(), world.cluster.words(1), world.node.problems], [2, ["a"], []]);
});

for (const differsIn of ["result", "state", "nothing"]) {
  test(`a rebuilt state that differs in ${differsIn} ${differsIn === "nothing" ? "goes on" : "stops its machine"}`, () => {
    let runs = 0;
    const overflow = (): never => overflow();
    const words = fromReducer({
      ...wordsDefinition,
      apply(state, [, word], { revision }) {
        const run = word === "a" ? ++runs : 0;
        return [
          [...state, { word, revision, owner: differsIn === "state" ? run : 0 }],
          differsIn === "result" ? run : 0,
        ];
      },
      // Only a rebuild can take back the part of such a step that has run.
      sessionEnded: (state, session) => (state.length > 0 && session === ending ? overflow() : state),
    });
    let ending = 0;
    const world = new World({ machine: () => compose([words, notes], { auditedOften: ["words", "notes"] }) });
    world.client.appended("a");
    world.cluster.words(1);
    world.client.appended("b");
    ending = world.cluster.client(2_000).open().session;
    world.cluster.time.until("it has rebuilt", () => world.node.replica!.status().counters["states-rebuilt"] === 1);
    world.cluster.time.run(1_000);
    assert.deepEqual(world.stopped, differsIn === "nothing" ? [] : ["words"]);
    world.client.renew();
  });
}

for (const { what, isConfirmed, restartsAll } of [
  { what: "objects after a clean restart, and is the keeper", isConfirmed: false, restartsAll: false },
  { what: "is the keeper after a clean restart of all nodes", isConfirmed: false, restartsAll: true },
  {
    what: "does not object after a clean restart, if an audit has confirmed that",
    isConfirmed: true,
    restartsAll: false,
  },
]) {
  test(`a node that has answered ${what}`, () => {
    const first = new World({ nodes: 3 }).cluster.leader();
    let losesAudits = !isConfirmed;
    let suffix = isConfirmed ? "" : "!";
    const transport = losingAudits(() => losesAudits);
    const world = new World({
      nodes: 3,
      transport,
      machine: (node) => release({ suffix: node === first ? suffix : "" }),
    });
    const { cluster } = world;
    world.client.appended("a");
    cluster.time.run(isConfirmed ? 2_000 : 100);
    const restarted = restartsAll ? [1, 2, 3] : [first];
    for (const id of restarted) world.stop(id);
    for (const id of restarted) if (id !== first) cluster.start(id);
    cluster.awaitLeader(first);
    suffix = "!";
    cluster.start(first);
    cluster.time.until("it has started", () => cluster.node(first).replica !== null);
    losesAudits = false;
    if (isConfirmed) world.client.appended("b");
    else world.call("notes");
    cluster.time.run(10_000);
    assert.deepEqual(world.stopped, isConfirmed ? [] : ["words"]);
    if (!isConfirmed) {
      const told = [];
      cluster.node(cluster.leader()).replica!.resumeMachine("words", (error) => told.push(error));
      cluster.time.until("the machine has resumed", () => told.length > 0);
      cluster.time.run(500);
    }
    for (const id of [1, 2, 3]) assert.deepEqual(cluster.words(id), isConfirmed ? ["a", "b"] : ["a!"]);
  });
}
