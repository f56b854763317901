import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { rateLimiter } from "../../../packages/sdk/src/recipes/index.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

test("the limit holds if the grants do not fit into one page of the store", async (t) => {
  t.after(lowerKnobs({ "kv.pageKeysMax": 2 }));
  const cluster = await startCluster(t, { nodes: 1 });
  const limiter = rateLimiter(cluster.connect(), "mails", { limit: 5, periodMs: 60_000 });
  for (let count = 0; count < 5; count++) assert.equal(await limiter.tryAcquire(), true);
  assert.equal(await limiter.tryAcquire(), false);
});
