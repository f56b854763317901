// Bounds the function calls of a lone caller and of idle nodes. In virtual time, they hardly vary between runs.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { after, before, test } from "node:test";
import { kv } from "@quorate/kv";
import { lock } from "@quorate/lock";
import { ServedCluster } from "./served-cluster.ts";

// V8 counts only the functions that it compiles after this. The hooks also give the file a process of its own.
const session = new Session();
before(async () => {
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.startPreciseCoverage", { callCount: true });
});
after(() => session.disconnect());

/** The product, without its disk and network in memory. */
const PRODUCT = /packages\/\w+\/src\/(?!.*memory-(?:disk|transport))/;

/** Returns where each module begins in a script. The test runner bundles them, and names each in a comment. */
function listModules(url: string) {
  const comments = readFileSync(new URL(url), "utf8").matchAll(/^\/\/ (\S+\.[jt]s)$/gm);
  return [{ from: 0, path: url }, ...comments.map((comment) => ({ from: comment.index, path: comment[1] }))];
}

/** Returns the calls of the product's functions since the last count. */
async function takeCalls(): Promise<number> {
  const { result } = await session.post("Profiler.takePreciseCoverage");
  let calls = 0;
  for (const { url, functions } of result.filter((script) => script.url.startsWith("file:"))) {
    const modules = listModules(url);
    for (const { functionName, ranges } of functions) {
      const { path } = modules.findLast(({ from }) => from <= ranges[0].startOffset);
      // The loader of TypeScript adds this helper.
      if (PRODUCT.test(path) && functionName !== "__name") calls += ranges[0].count;
    }
  }
  return calls;
}

async function startScene() {
  const served = new ServedCluster({ seed: 1, syncMs: 0.2, frameMs: 0.2 });
  served.startAll();
  const leader = served.cluster.awaitLeader();
  const client = served.client({ endpoints: [served.endpoints.get(leader)] });
  const [keys, locks] = [kv(client), lock(client, served.cluster.time.clock())];
  await served.done(keys.put("key", "first"));
  await served.run(10_000);
  return { served, keys, locks };
}

// A change that needs more must say why. One that saves work should lower its row.
const OPERATIONS = [
  { name: "a lone put", times: 200, callsMax: 3_000, run: ({ served, keys }) => served.done(keys.put("key", "value")) },
  {
    name: "a lone lock",
    times: 200,
    callsMax: 6_600,
    run: ({ served, locks }) => served.done(locks.withLock("a", () => 0)),
  },
  { name: "an idle second", times: 20, callsMax: 7_600, run: ({ served }) => served.run(1_000) },
];

for (const { name, times, callsMax, run } of OPERATIONS)
  test(`${name} makes at most ${callsMax} function calls in three nodes and their client`, async () => {
    const scene = await startScene();
    await takeCalls();
    for (let time = 0; time < times; time++) await run(scene);
    const calls = Math.round((await takeCalls()) / times);
    assert.ok(callsMax / 2 < calls && calls <= callsMax, `${calls} calls`);
  });
