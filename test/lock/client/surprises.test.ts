/** What the guide to locks warns of. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lock } from "@quorate/lock";
import { TestClock } from "../../test-clock.ts";
import { LogOfOne, settled, TestCaller } from "../log-of-one.ts";

function createClients() {
  const [log, clock] = [new LogOfOne(), new TestClock()];
  return [1, 2].map((session) => lock(new TestCaller(log, clock, session), clock));
}

test("a waiting array keeps a free lock from the holder that it waits for", async () => {
  const [ann, ben] = createClients();
  const held = await ann.acquire("a");
  const both = ben.acquire(["a", "b"]);
  await settled();
  assert.equal(await ann.tryAcquire("b"), null);
  await held.release();
  assert.equal((await both).state, "held");
});

test("an array has at most 16 names, all different", async () => {
  const [ann] = createClients();
  const names = Array.from({ length: 17 }, (_, index) => `${index}`);
  await assert.rejects(ann.acquire(names), { code: "BAD_OPTION", message: /1 to 16 items/u });
  await assert.rejects(ann.acquire(["a", "a"]), { code: "BAD_OPTION" });
  assert.equal((await ann.acquire(names.slice(1))).names.length, 16);
});

test("a busy semaphore refuses another size, and the advice of the error works", async () => {
  const [ann, ben] = createClients();
  await ann.acquire("gpus", { permits: { take: 1, of: 3 } });
  const options = { permits: { take: 1, of: 5 } };
  await assert.rejects(ben.acquire("gpus", options), {
    code: "BAD_COMMAND",
    message: /into the name, as in "gpus\/5"/u,
  });
  for (let count = 0; count < 5; count++) await ben.acquire("gpus/5", options);
  assert.equal(await ben.tryAcquire("gpus/5", options), null);
});
