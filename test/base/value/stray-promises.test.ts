import assert from "node:assert/strict";
import { test } from "node:test";
import { ignoreRejectionsIn } from "../../../packages/base/src/value/stray-promises.ts";

test("the promises in a refused value are handled wherever they are, and no getter runs", (t) => {
  const promises = [0, 1, 2].map(() => Promise.resolve());
  const handlers = promises.map((promise) => t.mock.method(promise, "then").mock);
  const value = { map: new Map([[1, promises[0]]]), set: new Set([promises[1]]), list: [null, promises[2]] };
  const getter = t.mock.fn();
  ignoreRejectionsIn(Object.defineProperties(value, { self: { value }, lazy: { get: getter } }));
  assert.deepEqual([handlers.map((each) => each.callCount()), getter.mock.callCount()], [[1, 1, 1], 0]);
  ignoreRejectionsIn(null);
});
