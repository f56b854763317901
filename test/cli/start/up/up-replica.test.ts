import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { UpReplica } from "../../../../packages/cli/src/start/up/up-replica.ts";

test("a restarted replica is not taken for ready, nor for stalled since its first start", async () => {
  const replica = new UpReplica({
    id: 1,
    address: "127.0.0.1:1",
    site: undefined,
    data: "unused",
    args: ["--help"],
    env: {},
    links: () => ({}),
    onEnded: () => undefined,
  });
  const kill = async () => {
    assert.equal(replica.act("kill"), "");
    await once(replica.process, "exit");
  };
  Object.assign(replica, { isReady: true, waitsFor: "waits for node 2", lastProgressAtMs: -Infinity });
  await kill();
  const restartedAtMs = performance.now();
  assert.equal(replica.act("restart"), "");
  await kill();
  assert.deepEqual([replica.isReady, replica.waitsFor], [false, "has not started yet"]);
  assert.ok(replica.lastProgressAtMs >= restartedAtMs);
});
