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

test("a caller gets its answer if the history ends between two pages of the read", async (t) => {
  t.after(lowerKnobs({ "kv.pageBytesMax": 1 }));
  const cluster = await startCluster(t, { nodes: 1 });
  const [quorate, { kv }] = [cluster.connect(), cluster.connect()];
  const limiter = rateLimiter(quorate, "mails", { limit: 1, periodMs: 60_000 });
  assert.equal(await limiter.tryAcquire(), true);
  let readCount = 0;
  const secondPage = cluster.world.hold(
    ({ from, frame }) => from === quorate && frame?.kind === "read" && ++readCount === 2,
  );
  const answer = limiter.tryAcquire();
  await cluster.world.until(() => readCount === 2);
  await kv.compact((await kv.put("other", "")).revision);
  secondPage.end();
  assert.equal(await answer, false);
});
