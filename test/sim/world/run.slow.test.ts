import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf, type Fault, FAULT_KINDS, type RunConfig, runOnce, scheduleOf } from "@quorate/sim";
import { releaseTest } from "../../abridged.ts";

const wishes = { seconds: 3, nodes: 3, without: [], plant: "none" } as const;
const calm: RunConfig = { ...configOf(1, wishes), kinds: [], spares: 1, kvClients: 2, lockClients: 2, thinkMs: 50 };
const light: RunConfig = { ...calm, thinkMs: 200, electionTimeoutMs: 150 };

test("without faults every call is answered, nothing is violated, and it is over soon after the load", async () => {
  const result = await runOnce(calm, 1, []);
  assert.equal(result.violation, null);
  assert.ok(result.operations > 50, `${result.operations} operations`);
  assert.ok(result.simulatedMs >= 3000 && result.simulatedMs < 13_000, `${result.simulatedMs} ms`);
});

test("a run ends in a task of its own, so that what weak references keep alive goes with it", async () => {
  let turned = false;
  setImmediate(() => {
    turned = true;
  });
  await runOnce({ ...light, seconds: 1 }, 1, []);
  assert.ok(turned);
});

test("a run under every kind of fault is twice the same, to the byte, and another seed is another run", async () => {
  const config = { ...configOf(4, wishes), kinds: FAULT_KINDS, spares: 1, gapMs: 100 };
  const schedule = scheduleOf(4, config.kinds, config.seconds, config.gapMs);
  const first = await runOnce(config, 4, schedule);
  assert.equal(first.violation, null, first.violation?.witness);
  assert.deepEqual(await runOnce(config, 4, schedule), first);
  assert.notEqual((await runOnce(config, 5, schedule)).hash, first.hash);
});

releaseTest("what happens before a fault does not depend on it", async () => {
  const late: Fault = { kind: "kill", gapMs: 2500, forMs: 100, node: 0, peer: 0, randomBits: 0 };
  const early: Fault = { kind: "kill", gapMs: 1500, forMs: 300, node: 1, peer: 0, randomBits: 0 };
  const hashes = new Set<string>();
  for (const schedule of [[], [late], [early], [early, { ...late, gapMs: 1000 }]]) {
    const result = await runOnce(light, 9, schedule);
    assert.equal(result.violation, null, result.violation?.witness);
    hashes.add(result.hash);
  }
  assert.equal(hashes.size, 4);
});

releaseTest("five nodes agree too", async () => {
  const config = { ...light, nodes: 5, seconds: 4 };
  const faults = [{ kind: "isolate", gapMs: 1500, forMs: 1500, node: 2, peer: 0, randomBits: 5 } as const];
  assert.equal((await runOnce(config, 3, faults)).violation, null);
});
