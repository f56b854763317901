import assert from "node:assert/strict";
import { test } from "node:test";
import { hasEffects, listEffects } from "@quorate/cluster";
import { failure, fakeCluster, NO_BYTES } from "../fakes.ts";

async function list(cluster: ReturnType<typeof fakeCluster>): Promise<number[]> {
  const ids: number[] = [];
  for await (const { id } of listEffects(cluster.quorate, 2, false, {})) ids.push(id);
  return ids;
}

test("a list of effects has all pages, and is empty for a log without the machine", async () => {
  const cluster = fakeCluster();
  const effect = (id: number) => ({
    id,
    channel: "",
    bytes: NO_BYTES,
    awaits: null,
    failures: 0,
    reason: "",
    retryMs: 0,
  });
  cluster.on.list = ({ after }) => ({
    effects: [3, 5, 8]
      .filter((id) => id > after)
      .slice(0, 2)
      .map(effect),
  });
  assert.deepEqual(await list(cluster), [3, 5, 8]);
  cluster.on.finished = failure("UNKNOWN_MACHINE");
  assert.deepEqual(await list(cluster), []);
});

test("a group that does not answer is not taken for one without effects", async () => {
  const cluster = fakeCluster();
  cluster.on.finished = failure("NO_LEADER");
  await assert.rejects(hasEffects(cluster.quorate, 2, {}), { code: "NO_LEADER" });
});
