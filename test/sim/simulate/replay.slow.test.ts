import assert from "node:assert/strict";
import { test } from "node:test";
import { RELEASE } from "@quorate/base";
import { fromReducer } from "quorate";
import { findFailure } from "quorate/sim";

const SMALL = { faults: [], seeds: 3, seconds: 0, nodes: 1, shrinkSeconds: 0 };
const viaJson = (value) => JSON.parse(JSON.stringify(value));
const unnamed = (saved) => viaJson({ ...saved, release: undefined, build: undefined });

async function simulated(options) {
  const printed = [];
  const result = await findFailure({ ...options, print: (text) => printed.push(text) });
  return { ...result, notice: printed.find((text) => text.includes("cannot be repeated exactly")) };
}

/** A client writes "a", which must end with the value 1. */
function writer(write) {
  const check = async (q) => ((await q.kv.get("a"))?.text === "1" ? null : '"a" is not 1');
  return {
    ...SMALL,
    settleSeconds: 0,
    clients: [
      async (q) => {
        await write(q).catch(() => 0);
      },
    ],
    invariants: [check],
  };
}

test("a replay counts as passed only if this build has saved it", async () => {
  const [wrong, mended] = [2, 1].map((by) => writer((q) => q.kv.increment("a", by)));
  const { replay } = (await simulated(wrong)).failure;
  assert.equal(replay.release, RELEASE);
  assert.match(replay.build, /^[\da-f]{16}\b/u, "the package knows the digest of its code");
  const own = await simulated({ ...mended, replay: viaJson(replay) });
  assert.deepEqual([own.failure, own.runs, own.notice], [null, 1, undefined]);

  for (const { saved, why } of [
    { saved: { seed: 1, faults: [], calls: ["1:1"] }, why: /names no release/u },
    { saved: unnamed(replay), why: /names no release/u },
    { saved: { ...replay, release: "0.0.1" }, why: /Quorate 0\.0\.1 has saved it/u },
    { saved: { ...replay, build: "other" }, why: /another build/u },
  ]) {
    const passed = await simulated({ ...mended, replay: saved });
    assert.deepEqual([passed.failure, passed.runs], [null, SMALL.seeds]);
    assert.match(passed.notice, why);
    const { failure, runs, notice } = await simulated({ ...wrong, replay: saved });
    assert.deepEqual([failure.invariant, runs, failure.replay.build], ["U1", 1, replay.build]);
    assert.match(notice, /It still fails/u);
    assert.doesNotMatch(failure.text, /does not fail each time/u);
  }
});

test("a replay whose calls the clients no longer make neither passes a wrong fix nor fails a right one", async () => {
  const { replay } = (await simulated(writer((q) => q.kv.increment("a", 2)))).failure;
  const saved = { ...replay, calls: ["1: kv.increment 1 #1"] };
  const right = await simulated({ ...writer((q) => q.kv.put("a", "1")), replay: saved });
  assert.deepEqual([right.failure, right.runs], [null, SMALL.seeds]);
  assert.match(right.notice, /have not made its call "1: kv\.increment 1 #1"/u);
  const isAbsent = async (q) => ((await q.kv.get("a")) ? '"a" exists' : null);
  const wrong = await simulated({ ...writer((q) => q.kv.put("a", "1")), invariants: [isAbsent], replay: saved });
  assert.equal(wrong.failure.witness, '"a" exists');
});

test("the search finds the bug of a machine that the replay of another release misses", async () => {
  const machine = fromReducer({ name: "total", version: 1, initial: 0, apply: (sum, by) => [sum + by, null] });
  const options = {
    ...SMALL,
    machines: [machine],
    seconds: 0.1,
    settleSeconds: 0,
    clients: [
      async (q) => {
        await q
          .machine(machine)
          .call(-1)
          .catch(() => 0);
      },
    ],
    invariants: [async (q) => ((await q.machine(machine).read(null)) < 0 ? "negative" : null)],
  };
  const found = (await simulated(options)).failure;
  const noCall = unnamed({ ...found.replay, calls: [] });
  const asFile = { format: 2, machines: found.machines, invariant: "U1", seed: found.seed, hash: "0", replay: noCall };
  for (const replay of [noCall, asFile]) {
    const { failure, notice } = await simulated({ ...options, replay });
    assert.equal(failure.witness, "negative");
    assert.match(notice, /names no release.*ordinary search/u);
  }
});
