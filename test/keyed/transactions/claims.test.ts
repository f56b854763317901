import assert from "node:assert/strict";
import { test } from "node:test";
import { Claims } from "../../../packages/keyed/src/transactions/claims.ts";
import { writing } from "./spans.ts";

const A = [writing("a")];

test("rule 38: the earlier request wins, then the lower id, and any claim beats a request without one", () => {
  const claims = new Claims();
  claims.add({ id: "m", sinceMs: 5 }, A, 0);
  for (const [id, sinceMs, mustYield] of [
    ["a", 6, true],
    ["z", 4, false],
    ["z", 5, true],
    ["a", 5, false],
    ["m", 6, false],
  ])
    assert.equal(claims.outrank({ id, sinceMs }, A), mustYield, `${id} ${sinceMs}`);
  assert.deepEqual([claims.outrank(null, A), claims.outrank(null, [writing("b")])], [true, false]);
});

test("a claim gathers the spans of all its attempts, and lasts 1 s from the last one", () => {
  const claims = new Claims();
  const add = (id: string, accesses, logTimeMs: number) => claims.add({ id, sinceMs: 0 }, accesses, logTimeMs);
  add("one", A, 0);
  add("two", [writing("c")], 100);
  add("one", [...A, writing("b")], 200);
  assert.equal(claims.dueMs(), 1_100);
  claims.expire(1_099);
  assert.equal(claims.size, 2);
  claims.expire(1_100);
  assert.deepEqual([...claims.values()], [{ id: "one", sinceMs: 0, accesses: [...A, writing("b")], untilMs: 1_200 }]);
  claims.expire(1_200);
  assert.equal(claims.dueMs(), Infinity);
});

test("at 4,096 claims, no new one is added, but the present ones are renewed", () => {
  const claims = new Claims();
  for (let id = 0; id <= 4_096; id++) claims.add({ id: `${id}`, sinceMs: 0 }, [], 0);
  claims.add({ id: "0", sinceMs: 0 }, A, 0);
  assert.deepEqual([claims.size, claims.outrank(null, A)], [4_096, true]);
});

test("a refused call queues behind the transactions that it has met, but before later ones", () => {
  const claims = new Claims();
  const admit = (session = 1) => claims.admitCall(session, A, false, 0);
  claims.add({ id: "met", sinceMs: 5 }, A, 0);
  assert.deepEqual([admit(), admit()], [false, false]);
  claims.add({ id: "later", sinceMs: 6 }, A, 0);
  claims.delete("met");
  assert.deepEqual([admit(2), admit(), admit()], [false, true, false]);
});

test("a call waits for an intent, but not for other calls, and its claim ends when it runs", () => {
  const claims = new Claims();
  assert.deepEqual([claims.admitCall(1, A, true, 0), claims.admitCall(2, A, true, 0), claims.size], [false, false, 2]);
  assert.deepEqual([claims.admitCall(3, A, false, 0), claims.admitCall(2, A, false, 0), claims.size], [true, true, 1]);
});
