import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { Group } from "../keyed-group.ts";

function start(query: (count: number) => unknown) {
  const counts = keyed(
    fromReducer({ name: "counts", version: 1, initial: 0, apply: (count) => [count + 1, null], query }),
  );
  const group = new Group({ machines: [counts] });
  const request = encodeCbor({ prefix: "a", read: encodeCbor({ kind: "ask", key: "a", query: null }) });
  return {
    open: () => group.composite.watch("counts", request, () => undefined),
    change: (key: string) => group.send("counts", encodeCbor([key, null])),
  };
}

test("a followed query runs only when its reader pulls, and its room has changed", () => {
  let runs = 0;
  const { open, change } = start((count) => {
    runs++;
    return count;
  });
  const watcher = open();
  for (const key of "aaa") change(key);
  assert.deepEqual(
    watcher.pull(1).map((event) => decodeCbor(event).answer),
    [3],
  );
  change("b");
  assert.deepEqual(watcher.pull(1), []);
  assert.equal(runs, 1);
});

test("watches keep only so much of their answers, and free it when they close", () => {
  const { open, change } = start(() => new Uint8Array(3.5 * 2 ** 20));
  const watchers = Array.from({ length: 5 }, open);
  const countEvents = () => {
    change("a");
    return watchers.flatMap((watcher) => watcher.pull(1)).length;
  };
  assert.equal(countEvents(), 5);
  assert.equal(countEvents(), 1, "the fifth answer was not kept");
  for (const watcher of watchers.splice(0, 4)) watcher.close();
  countEvents();
  assert.equal(countEvents(), 0);
});
