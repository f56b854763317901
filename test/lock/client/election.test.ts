import assert from "node:assert/strict";
import { test } from "node:test";
import { election, lock } from "@quorate/lock";
import { LogOfOne, TestCaller } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

test("a proclamation by a leader that the log has replaced is refused by the log", async () => {
  const log = new LogOfOne();
  const clock = new TestClock();
  const caller = new TestCaller(log, clock, 1);
  const term = await election("boss", caller, lock(caller, clock)).campaign(bytes("one"));
  log.apply(4, { kind: "force", lock: "boss", token: 0, now: true, reason: "test" });
  await assert.rejects(term.proclaim(bytes("late")), { code: "LOCK_LOST" });
});

test("the name of an election has 1 to 256 characters", () => {
  const clock = new TestClock();
  const caller = new TestCaller(new LogOfOne(), clock, 1);
  const named = (length: number) => election("x".repeat(length), caller, lock(caller, clock));
  for (const length of [1, 256]) named(length);
  for (const length of [0, 257]) assert.throws(() => named(length), { code: "BAD_OPTION", message: /name must be/u });
});
