import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { type FollowedChange, type FollowedMap, kv } from "@quorate/kv";
import { follow } from "../../../packages/kv/src/client/follow.ts";
import { LogOfOne } from "../log-of-one.ts";

/** Waits one turn of the event loop, in which the watch of a map can process changes. */
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

const shown = (map: FollowedMap): string[] => [...map.values()].map((entry) => `${entry.key}=${entry.text}`).sort();
const inWords = (changes: readonly FollowedChange[]): string =>
  changes.map(({ key, entry, previous }) => `${key}: ${previous?.text ?? "-"} to ${entry?.text ?? "-"}`).join(", ");

test("a map that missed changes because they are compacted is loaded anew, and reports what is different", async () => {
  const log = new LogOfOne();
  const store = kv(log.caller());
  await store.put("a/1", "one");
  await store.put("a/2", "two");
  const reported: string[] = [];
  const map = await store.follow({ prefix: "a/" }, { onChange: (changes) => reported.push(inWords(changes)) });
  reported.length = 0;
  await turn();
  // These changes are compacted in the same turn, before the watch can read them.
  log.put("a/1", "changed");
  log.put("a/3", "three");
  log.put("a/3", "more");
  log.apply({ kind: "compact", revision: log.revision });
  for (let turns = 0; turns < 5; turns++) await turn();
  assert.deepEqual(shown(map), ["a/1=changed", "a/2=two", "a/3=more"]);
  assert.deepEqual(reported, ["a/1: one to changed, a/3: - to more"]);
  await map.close();
});

test("a closed map keeps its last state and says that it does not follow any more", async () => {
  const store = kv(new LogOfOne().caller());
  await store.put("a", "1");
  const map = await store.follow("");
  await map[Symbol.asyncDispose]();
  await store.put("a", "2");
  await turn();
  assert.deepEqual(shown(map), ["a=1"]);
  assert.ok(map.ended.reason instanceof QuorateError && map.ended.reason.code === "CLOSED");
});

test("a map ends with the signal of its caller, and a closed one leaves nothing behind in this signal", async (t) => {
  const any = t.mock.method(AbortSignal, "any");
  const store = kv(new LogOfOne().caller());
  const controller = new AbortController();
  const { signal } = controller;
  const closed = await store.follow("a", { signal });
  await closed.close();
  assert.equal(getEventListeners(signal, "abort").length, 0);
  assert.equal(any.mock.callCount(), 0);
  const map = await store.follow("a", { signal });
  controller.abort();
  await turn();
  assert.equal(map.ended.aborted, true);
});

test("a load is repeated only after a compaction, and at most five times in all", async () => {
  for (const [error, expected] of [
    [new QuorateError("COMPACTED", "the revision is gone", { outcome: "not-applied" }), 5],
    [new QuorateError("DENIED", "no right", { outcome: "not-applied" }), 1],
    [new TypeError("a bad range"), 1],
  ] as const) {
    let attempts = 0;
    const load = (): Promise<never> => {
      attempts++;
      return Promise.reject(error);
    };
    await assert.rejects(follow(load, {}), error);
    assert.equal(attempts, expected, error.message);
  }
});

test("a map that cannot be loaded leaves nothing behind in the signal of its caller", async () => {
  const { signal } = new AbortController();
  await assert.rejects(
    follow(() => Promise.reject(new TypeError("a bad range")), { signal }),
    TypeError,
  );
  assert.equal(getEventListeners(signal, "abort").length, 0);
});
