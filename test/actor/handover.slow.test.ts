import assert from "node:assert/strict";
import { test } from "node:test";
import { replyCodec } from "../../packages/actor/src/messages.ts";
import { chooseWorker } from "../../packages/actor/src/rendezvous.ts";
import { SESSION_MS, setUp } from "./setup.ts";

const [A, B, C] = ["https://a/", "https://b/", "https://c/"];
const KEYS = Array.from({ length: 12 }, (_, index) => `k${index}`);
const KEY_OF_B = KEYS.find((key) => chooseWorker([A, B], key) === B);

/** Starts the worker at A. Its counters record when they are loaded, and must never be loaded twice at once. */
async function setUpHandover(t, handleMs = 1) {
  const loads = [];
  const loaded = new Set();
  const parts = await setUp(t, {
    load(_state, { key }) {
      assert.ok(!loaded.has(key));
      loaded.add(key);
      loads.push({ key, atMs: world.nowMs });
    },
    unload: (_resource, { key }) => world.sleep(20).then(() => void loaded.delete(key)),
    async handle(sum, by, { key }) {
      await world.sleep(handleMs);
      assert.ok(loaded.has(key));
      return [sum + by, sum + by];
    },
  });
  const { world, cluster, network, definition, stored } = parts;
  await parts.startWorker("a");
  /** `intercept` may answer in place of a worker. */
  const startCaller = (intercept = (_url: string): Promise<Uint8Array> | null => null) => {
    const client = cluster.connect();
    const deliver = network.sendFrom(client.process);
    const send = (url, bytes, signal) => intercept(url) ?? deliver(url, bytes, signal);
    const actors = client.actor(definition, { send });
    return { client, add: (key = KEY_OF_B) => actors.at(key).call(1) };
  };
  const repeat = async (leases: number, work: () => Promise<unknown>, pauseMs = SESSION_MS / 2) => {
    for (const endMs = world.nowMs + leases * SESSION_MS; world.nowMs < endMs; await world.sleep(pauseMs)) await work();
  };
  const ownerOf = async (key = KEY_OF_B) => (await stored.at(`counters/${key}`).read()).owner.url;
  return { ...parts, loads, startCaller, repeat, ownerOf };
}

const noRoute = () => Promise.reject(new Error("no route"));

test("added workers get their share gradually, and each actor moves once", async (t) => {
  const { startWorker, startCaller, repeat, ownerOf, loads, errors } = await setUpHandover(t);
  const { add } = startCaller();
  let sum = 0;
  const addToAll = async () =>
    assert.deepEqual(new Set(await Promise.all(KEYS.map((key) => add(key)))), new Set([++sum]));
  await addToAll();
  await Promise.all([startWorker("b"), startWorker("c")]);
  await repeat(15, addToAll);
  const homes = KEYS.map((key) => chooseWorker([A, B, C], key));
  assert.deepEqual(await Promise.all(KEYS.map((key) => ownerOf(key))), homes);
  const moves = loads.slice(KEYS.length);
  assert.equal(moves.length, homes.filter((home) => home !== A).length);
  assert.ok(moves.at(-1).atMs - moves[0].atMs > SESSION_MS);
  assert.deepEqual(errors, []);
});

test("an actor whose mailbox is never empty moves between two messages", async (t) => {
  const { startWorker, startCaller, repeat, ownerOf, loads } = await setUpHandover(t, 100);
  const sums = [await startCaller().add()];
  await startWorker("b");
  const busy = [startCaller(), startCaller(), startCaller()];
  await Promise.all(busy.map(({ add }) => repeat(5, async () => sums.push(await add()), 1)));
  assert.deepEqual(
    sums,
    sums.map((_, index) => index + 1),
  );
  assert.deepEqual([await ownerOf(), loads.length], [B, 2]);
});

test("an actor stays while one of its callers cannot reach the new worker", async (t) => {
  const { startWorker, startCaller, repeat, ownerOf, loads } = await setUpHandover(t);
  let isWalled = true;
  const both = [startCaller(), startCaller((url) => (isWalled && url === B ? noRoute() : null))];
  const addByBoth = () => Promise.all(both.map(({ add }) => add()));
  await addByBoth();
  await startWorker("b");
  await repeat(40, addByBoth);
  assert.equal(loads.length, 1);
  isWalled = false;
  await repeat(50, addByBoth);
  assert.deepEqual([await ownerOf(), loads.length], [B, 2]);
});

test("a caller that has not heard of the new worker is still served", async (t) => {
  const { world, cluster, startWorker, startCaller, repeat, loads } = await setUpHandover(t);
  const { client, add } = startCaller();
  await add();
  world.cut(client, cluster.nodes);
  await startWorker("b");
  await repeat(15, add);
  assert.equal(loads.length, 1);
});

test("if the new worker refuses, the actor comes back without a failed call, and stays", async (t) => {
  const { startWorker, startCaller, repeat, ownerOf, loads } = await setUpHandover(t);
  const refusal = replyCodec.encode({ kind: "retry", code: "NO_WORKER", reason: "closed", mayBeSaved: false });
  const { add } = startCaller((url) => (url === B ? Promise.resolve(refusal) : null));
  await add();
  await startWorker("b");
  await repeat(20, add);
  assert.deepEqual([await ownerOf(), loads.length], [A, 2]);
});
