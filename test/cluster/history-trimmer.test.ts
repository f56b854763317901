import assert from "node:assert/strict";
import { test } from "node:test";
import { HistoryTrimmer } from "../../packages/cluster/src/history-trimmer.ts";

test("a history is shortened again if it has grown back to the same size, but not if it is unchanged", async () => {
  const sent: number[] = [];
  const client = { call: async (_machine: string, command: Uint8Array) => void sent.push(command[0]!) };
  const clock = { nowMs: () => 0, after: () => () => undefined };
  // The node's shared client is missing, because a write that waits for space would hold up its calls.
  const node = { connect: () => ({ client }), clock, warn: () => undefined };
  const trimmer = new HistoryTrimmer(node);
  const historyUpTo = (revision: number) => ({
    machine: "kv",
    bytes: 100,
    planShortening: (bytesMax: number) => Uint8Array.of(revision - bytesMax),
  });
  await trimmer.trim(1, historyUpTo(100), 20);
  await trimmer.trim(1, historyUpTo(100), 19);
  await trimmer.trim(1, historyUpTo(180), 20);
  assert.deepEqual(sent, [80, 160]);
});
