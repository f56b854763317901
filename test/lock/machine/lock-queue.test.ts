import assert from "node:assert/strict";
import { test } from "node:test";
import { LogOfOne, want } from "../log-of-one.ts";

test("only claims for permits set the size of a semaphore, and must agree on it", () => {
  const log = new LogOfOne();
  const size = () => log.query({ kind: "describe", lock: "s" }).lock.permitsMax;
  const wants = [want("s"), want("s", "permits", 1, 3), want("s", "shared")];
  assert.deepEqual(
    wants.map((each, at) => log.acquire(at + 1, 1, [each]).kind),
    ["claim", "claim", "claim"],
  );
  assert.equal(size(), 3);
  log.apply(2, { kind: "cancel", claim: 1 });
  assert.equal(size(), 0);
});

test("a claim is delayed only by the lost holders that keep it out", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")], { delayMs: 300 });
  log.acquire(1, 2, [want("b", "shared")], { delayMs: 900 });
  log.endSessions(1);
  const delayOf = (...wants) => log.acquire(2, 1, wants, { wait: false }).delayedUntilMs;
  assert.equal(delayOf(want("a", "shared")), 300);
  assert.equal(delayOf(want("a"), want("b", "shared"), want("free")), 300);
  assert.equal(delayOf(want("a"), want("b")), 900);
});

test("a token that several holders share is valid until the last of them has released it", () => {
  const log = new LogOfOne();
  log.acquire(1, 1, [want("a")]);
  for (const session of [2, 3]) log.acquire(session, 1, [want("a", "shared")]);
  log.apply(1, { kind: "cancel", claim: 1 });
  const token = log.revision;
  log.acquire(4, 1, [want("a", "shared")]);
  for (const [session, isValid] of [
    [2, true],
    [3, false],
  ] as const) {
    log.apply(session, { kind: "release", claim: 1, token });
    assert.equal(log.validate("a", token), isValid);
  }
});
