import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decodeCbor, encodeCbor, type QuorateError } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { compose, fromReducer, SESSION_MACHINE, sessionCommands, type ReducerDefinition } from "@quorate/machine";
import { type ClusterOptions, MemoryCluster, type Word, type WordCommand, wordsDefinition } from "../memory-cluster.ts";
import type { Outcome } from "../test-client.ts";

type Words = ReducerDefinition<readonly Word[], WordCommand, number>;
type Functions = Partial<Pick<Words, "checkCommand" | "sessionEnded" | "timer">>;

function overflow(): never {
  throw new RangeError("Maximum call stack size exceeded");
}

/** A cluster in which the word "bad" exhausts the stack of the nodes in `failing`. */
class Scene extends MemoryCluster {
  readonly failing: Set<number>;
  /** The nodes that have completed `apply` for "bad". */
  readonly completed: Set<number>;

  constructor(failingNodes: readonly number[], options: Partial<ClusterOptions> = {}, more: Functions = {}) {
    const failing = new Set(failingNodes);
    const completed = new Set<number>();
    const apply =
      (node: number): Words["apply"] =>
      (state, command, at) => {
        if (command[1] === "bad" && failing.has(node)) overflow();
        if (command[1] === "bad") completed.add(node);
        return wordsDefinition.apply(state, command, at);
      };
    super({
      machine: (node) => compose([fromReducer({ ...wordsDefinition, apply: apply(node), ...more })]),
      ...options,
    });
    this.failing = failing;
    this.completed = completed;
    this.startAll();
    this.awaitLeader();
  }

  get followers(): readonly number[] {
    return [...this.nodes.keys()].filter((id) => id !== this.leader());
  }

  restart(id: number, own: Partial<ClusterOptions> = {}): void {
    this.kill(id);
    this.start(id, false, own);
    this.time.until(`node ${id} is back`, () => this.node(id).replica !== null);
  }

  haltOf(id: number): QuorateError {
    this.time.until(`node ${id} is halted`, () => (this.node(id).replica!.state().halt ?? null) !== null);
    return this.node(id).replica!.state().halt!;
  }

  /** Returns the option with which an operator skips the step at which node `id` is halted. */
  skipOrder(id: number): Partial<ClusterOptions> {
    const [, slot, index] = String(this.haltOf(id).detail["step"]).split(":").map(Number);
    return { replica: { skippedSteps: [{ slot: slot!, index: index! }] } };
  }

  codeOf(outcome: Outcome): string {
    this.time.until("the request has an outcome", () => outcome.reply !== null || outcome.error !== null);
    return outcome.error?.code ?? "applied";
  }

  assertAllHave(words: readonly string[]): void {
    this.settle();
    for (const { id, replica, failures } of this.nodes.values()) {
      assert.deepEqual(failures, []);
      if (replica !== null) assert.deepEqual(this.words(id), words, `node ${id}`);
    }
    assert.equal(new Set(this.replicas.map((replica) => replica.state().digest)).size, 1);
  }
}

describe("a step that exhausts the stack", () => {
  for (const nodes of [1, 3]) {
    it(`is skipped if it fails on all of ${nodes} replicas, and stays skipped after restarts`, () => {
      const scene = new Scene([1, 2, 3], { nodes });
      const leader = scene.leader();
      const client = scene.client().open();
      const outcomes = ["a", "bad", "b", "bad", "c"].map((word) => client.append(word));
      const codes = outcomes.map((outcome) => scene.codeOf(outcome));
      assert.deepEqual(codes, ["applied", "MACHINE_FAULT", "applied", "MACHINE_FAULT", "applied"]);
      assert.equal(scene.leader(), leader);
      assert.match(scene.node(1).problems[0]!.message, /apply of machine "words" \(request 2 of session \d+\) failed/);
      scene.failing.clear();
      for (const id of scene.nodes.keys()) scene.restart(id);
      client.appended("d");
      scene.assertAllHave(["a", "b", "c", "d"]);
      assert.equal(scene.completed.size, 0);
    });
  }

  const places: Readonly<Record<string, Functions>> = {
    checkCommand: {
      checkCommand: (value) => ((value as WordCommand)[1] === "x" ? overflow() : (value as WordCommand)),
    },
    sessionEnded: { sessionEnded: overflow },
    fire: { timer: { dueMs: (state) => (state.at(-1)?.word === "a" ? 0 : Infinity), fire: overflow } },
  };
  for (const [place, functions] of Object.entries(places)) {
    it(`is skipped in ${place}`, () => {
      const scene = new Scene([], {}, functions);
      const client = scene.client().open();
      scene.client(1_000).open();
      client.appended("a");
      if (place === "checkCommand") assert.equal(scene.codeOf(client.append("x")), "MACHINE_FAULT");
      scene.time.run(3_000);
      client.appended("b");
      scene.assertAllHave(["a", "b"]);
      for (const replica of scene.replicas) assert.ok(replica.status().counters["steps-skipped"]! >= 1);
    });
  }

  for (const upgrade of [overflow, (): never => assert.fail("a mistake")]) {
    it(`leaves the old version in force if the upgrade ${upgrade === overflow ? "overflows" : "throws"}`, () => {
      const scene = new Scene([]);
      const client = scene.client().open();
      client.appended("a");
      const release = (convert: NonNullable<Words["upgrade"]>): Partial<ClusterOptions> => ({
        machine: () =>
          compose([
            fromReducer({
              ...wordsDefinition,
              version: 2,
              versionMin: 1,
              sessionEndedSince: 1,
              versionFor: () => 1,
              upgrade: convert,
            }),
          ]),
      });
      for (const id of scene.nodes.keys()) scene.restart(id, release(upgrade));
      scene.time.run(5_000);
      client.appended("b");
      scene.assertAllHave(["a", "b"]);
      assert.equal(scene.replicas[0]!.state().versions.get("words"), 1);
      for (const id of scene.nodes.keys())
        scene.restart(
          id,
          release((state) => state as readonly Word[]),
        );
      scene.time.until("version 2 is in force", () =>
        scene.replicas.every((each) => each.state().versions.get("words") === 2),
      );
    });
  }

  const minorities: Readonly<Record<string, (scene: Scene) => readonly number[]>> = {
    "a follower": (scene) => scene.followers.slice(1),
    "the leader": (scene) => [scene.leader()],
    "both followers": (scene) => scene.followers,
    "all but one follower": (scene) => [scene.leader(), scene.followers[0]!],
  };
  for (const [who, choose] of Object.entries(minorities)) {
    it(`is applied if it fails on ${who}, who take a snapshot`, () => {
      const scene = new Scene([]);
      for (const id of choose(scene)) scene.failing.add(id);
      const client = scene.client().open();
      client.appended("a");
      assert.equal(client.appended("bad"), 2);
      client.appended("b");
      scene.assertAllHave(["a", "bad", "b"]);
      for (const id of scene.failing) assert.equal(scene.node(id).replica!.status().counters["repairs"], 1);
    });
  }

  it("is not skipped if all replicas fail only when they replay it", () => {
    const scene = new Scene([]);
    const client = scene.client().open();
    client.appended("bad");
    client.appended("a");
    for (const id of scene.nodes.keys()) scene.failing.add(id);
    for (const id of scene.nodes.keys()) scene.kill(id);
    scene.startAll();
    scene.time.run(10_000);
    assert.match(scene.haltOf(1).message, /nodes 1, 2, 3 may have applied it/);
    assert.throws(() => scene.words(scene.replicas[0]!.state().leader || 1), { code: "OUT_OF_RESOURCES" });
    // The retry of one replica succeeds.
    scene.failing.delete(2);
    scene.time.run(10_000);
    client.appended("b");
    scene.assertAllHave(["bad", "a", "b"]);
  });

  it("is not run by a follower before it is on its disk, unless a peer has run it", () => {
    const scene = new Scene([1, 2, 3]);
    const client = scene.client().open();
    const slow = scene.followers[0]!;
    scene.time.run(100);
    scene.failing.delete(slow);
    scene.node(slow).slowSyncMs = 900;
    client.append("a");
    scene.time.run(300);
    assert.deepEqual(scene.words(slow), ["a"]);
    client.append("bad");
    scene.time.run(300);
    assert.equal(scene.completed.size, 0);
  });

  it("is not skipped if only a leader has applied it, whose disk has lost the entry", () => {
    const scene = new Scene([]);
    const client = scene.client().open();
    const leader = scene.leader();
    for (const id of scene.followers) scene.failing.add(id);
    scene.time.run(100);
    scene.node(leader).slowSyncMs = 200;
    assert.equal(client.appended("bad"), 1);
    scene.powerLoss([leader], () => 0);
    scene.node(leader).slowSyncMs = 0;
    scene.failing.add(leader);
    scene.start(leader);
    scene.time.run(10_000);
    for (const replica of scene.replicas) assert.equal(replica.status().counters["steps-skipped"], undefined);
    scene.failing.delete(leader);
    scene.time.run(20_000);
    scene.assertAllHave(["bad"]);
  });

  it("waits for a voter that is down, also across restarts of the others", () => {
    const scene = new Scene([1, 2, 3]);
    const client = scene.client().open();
    scene.settle();
    const [dead, other] = scene.followers as [number, number];
    scene.kill(dead);
    const outcome = client.append("bad");
    assert.match(
      scene.haltOf(other).message,
      new RegExp(`machine "words" \\(request 1 .* node ${dead} may have applied it`),
    );
    assert.equal(scene.codeOf(outcome), "OUT_OF_RESOURCES");
    // A replica that has renounced the step never runs it, even if it could now.
    scene.failing.delete(other);
    scene.restart(other);
    scene.start(dead);
    scene.time.run(3_000);
    client.appended("a");
    scene.assertAllHave(["a"]);
    assert.equal(scene.completed.size, 0);
  });

  it("does not keep a later step from being skipped, if a replica restarts while it waits", () => {
    const scene = new Scene([1, 2, 3]);
    const client = scene.client().open();
    scene.settle();
    const [dead, other] = scene.followers as [number, number];
    scene.kill(dead);
    client.append("bad");
    client.append("bad");
    scene.haltOf(other);
    scene.restart(other);
    scene.start(dead);
    scene.time.run(3_000);
    client.appended("a");
    scene.assertAllHave(["a"]);
  });

  it("is skipped without a dead voter if the operator says so", () => {
    const scene = new Scene([1, 2, 3]);
    const client = scene.client().open();
    const [dead, other] = scene.followers as [number, number];
    scene.kill(dead);
    client.append("bad");
    scene.restart(other, scene.skipOrder(other));
    scene.time.run(5_000);
    client.appended("a");
    scene.assertAllHave(["a"]);
    scene.start(dead);
    scene.time.run(3_000);
    scene.assertAllHave(["a"]);
  });

  it("is not skipped on an operator's order if a peer has applied it", () => {
    const scene = new Scene([]);
    const client = scene.client().open();
    scene.settle();
    const slot = scene.replicas[0]!.state().appliedTo + 1;
    const order = { replica: { skippedSteps: [1, 2, 3, 4].map((index) => ({ slot, index })) } };
    client.appended("a");
    for (const id of scene.followers) scene.restart(id, order);
    scene.time.run(5_000);
    scene.assertAllHave(["a"]);
  });

  it("is not run by a member that joins after it was skipped", () => {
    const scene = new Scene([1, 2, 3], { syncMs: 1 });
    const client = scene.client().open();
    assert.equal(scene.codeOf(client.append("bad")), "MACHINE_FAULT");
    const joiner = scene.add(4);
    scene.start(4, true);
    scene.time.until("node 4 has joined", () => joiner.replica !== null);
    const leader = scene.node(scene.leader()).replica!;
    const { members } = leader.state().membership;
    const added = { node: 4, incarnation: joiner.host!.status().incarnation, zone: 0 };
    leader.changeMembers({ ...members, nonVoters: [added] }, (error) => assert.equal(error, null));
    client.appended("a");
    scene.time.run(3_000);
    scene.assertAllHave(["a"]);
    assert.equal(scene.completed.size, 0);
  });
});

describe("a member that has joined", () => {
  it("gets its state back after a crash, although no earlier member is left to confirm the old entries", () => {
    const scene = new Scene([], { syncMs: 1 });
    const client = scene.client().open();
    client.appended("a");
    const joiner = scene.add(4);
    scene.start(4, true);
    scene.time.until("node 4 has joined", () => joiner.replica !== null);
    const leader = scene.node(scene.leader()).replica!;
    const { members } = leader.state().membership;
    const added = { node: 4, incarnation: joiner.host!.status().incarnation, zone: 0 };
    leader.changeMembers({ ...members, nonVoters: [added] }, (error) => assert.equal(error, null));
    scene.time.run(1_000);
    const joinedAt = leader.state().membership.slot;
    for (const id of [1, 2, 3]) scene.kill(id);
    scene.restart(4);
    scene.time.run(1_000);
    assert.ok(joinedAt > 0 && scene.node(4).replica!.status().appliedTo >= joinedAt);
  });
});

describe("many keys that exhaust the stack in one entry", () => {
  const KEYS = Array.from({ length: 40 }, (_none, index) => index);
  type Room = { readonly index: number; readonly dueMs: number | null; readonly ends: number };

  /** Makes all rooms end at once, and returns the cluster and the rooms in which that has taken effect. */
  function endRooms(cause: string, fails: (node: number, index: number) => boolean) {
    const machine = (node: number) => {
      const end = (room: Room): Room =>
        fails(node, room.index) ? overflow() : { ...room, dueMs: null, ends: room.ends + 1 };
      const room = fromReducer<Room, string, null>({
        name: "words",
        version: 1,
        initial: { index: 0, dueMs: null, ends: 0 },
        apply: (_room, index) => [{ index: Number(index), dueMs: cause === "a timer" ? 1_500 : null, ends: 0 }, null],
        ...(cause === "a timer"
          ? { timer: { dueMs: ({ dueMs }) => dueMs ?? Infinity, fire: end } }
          : { sessionEnded: end }),
      });
      return compose([keyed(room)], { auditedOften: ["words"] });
    };
    const cluster = new MemoryCluster({ machine });
    cluster.startAll();
    const leader = cluster.node(cluster.awaitLeader()).replica!;
    const client = cluster.client(cause === "an expired session" ? 1_000 : 60_000).open();
    for (const index of KEYS) client.append(String(index), `key ${index}` as "append");
    cluster.time.run(100);
    const close = sessionCommands.encodeClose();
    if (cause === "a closed session")
      leader.submit({ session: client.session, number: 99 }, 0, SESSION_MACHINE, close, () => undefined);
    cluster.time.run(6_000);
    const ended = cluster.replicas.map((replica) => {
      const found: number[] = [];
      for (const index of KEYS) {
        const query = encodeCbor({ kind: "ask", key: `key ${index}`, query: null });
        replica.read("stale", 0, "words", query, (error, reply) => {
          assert.ifError(error);
          const { answer } = decodeCbor(reply.bytes) as { answer: Room };
          found.push(...Array.from({ length: answer.ends }, () => index));
        });
      }
      cluster.time.run(10);
      assert.equal(replica.status().counters["diverged"], undefined);
      return found;
    });
    assert.deepEqual(ended, [ended[0], ended[0], ended[0]]);
    assert.equal(new Set(cluster.replicas.map((replica) => replica.state().digest)).size, 1);
    return { cluster, ended: ended[0]! };
  }

  for (const cause of ["a timer", "an expired session", "a closed session"]) {
    it(`are skipped together after ${cause}, without rebuilding the state`, () => {
      const { cluster, ended } = endRooms(cause, (_node, index) => index % 2 === 0);
      assert.deepEqual(
        ended,
        KEYS.filter((index) => index % 2 === 1),
      );
      for (const replica of cluster.replicas) assert.equal(replica.status().counters["states-rebuilt"], undefined);
    });

    it(`leave all replicas alike after ${cause}, if each fails at other keys`, () => {
      const { ended } = endRooms(cause, (node, index) => index % 2 === 0 || index % 3 === node - 1);
      assert.ok(ended.every((index) => index % 2 === 1));
    });
  }
});

it("one order of the operator skips all keys that have failed in its entry, without a dead voter", () => {
  const room = fromReducer({
    name: "words",
    version: 1,
    initial: 0,
    apply: (count: number, _word: string) => [count + 1, count + 1],
    sessionEnded: overflow,
  });
  const scene = new Scene([], { machine: () => compose([keyed(room)]) });
  const [leaving, staying] = [scene.client(1_000).open(), scene.client().open()];
  for (const key of ["a", "b", "c"]) leaving.appended("", key as "append");
  const [dead, other] = scene.followers as [number, number];
  scene.kill(dead);
  scene.restart(other, scene.skipOrder(other));
  scene.time.run(4_000);
  assert.equal(staying.appended("", "c" as "append"), 2);
});
