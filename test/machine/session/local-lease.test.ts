import assert from "node:assert/strict";
import { test } from "node:test";
import { CLOCK_LAG_MS_MAX } from "@quorate/base";
import { LocalLease, localLeaseMs } from "@quorate/machine";
import * as fc from "fast-check";

test("without drift the local lease lasts the whole lifetime, less what the lease clock may have missed", () => {
  assert.equal(localLeaseMs(5000, 0), 5000 - CLOCK_LAG_MS_MAX);
});

test("the default allows for two clocks that drift by 2 % each", () => {
  assert.equal(localLeaseMs(10_200), 9_800 - CLOCK_LAG_MS_MAX);
});

test("the local lease has ended before the log may expire the session, whatever both clocks do within the bound", async () => {
  const drift = fc.double({ min: 0, max: 0.2, noNaN: true });
  const skew = fc.double({ min: -1, max: 1, noNaN: true });
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 1e6 }),
      fc.nat(1e4),
      fc.double({ min: 0, max: CLOCK_LAG_MS_MAX, noNaN: true }),
      drift,
      skew,
      skew,
      (ttlMs, travelMs, missedMs, rho, client, leader) => {
        // Both are real times since the client sent the renewal: when the client stops relying on
        // its session, and when the leader's clock has counted out the session's lifetime.
        const leaseEndsMs = (localLeaseMs(ttlMs, rho) + missedMs) / (1 + client * rho);
        const logExpiresMs = travelMs + ttlMs / (1 + leader * rho);
        assert.ok(leaseEndsMs <= logExpiresMs + 1e-6);
      },
    ),
    { seed: 1 },
  );
});

test("a lease is longer than another only if it ends later", () => {
  const leaseFrom = (elapsedMsMax: number) => new LocalLease(null, { elapsedMsMax }, 1_000);
  assert.deepEqual(
    [4, 5, 6].map((sentMs) => leaseFrom(sentMs).isLongerThan(leaseFrom(5))),
    [false, false, true],
  );
});
