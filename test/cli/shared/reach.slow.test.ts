/** When a command gives up because no node can be reached. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { createNode, freePorts } from "quorate";
import { withCluster } from "../../../packages/cli/src/shared/options.ts";
import { limitMs } from "../../real-time.ts";

const BEYOND_REACH_LIMIT_MS = 2_000;
const LIMIT = { timeoutMs: limitMs(60_000) };

test("only the time in which the client tries to connect counts towards the limit", async (t) => {
  const data = mkdtempSync(join(tmpdir(), "quorate-reach-"));
  const [port] = await freePorts(1);
  const node = await createNode({ cluster: "test", id: 1, data, peers: { 1: `127.0.0.1:${port}` } });
  t.after(() => node.close().then(() => rmSync(data, { recursive: true })));
  const options = { json: false, endpoints: [node.endpoint] };

  await t.test("the first call comes late", () =>
    withCluster(options, async ({ kv }) => {
      await delay(BEYOND_REACH_LIMIT_MS);
      assert.equal(await kv.get("key", LIMIT), null);
    }),
  );

  await t.test("the process stalls while it connects", () =>
    withCluster(options, async ({ kv }) => {
      setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BEYOND_REACH_LIMIT_MS));
      assert.equal(await kv.get("key", LIMIT), null);
    }),
  );
});

test("a command fails before the limit of its call if nothing listens", async () => {
  const endpoints = (await freePorts(1)).map((port) => `ws://127.0.0.1:${port}`);
  await assert.rejects(
    withCluster({ json: false, endpoints }, ({ kv }) => kv.get("key", LIMIT)),
    { code: "NO_REPLICA", message: /^no node can be reached\. ws:.*Check the addresses/u },
  );
});
