import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { encodeCbor } from "@quorate/base";
import { LOG_LIMITS } from "@quorate/log";
import { compose, KEY_RESERVED, type ReadLevel } from "@quorate/machine";
import type { Engine } from "@quorate/paxos";
import { CallbackQueue } from "../../../../packages/log/src/replica/context/callback-queue.ts";
import { Reads } from "../../../../packages/log/src/replica/requests/reads.ts";
import { begun } from "../../../machine/begun.ts";
import { words } from "../../memory-cluster.ts";
import { callbacks, errorOf } from "../fakes.ts";

/** The reads of a replica, with an engine, clock and state that the test controls. */
class Bench {
  readonly told: string[] = [];
  readonly asked: [number, boolean][] = [];
  readonly answers = new CallbackQueue(() => undefined);
  appliedTo = 10;
  leaseEndsMs = 1_000;
  nowMs = 0;
  readonly reads: Reads;
  readonly #engine: Engine;

  constructor(answerBytesPerTurn: number = LOG_LIMITS.answerBytesPerTurn) {
    const composite = begun(compose([words]));
    let lastToken = 0;
    this.#engine = { read: (token: number, lease: boolean) => this.asked.push([token, lease]) } as unknown as Engine;
    this.reads = new Reads({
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

  add(name: string, level: ReadLevel, minRevision: number = 0): void {
    this.reads.add(level, minRevision, "words", encodeCbor(null), this.nowMs, (error) => {
      this.told.push(error === null ? name : `${name} ${error.code}`);
    });
  }

  /** Runs one turn, and returns the reads that completed in it. */
  turn(): readonly string[] {
    this.told.length = 0;
    this.reads.requestReadIndexes(this.#engine, this.nowMs);
    this.reads.answerReady(this.nowMs);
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
      assert.equal(bench.reads.hasPostponedReads, name !== "c");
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
    composite: () => ({ revision: 5, query }),
  } as never);
  for (const machine of ["reserved", "reserved", "free"]) {
    reads.add("session", 0, machine, new Uint8Array(0), 0, (error) => told.push(`${machine} ${error?.code ?? "read"}`));
    reads.answerReady(0);
  }
  assert.deepEqual(told, ["reserved OVERLOADED", "free read"]);
  assert.equal(reads.count, 1);
});
