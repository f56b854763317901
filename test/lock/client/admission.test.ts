import assert from "node:assert/strict";
import { test } from "node:test";
import { Admission } from "../../../packages/lock/src/client/admission.ts";
import { want } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";

const TIMEOUT_MS = 1_000;

/** Each miss blames the holder with the next of `tokens`. The line had five grants, and has five waiters. */
for (const { what, tokens, gapMs = 100, restMs = 0, admits } of [
  { what: "misses blame three holders", tokens: [1, 2, 3], admits: false },
  { what: "misses blame two holders", tokens: [1, 1, 2, 2], admits: true },
  { what: "three long holds follow each other", tokens: [1, 2, 3], gapMs: 600, admits: true },
  { what: "the third holder keeps the lock", tokens: [1, 2, 3, 3, 3], gapMs: 300, admits: true },
  { what: "the misses are a timeout old", tokens: [1, 2, 3], restMs: TIMEOUT_MS, admits: true },
])
  test(`if ${what}, a line ${admits ? "admits" : "sheds"} more waiters than it had grants`, async () => {
    const clock = new TestClock();
    const line = new Admission(clock).findLine([want("a")], TIMEOUT_MS)!;
    for (let count = 0; count < 5; count++) line.enter();
    for (const token of tokens) {
      await clock.pass(gapMs);
      line.noteMiss(token);
    }
    await clock.pass(restMs);
    for (let count = 0; count < 5; count++) line.noteGrant();
    assert.equal(line.enter(), admits);
    line.leave();
    assert.ok(line.enter());
  });
