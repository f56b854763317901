import assert from "node:assert/strict";
import { test } from "node:test";
import { ReadScheduler } from "../../../packages/log/src/host/read-scheduler.ts";

/** A node whose clock advances only by the work of reads, and by `otherMs` in each turn. */
class Node {
  nowMs = 0;
  readonly scheduler = new ReadScheduler({ nowMs: () => this.nowMs }, Infinity, () => (this.#isWoken = true));
  #isWoken = false;
  #callers: string[] = [];

  read(caller: string, { ms = 0, bytes = 0, count = 1 }): void {
    const run = (): number => {
      this.nowMs += ms;
      this.#callers.push(caller);
      return bytes;
    };
    for (let index = 0; index < count; index++) if (!this.scheduler.runNow(run)) this.scheduler.add(caller, run);
  }

  /** Returns the callers of the reads that have run since the last turn. */
  turn(otherMs: number = 0): string[] {
    this.nowMs += otherMs;
    this.#isWoken = false;
    this.scheduler.endTurn();
    assert.equal(this.#isWoken, this.scheduler.isActive, "waiting reads, and only they, cause another turn");
    return this.#callers.splice(0);
  }

  /** Returns the callers of the next `count` reads, and of the others in their turns. */
  serve(count: number): string[] {
    const callers: string[] = [];
    while (callers.length < count && this.scheduler.isActive) callers.push(...this.turn());
    return callers;
  }
}

for (const { what, cost, perTurn } of [
  { what: "slow queries with small answers", cost: { ms: 1 }, perTurn: 5 },
  { what: "quick queries with large answers", cost: { bytes: 64 << 10 }, perTurn: 5 },
  { what: "a flood of tiny reads", cost: {}, perTurn: 500 },
])
  test(`a turn runs a bounded number of reads, and all run in the end: ${what}`, () => {
    const node = new Node();
    node.read("a", { ...cost, count: 2_000 });
    const counts: number[] = [];
    while (node.scheduler.isActive) counts.push(node.turn().length);
    assert.ok(Math.abs(Math.max(...counts) - perTurn) <= 1, `${Math.max(...counts)} in one turn`);
    assert.equal(
      counts.reduce((sum, count) => sum + count),
      2_000,
    );
  });

test("turns without reads follow a read that overdraws the budget, but only a few", () => {
  const node = new Node();
  node.read("a", { ms: 1_000, count: 2 });
  const counts = Array.from({ length: 10 }, () => node.turn().length);
  assert.deepEqual(counts, [1, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
});

test("reads keep a share of turns that other work makes long", () => {
  const node = new Node();
  node.read("a", { ms: 1, count: 1_000 });
  node.turn();
  assert.equal(node.turn(100).length, 25);
  assert.equal(node.turn(10_000).length, 50);
});

test("clients get equal shares of the work, however many reads each has sent", () => {
  const node = new Node();
  node.read("costly", { ms: 4, count: 5_000 });
  node.read("cheap", { ms: 1, count: 1_000 });
  const callers = node.serve(500);
  const share = callers.filter((caller) => caller === "cheap").length / callers.length;
  assert.ok(Math.abs(share - 0.8) < 0.02, `${share}`);
  assert.deepEqual(
    node.scheduler.findBusiest().map(({ share: used }) => Math.round(10 * used)),
    [5, 5],
  );
});

test("a polite client never waits for a round of greedy ones, even after a pause of the process has hit its read", () => {
  const node = new Node();
  for (let client = 0; client < 50; client++) node.read(`greedy ${client}`, { ms: 10, count: 20 });
  node.serve(210);
  node.read("polite", { ms: 500 });
  assert.deepEqual(node.serve(1), ["polite"]);
  node.serve(60);
  for (let count = 0; count < 20; count++) {
    node.read("polite", { ms: 0.02 });
    assert.ok(node.serve(5).includes("polite"), `read ${count}`);
  }
  assert.ok(node.scheduler.delayMs > 1_000);
  assert.match(node.scheduler.findBusiest()[0]!.key, /^greedy/u);
});

test("a stream of new connections does not starve an old one", () => {
  const node = new Node();
  node.read("first", { ms: 5 });
  node.read("old", { count: 10 });
  const callers: string[] = [];
  for (let client = 0; client < 40; client++) {
    for (const name of ["a", "b"]) node.read(`${name} ${client}`, { ms: 5 });
    callers.push(...node.turn());
  }
  assert.equal(callers.filter((caller) => caller === "old").length, 10);
});
