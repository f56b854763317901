import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { totalmem } from "node:os";
import { test } from "node:test";

const MEBI = 2 ** 20;
const METER = new URL("../../packages/server/src/memory-meter.ts", import.meta.url).href;
/** Only a worker reports the size that V8 gives the old generation by default. */
const PROGRAM = `
  import { once } from "node:events";
  import { Worker } from "node:worker_threads";
  import { createMemoryMeter } from ${JSON.stringify(METER)};
  const report = 'const w = require("worker_threads"); w.parentPort.postMessage(w.resourceLimits)';
  const [limits] = await once(new Worker(report, { eval: true, execArgv: [] }), "message");
  const limitMib = Math.round(createMemoryMeter().heapBytesMax / ${MEBI});
  console.log(JSON.stringify({ limitMib, defaultMib: limits.maxOldGenerationSizeMb }));`;

function measure(flags: readonly string[], { NODE_OPTIONS = "", before = ":" } = {}) {
  const node = [process.execPath, ...process.execArgv, ...flags, "--input-type=module", "--eval", PROGRAM];
  const options = { env: { ...process.env, NODE_OPTIONS }, encoding: "utf8" } as const;
  const output = execFileSync("sh", ["-c", `${before}; exec "$@"`, "sh", ...node], options);
  return JSON.parse(output) as { limitMib: number; defaultMib: number };
}

test("the limit of the heap is that of the old generation, whatever the size of the young one", () => {
  // Node takes this limit for the size of a container.
  const smallMachine = { before: "ulimit -d 2097152" };
  for (const { limitMib, defaultMib } of [
    measure([]),
    measure([], smallMachine),
    measure(["--max-semi-space-size=128"]),
  ])
    assert.equal(limitMib, defaultMib);
});

test("the limit of the heap follows each option that sets it", () => {
  assert.equal(measure([], { NODE_OPTIONS: "--max_old_space_size=200" }).limitMib, 200);
  assert.equal(measure(["--max-old-space-size=300"], { NODE_OPTIONS: "--max-old-space-size=200" }).limitMib, 300);
  assert.equal(measure(["--max-heap-size=396", "--max-semi-space-size=32"]).limitMib, 300);
  const percent = (100 * 256.5 * MEBI) / Math.min(totalmem(), process.constrainedMemory() || Infinity);
  const NODE_OPTIONS = `--max-old-space-size-percentage=${percent}`;
  assert.equal(measure(["--max-old-space-size=300"], { NODE_OPTIONS }).limitMib, 256);
});
