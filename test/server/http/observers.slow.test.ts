import assert from "node:assert/strict";
import { once } from "node:events";
import { after, test } from "node:test";
import { limitMs } from "../../real-time.ts";
import { embeddedCluster, until } from "../embedded-cluster.ts";
import { begin, send, succeed, summarize } from "./lock-requests.ts";

const ttlMs = 600_000;
const waitMs = 120_000;
const ADDRESS_MAX = 20;

const cluster = await embeddedCluster({ limits: { connectionsPerAddressMax: ADDRESS_MAX } });
await Promise.all([1, 2, 3].map((id) => cluster.start(id)));
after(() => cluster[Symbol.asyncDispose]());
const q = cluster.nodes.get(1)!;
const [one, two, three] = [1, 2, 3].map((id) => cluster.nodes.get(id)!.endpoint) as [string, string, string];

/** Waits until a node serves this many watches. It has none but those of the tests. */
function untilWatched(endpoint: string, count: number): Promise<void> {
  return until(`${count} watches`, async () => {
    const metrics = await (await fetch(`${endpoint.replace("ws", "http")}/metrics`)).text();
    return Number(/^quorate_watches\S* (\d+)$/mu.exec(metrics)![1]) === count;
  });
}

test("describe waits through a grant, a handover and an expiry, but not through an extension", async () => {
  const follow = async (knownToken: number, change: () => Promise<unknown>) => {
    await untilWatched(two, 0);
    const reply = succeed(two, "describe", { lock: "led", knownToken, waitMs });
    await untilWatched(two, 1);
    await change();
    return reply;
  };
  let id = "";
  const first = await follow(0, async () => ({ id } = await q.lock.lease("led", { ttlMs })));
  assert.equal(first.holderToken, first.holders[0].token);

  const second = await follow(first.holderToken, async () => {
    await q.lock.extend(id, { ttlMs: 2 * ttlMs });
    const next = succeed(one, "acquire", { lock: "led", ttlMs, waitMs, owner: "ben" });
    await until("ben waits", async () => (await q.lock.describe("led")).waiterCount === 1);
    await q.lock.release(id);
    ({ id } = await next);
  });
  assert.deepEqual([second.holders[0].owner, second.holderToken > first.holderToken], ["ben", true]);
  assert.equal((await follow(second.holderToken, () => q.lock.release(id))).holderToken, 0);

  const { token } = await q.lock.lease("led", { ttlMs: 300, delayMs: 60_000 });
  const expired = await succeed(two, "describe", { lock: "led", knownToken: token, waitMs });
  assert.deepEqual([expired.holderToken, expired.holders[0].state], [0, "lost"]);
});

test("describe replies at once if the holder differs, and with the same holder when its time is over", async () => {
  const { token } = await q.lock.lease("same", { ttlMs });
  const waits = [
    { knownToken: 0, waitMs },
    { knownToken: token + 1, waitMs },
    { knownToken: token, waitMs: 0 },
    { knownToken: token, waitMs: 50 },
  ];
  for (const wait of waits)
    assert.equal((await succeed(two, "describe", { lock: "same", ...wait })).holderToken, token);
  for (const half of [{ waitMs }, { knownToken: token }])
    assert.match((await send(two, "describe", { lock: "same", ...half })).body.message, /come together/u);
});

test("holderToken names a holder behind more lost ones than a description lists", async () => {
  const terms = { shared: true, delayMs: 60_000 };
  await Promise.all(Array.from({ length: 16 }, () => q.lock.lease("many", { ...terms, ttlMs: 1_000 })));
  const { token } = await q.lock.lease("many", { ...terms, ttlMs });
  const isAllLost = async () => (await q.lock.describe("many")).occupants.every(({ state }) => state === "lost");
  await until("all listed holders are lost", isAllLost);
  assert.equal((await succeed(two, "describe", { lock: "many" })).holderToken, token);
});

test("observers share one watch, and keep out no waiter", async () => {
  const { id, token } = await q.lock.lease("crowd", { ttlMs });
  const observers = Array.from({ length: ADDRESS_MAX + 1 }, () =>
    send(two, "describe", { lock: "crowd", knownToken: token, waitMs }),
  );
  assert.equal(summarize(await Promise.race(observers)), "429 OVERLOADED");
  await untilWatched(two, 1);
  const waiter = succeed(two, "acquire", { lock: "crowd", ttlMs, waitMs });
  await until("it waits", async () => (await q.lock.describe("crowd")).waiterCount === 1);
  await succeed(two, "release", { id });
  const next = await waiter;
  const told = (await Promise.all(observers)).filter(({ body }) => body.holderToken === next.token);
  assert.equal(told.length, ADDRESS_MAX);
  await untilWatched(two, 0);
});

test("the watch ends when its last observer disconnects", async () => {
  const request = begin(two, "describe", { lock: "left", knownToken: 0, waitMs });
  await untilWatched(two, 1);
  await assert.rejects(once(request.destroy(), "response"), { code: "ECONNRESET" });
  await untilWatched(two, 0);
});

test("a node that is cut off, or stops, sends its observers away", async () => {
  const observe = () =>
    send(
      three,
      "describe",
      { lock: "away", knownToken: 0, waitMs: 300_000 },
      { signal: AbortSignal.timeout(limitMs(30_000)) },
    );
  const node = cluster.nodes.get(3)!;
  const blind = observe();
  await untilWatched(three, 1);
  node.cutOff(true);
  assert.equal((await blind).status, 503);
  node.cutOff(false);
  await until("the node is back", async () => (await send(three, "describe", { lock: "away" })).status === 200);

  await untilWatched(three, 0);
  const dismissed = observe();
  await untilWatched(three, 1);
  await cluster.stop(3);
  assert.equal(summarize(await dismissed), "503 CLOSED");
});
