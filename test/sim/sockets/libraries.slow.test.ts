import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { IS_ABRIDGED } from "../../abridged.ts";

const PROGRAM = fileURLToPath(new URL("services/simulate.mjs", import.meta.url));
const SEEDS = IS_ABRIDGED ? 3 : 100;

async function simulateInNewProcess(firstSeed, seeds) {
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, String(firstSeed), String(seeds)]);
  const { failure, counts, digests } = JSON.parse(stdout);
  assert.equal(failure, undefined);
  assert.ok(counts.orders > seeds && counts.updates > seeds, stdout);
  assert.equal(digests.length, seeds);
  return digests;
}

test("Express, Fastify, fetch, axios and ws run under faults, and each seed repeats in a new process", async () => {
  // The second process skips a seed, so that state which outlives a run would differ.
  const first = await simulateInNewProcess(1, SEEDS + 1);
  assert.deepEqual(await simulateInNewProcess(2, SEEDS), first.slice(1));
});
