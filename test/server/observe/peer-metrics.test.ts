import assert from "node:assert/strict";
import { test } from "node:test";
import { METRICS } from "../../../packages/server/src/observe/metrics.ts";

test("a removed node has no series in any metric of peers", () => {
  const sources = {
    isMember: (node) => node === 2,
    observation: { peersApplied: new Map([2, 3].map((node) => [node, 5])) },
    replica: { state: () => ({ chosenTo: 9 }) },
    transport: { status: () => [2, 3].map((node) => ({ node, state: "open", queuedBytes: 0 })) },
  };
  const ofPeers = METRICS.filter(({ name }) => name.startsWith("quorate_peer_"));
  assert.notEqual(ofPeers.length, 0);
  for (const { name, read } of ofPeers)
    assert.deepEqual(
      read(sources).map(({ labels }) => labels.peer),
      [2],
      name,
    );
});
