import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReplicaReport } from "quorate";
import { entryDescriber } from "../../../packages/server/src/live/describe-entry.ts";
import type { LiveData } from "../../../packages/sdk/src/live-data.ts";
import { LiveView } from "../../../packages/server/src/live/live-view.ts";
import { LogTrace } from "../../../packages/server/src/live/log-trace.ts";

test("a node reads its state once for all pages that ask at about the same time", async (context) => {
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  let reads = 0;
  const view = new LiveView({
    trace: new LogTrace(entryDescriber([])),
    endpoints: new Map([[1, "ws://127.0.0.1:7401"]]),
    replica: () => null, // as before the replica serves
    status: () => ({ node: (reads += 1) }) as ReplicaReport,
    replicas: () => [],
    ranges: async () => ({}) as LiveData["ranges"],
  });
  const read = async (): Promise<LiveData> => JSON.parse(await view.read()) as LiveData;
  const states = await Promise.all(Array.from({ length: 10 }, read));
  assert.deepEqual(new Set(states.map(({ report }) => report.node)), new Set([1]));
  assert.deepEqual([states[0]!.endpoints, states[0]!.lockCount], [{ 1: "ws://127.0.0.1:7401" }, undefined]);
  nowMs = 500;
  assert.equal((await read()).report.node, 2);
});
