import assert from "node:assert/strict";
import { test } from "node:test";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { type Lab, labOf } from "./lab.ts";
import type { LabNode } from "./lab-node.ts";
import { majorityOf } from "./nodes.ts";
import { keyed } from "./world.ts";

const TIMEOUT_MS = ENGINE_DEFAULTS.electionTimeoutMs;
const TICK_MS = 10;

/** Returns a number from 0 to below 1 that depends only on `seed` and `key`. */
const draw = (seed: number, key: number): number => keyed(seed, key) / 2 ** 32;

/**
 * Returns whether the process of a node gets no processor time at `nowMs`. It stalls once in every
 * 2 × `stallMs`, for up to `stallMs`.
 */
function isStarved(seed: number, node: number, nowMs: number, stallMs: number): boolean {
  const period = Math.floor(nowMs / (2 * stallMs));
  const startMs = period * 2 * stallMs + draw(seed, node * 100_003 + period) * stallMs;
  const lengthMs = draw(seed, node * 200_003 + period) * stallMs;
  return nowMs >= startMs && nowMs < startMs + lengthMs;
}

/**
 * Advances time on a machine where processes wait for the processor. Messages to a waiting process
 * wait too.
 */
function runBusy(lab: Lab, ms: number, isAway: (node: LabNode) => boolean): void {
  for (const endMs = lab.nowMs + ms; lab.nowMs < endMs;) {
    lab.nowMs += TICK_MS;
    const awake = lab.nodes.filter((node) => node.up && !isAway(node));
    for (const node of awake) {
      node.engine.tick(lab.nowMs);
      lab.turn(node);
    }
    const waiting: typeof lab.wire = [];
    for (let next = lab.wire.shift(); next !== undefined; next = lab.wire.shift()) {
      if (awake.some(({ id }) => id === next.to)) lab.arrive(next);
      else waiting.push(next);
    }
    lab.wire.push(...waiting);
  }
}

/** Returns how often a node became the open leader. */
function leads(lab: Lab): number {
  return lab.nodes.flatMap(({ events }) => events).filter(({ kind }) => kind === "opened").length;
}

test("on a busy machine a leader is deposed at most once, and then leads on", () => {
  for (const stallMs of [200, 350, 500]) {
    for (let seed = 1; seed <= 8; seed++) {
      const lab = labOf(majorityOf(1, 2, 3), { config: { seed } });
      lab.elect();
      const before = leads(lab);
      runBusy(lab, 60_000, ({ id }) => isStarved(seed, id, lab.nowMs, stallMs));
      const more = leads(lab) - before;
      assert.ok(more <= 1, `stalls of up to ${stallMs} ms, seed ${seed}: ${more} more leaders in a minute`);
    }
  }
});

test("after half a calm minute a silent leader is replaced as quickly as before the machine was busy", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const lab = labOf(majorityOf(1, 2, 3), { config: { seed } });
    lab.elect();
    runBusy(lab, 10_000, ({ id }) => isStarved(seed, id, lab.nowMs, 400));
    lab.run(31_000);
    const cut = lab.leader!;
    assert.ok(cut !== null);
    lab.isolate(cut.id);
    const fromMs = lab.nowMs;
    while (lab.nodes.every((node) => node === cut || node.openBallot === 0)) {
      lab.run(TICK_MS);
      assert.ok(lab.nowMs - fromMs <= 3 * TIMEOUT_MS, `seed ${seed}: nobody leads after three timeouts`);
    }
  }
});

test("an outage that is longer than any timeout makes nobody more patient", () => {
  const lab = labOf(majorityOf(1, 2, 3));
  const first = lab.elect();
  lab.isolate(first.id);
  lab.run(60_000);
  lab.cuts.clear();
  lab.run(1_000);
  const second = lab.leader!;
  lab.isolate(second.id);
  lab.run(3 * TIMEOUT_MS);
  assert.ok(lab.nodes.some((node) => node !== second && node.openBallot > 0));
});
