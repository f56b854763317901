import assert from "node:assert/strict";
import { test } from "node:test";
import { EndedRequests } from "../../../packages/lock/src/machine/ended-requests.ts";

const HOUR_MS = 3_600_000;
const secretOf = (number: number) => number.toString(16).padStart(32, "0");

test("a tombstone stays for an hour, and then gives way to the next one", () => {
  const ended = new EndedRequests([]);
  for (let number = 0; number < 1_000; number++) ended.add(secretOf(number), number);
  ended.add(secretOf(1_000), 999 + HOUR_MS);
  assert.ok(ended.has(secretOf(0)));
  ended.add(secretOf(1_001), 1_000 + HOUR_MS);
  assert.deepEqual(
    [0, 999, 1_000].map((number) => ended.has(secretOf(number))),
    [false, false, true],
  );
});

test("the last 200,000 tombstones stay, and hardly more", () => {
  const ended = new EndedRequests([]);
  for (let number = 0; number < 202_500; number++) ended.add(secretOf(number), 0);
  assert.deepEqual([ended.has(secretOf(1_999)), ended.has(secretOf(2_500))], [false, true]);
});

test("the pages of an image do not change with later tombstones, and nor does a restored copy change them", () => {
  const ended = new EndedRequests([]);
  ended.add(secretOf(1), 5);
  const pages = ended.listPages();
  for (const each of [ended, new EndedRequests(pages)]) each.add(secretOf(2), 6);
  assert.deepEqual(pages, [{ endedAtMs: 5, secrets: [secretOf(1)] }]);
});
