import assert from "node:assert/strict";
import { test } from "node:test";
import { election, lock } from "@quorate/lock";
import { LogOfOne, settled, TestCaller, want } from "../log-of-one.ts";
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

test("an observer learns that the leader's lock request has left its session, and is a lease", async () => {
  const log = new LogOfOne();
  const clock = new TestClock();
  const caller = new TestCaller(log, clock, 1);
  const terms = { claim: 1, wants: [want("boss")], wait: true, delayMs: 0, sessionTtlMs: 1_000, value: bytes("") };
  log.apply(2, { kind: "acquire", ...terms });
  log.apply(3, { kind: "acquire", ...terms, deadline: { ttlMs: 1_000, secret: "a".repeat(32) } });
  const sequence = log.revision;
  log.apply(2, { kind: "cancel", claim: 1 });
  const sessions: unknown[] = [];
  const stop = new AbortController();
  const observing = (async () => {
    for await (const leader of election("boss", caller, lock(caller, clock)).observe({ signal: stop.signal }))
      sessions.push(leader?.session);
  })();
  await settled();
  log.apply(3, { kind: "collect", claim: 1 });
  await settled();
  stop.abort();
  await assert.rejects(observing, { code: "ABORTED" });
  assert.deepEqual(sessions, [3, sequence]);
});
