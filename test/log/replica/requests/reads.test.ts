import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { encodeCbor } from "@quorate/base";
import { LOG_LIMITS } from "@quorate/log";
import { compose, KEY_RESERVED, Reader, type ReadLevel } from "@quorate/machine";
import type { Engine } from "@quorate/paxos";
import { ReadScheduler } from "../../../../packages/log/src/host/read-scheduler.ts";
import { CallbackQueue } from "../../../../packages/log/src/replica/context/callback-queue.ts";
import { Reads } from "../../../../packages/log/src/replica/requests/reads.ts";
import { begun } from "../../../machine/begun.ts";
import { words } from "../../memory-cluster.ts";
import { callbacks, errorOf } from "../fakes.ts";

const UNLIMITED = { runNow: (run: () => number) => run() >= 0, isCrowdedByOthers: () => false };

/** The reads of a replica, with an engine, clock and state that the test controls. */
class Bench {
  readonly told: string[] = [];
  readonly asked: [number, boolean][] = [];
  readonly answers = new CallbackQueue(() => undefined);
  appliedTo = 10;
  leaseEndsMs = 1_000;
  nowMs = 0;
  isReadable = true;
  readonly turns: ReadScheduler;
  readonly reads: Reads;
  readonly #engine: Engine;

  constructor(answerBytesPerTurn: number = LOG_LIMITS.answerBytesPerTurn) {
    const composite = begun(compose([words]));
    let lastToken = 0;
    this.#engine = { read: (token: number, lease: boolean) => this.asked.push([token, lease]) } as unknown as Engine;
    this.turns = new ReadScheduler({ nowMs: () => this.nowMs }, answerBytesPerTurn, () => undefined);
    this.reads = new Reads({
      turns: this.turns,
      isReadable: () => this.isReadable,
      group: 1,
      limits: { ...LOG_LIMITS, readsMax: 5, readWaitMs: 100, answerBytesPerTurn },
      callbacks: this.answers,
      composite: () => composite,
      appliedTo: () => this.appliedTo,
      leader: () => 3,
      nextToken: () => (lastToken += 1),
      isLeaseValid: (validUntilMs) => this.leaseEndsMs >= validUntilMs,
      observer: null,
    });
  }

  add(name: string, level: ReadLevel, minRevision: number = 0, reader?: Reader): void {
    const query = encodeCbor(null);
    reader?.waitFor(query);
    this.reads.add(level, minRevision, "words", query, this.nowMs, (error) => {
      this.told.push(error === null ? name : `${name} ${error.code}`);
    });
  }

  /** Runs one turn, and returns the reads that completed in it. */
  turn(): readonly string[] {
    this.told.length = 0;
    this.reads.requestReadIndexes(this.#engine, this.nowMs);
    this.reads.answerReady(this.nowMs);
    this.turns.endTurn();
    this.answers.flush();
    return [...this.told];
  }
}

describe("reads", () => {
  it("A turn makes only so many bytes of answers, and the other reads are answered in the next ones.", () => {
    const bench = new Bench(1);
    for (const name of ["a", "b", "c"]) bench.add(name, "linearizable");
    bench.turn();
    bench.reads.handleReadIndex({ token: 1, bound: 10, validUntilMs: Infinity });
    for (const name of ["a", "b", "c"]) {
      assert.deepEqual(bench.turn(), [name]);
      assert.equal(bench.turns.isActive, name !== "c");
    }
    assert.equal(bench.reads.count, 0);
  });

  it("A read that comes after the turn of a bound does not use it.", () => {
    const bench = new Bench();
    bench.add("a", "linearizable");
    bench.turn();
    bench.add("b", "linearizable");
    bench.reads.handleReadIndex({ token: 1, bound: 10, validUntilMs: Infinity });
    assert.deepEqual(bench.turn(), ["a"]);
    assert.deepEqual(bench.asked, [
      [1, false],
      [2, false],
    ]);
  });

  it("A lease that ended before the reply leaves is not used: the read asks for a bound instead.", () => {
    const bench = new Bench();
    bench.add("a", "lease");
    bench.turn();
    bench.reads.handleReadIndex({ token: 1, bound: 10, validUntilMs: 1_001 });
    assert.deepEqual(bench.turn(), []);
    assert.ok(bench.reads.hasUnrequestedReads);
    assert.equal(bench.reads.leasesLost, 1);
    bench.turn();
    assert.deepEqual(bench.asked.at(-1), [2, false]);
    bench.reads.handleReadIndex({ token: 2, bound: 10, validUntilMs: Infinity });
    assert.deepEqual(bench.turn(), ["a"]);
  });

  it("A read whose bound is not applied in time is refused: a replica that was removed may never learn what is chosen.", () => {
    const bench = new Bench();
    bench.add("a", "linearizable");
    bench.turn();
    bench.reads.handleReadIndex({ token: 1, bound: 12, validUntilMs: Infinity });
    bench.nowMs = 99;
    assert.deepEqual(bench.turn(), []);
    bench.nowMs = 100;
    assert.deepEqual(bench.turn(), ["a NO_LEADER"]);
    assert.equal(bench.reads.count, 0);
    bench.appliedTo = 12;
    assert.deepEqual(bench.turn(), []);
  });
});

it("a replica that stops refuses each waiting read once, whatever it waits for", () => {
  const bench = new Bench();
  const { reads, answers, told } = bench;
  bench.add("confirmed", "linearizable");
  bench.add("requested", "lease");
  bench.turn();
  reads.handleReadIndex({ token: 1, bound: 12, validUntilMs: Infinity });
  for (const levels of [["linearizable", "lease"], ["stale", "session"], []] as const) {
    for (const level of levels) bench.add(level, level);
    reads.refuseAll(errorOf("CLOSED"));
  }
  answers.flush();
  assert.deepEqual(
    [told.sort(), reads.count],
    [["confirmed", "lease", "linearizable", "requested", "session", "stale"].map((name) => `${name} CLOSED`), 0],
  );
});

it("the read index of an empty log is no refusal, and a late one is ignored while other reads wait", () => {
  const bench = new Bench();
  bench.add("late", "linearizable");
  bench.turn();
  bench.nowMs = 100;
  bench.add("first", "linearizable");
  assert.deepEqual(bench.turn(), ["late NO_LEADER"]);
  for (const token of [1, 2]) bench.reads.handleReadIndex({ token, bound: 0, validUntilMs: Infinity });
  assert.deepEqual(bench.turn(), ["first"]);
});

it("a read of a reserved key waits only for the transactions that it first met, and not for ever; a stale read for none", () => {
  const [tries, told] = [[] as number[], [] as string[]];
  const composite = {
    revision: 5,
    query: (_machine: string, _query: unknown, waitsUpTo: number) => {
      tries.push(waitsUpTo);
      if (waitsUpTo > 0) throw KEY_RESERVED;
      return new Uint8Array(0);
    },
  };
  const reads = new Reads({
    limits: { ...LOG_LIMITS, readWaitMs: 100 },
    callbacks,
    turns: UNLIMITED,
    composite: () => composite,
  } as never);
  for (const level of ["stale", "session"] as const)
    reads.add(level, 0, "words", new Uint8Array(0), 0, (error) => told.push(error?.code ?? level));
  reads.answerReady(0);
  composite.revision = 6;
  for (const nowMs of [1, 99]) reads.answerReady(nowMs);
  assert.deepEqual([tries, told], [[0, Infinity, 5], ["stale"]]);
  reads.answerReady(100);
  assert.deepEqual([told, reads.count], [["stale", KEY_RESERVED.code], 0]);
});

it("reads that wait for a reserved key leave room for the read that frees it, and are limited too", () => {
  const told: string[] = [];
  const query = (machine: string) => {
    if (machine === "reserved") throw KEY_RESERVED;
    return new Uint8Array(0);
  };
  const reads = new Reads({
    limits: { ...LOG_LIMITS, readsMax: 1 },
    callbacks,
    turns: UNLIMITED,
    composite: () => ({ revision: 5, query }),
  } as never);
  for (const machine of ["reserved", "reserved", "free"]) {
    reads.add("session", 0, machine, new Uint8Array(0), 0, (error) => told.push(`${machine} ${error?.code ?? "read"}`));
    reads.answerReady(0);
  }
  assert.deepEqual(told, ["reserved OVERLOADED", "free read"]);
  assert.equal(reads.count, 1);
});

describe("a read that waits for its turn", () => {
  /** Each turn answers one read. Returns after the first turn. */
  function startBacklog(names: readonly string[], reader?: Reader): Bench {
    const bench = new Bench(1);
    for (const name of ["first", ...names]) bench.add(name, "stale", 0, reader);
    assert.deepEqual(bench.turn(), ["first"]);
    return bench;
  }

  it("is answered however long it has waited", () => {
    const bench = startBacklog(["late"]);
    bench.nowMs = 60_000;
    assert.deepEqual(bench.turn(), ["late"]);
  });

  it("is dropped if its client has given up", () => {
    const reader = new Reader("a");
    const bench = startBacklog(["b", "c"], reader);
    reader.giveUp();
    assert.deepEqual([bench.turn(), bench.reads.count], [["b DEADLINE", "c DEADLINE"], 0]);
  });

  it("does not see a torn state", () => {
    const bench = startBacklog(["b"]);
    bench.isReadable = false;
    assert.deepEqual(bench.turn(), []);
    bench.isReadable = true;
    assert.deepEqual(bench.turn(), ["b"]);
  });

  it("is refused once if the replica stops", () => {
    const bench = startBacklog(["b"]);
    bench.reads.refuseAll(errorOf("CLOSED"));
    assert.deepEqual([bench.turn(), bench.reads.count], [["b CLOSED"], 0]);
  });

  it("does not keep out the reads of other clients", () => {
    const greedy = new Reader("greedy");
    const bench = startBacklog(["b", "c", "d", "e"], greedy);
    for (const name of ["f", "g"]) bench.add(name, "stale", 0, greedy);
    bench.add("polite", "stale", 0, new Reader("polite"));
    const told = Array.from({ length: 6 }, () => bench.turn()).flat();
    assert.deepEqual(told, ["g OVERLOADED", "b", "polite", "c", "d", "e", "f"]);
  });
});

it("the wait for its turn does not count towards the time that a read may wait for blocks or reserved keys", () => {
  const told: string[] = [];
  const waiting: ((waitedMs: number) => number)[] = [];
  const composite = {
    revision: 5,
    query: () => {
      throw KEY_RESERVED;
    },
  };
  const reads = new Reads({
    limits: { ...LOG_LIMITS, readWaitMs: 100 },
    callbacks,
    turns: { runNow: () => false, add: (_caller: string, run: () => number) => waiting.push(run) },
    isReadable: () => true,
    composite: () => composite,
  } as never);
  reads.add("session", 0, "words", new Uint8Array(0), 0, (error) => told.push(error?.code ?? "read"));
  reads.answerReady(0);
  waiting.pop()!(5_000);
  reads.answerReady(5_099);
  assert.deepEqual(told, []);
  waiting.pop()!(0);
  reads.answerReady(5_100);
  assert.deepEqual(told, [KEY_RESERVED.code]);
});

it("a read that has waited for its turn does not see an older state than before", () => {
  const revisions: number[] = [];
  const waiting: ((waitedMs: number) => number)[] = [];
  const composite = { revision: 5, query: () => new Uint8Array(0) };
  const reads = new Reads({
    limits: LOG_LIMITS,
    callbacks,
    turns: { runNow: () => false, add: (_caller: string, run: () => number) => waiting.push(run) },
    isReadable: () => true,
    composite: () => composite,
  } as never);
  reads.add("stale", 0, "words", new Uint8Array(0), 0, (_error, reply) => revisions.push(reply.revision));
  for (const revision of [3, 5]) {
    composite.revision = 5;
    reads.answerReady(0);
    composite.revision = revision;
    waiting.pop()!(0);
  }
  assert.deepEqual(revisions, [5]);
});
