import assert from "node:assert/strict";
import { test } from "node:test";
import { NET_LIMITS } from "@quorate/net";
import { HttpFailure } from "../../../packages/server/src/http/locks/failures.ts";
import { createQuotas, type RequestQuota } from "../../../packages/server/src/http/locks/request-quota.ts";

/** Returns how many requests the quota admits before it answers 429. */
function fill(quota: RequestQuota, address: string, tokenName: string): number {
  const connection = { keepOpen: () => () => undefined, measureFileShare: () => 0 };
  for (let count = 0; ; count++) {
    try {
      quota.add(connection, address, tokenName);
    } catch (error) {
      assert.ok(error instanceof HttpFailure && error.status === 429);
      return count;
    }
  }
}

test("by default, each kind of request has the documented quota, whatever the other kinds use", () => {
  const quotas = createQuotas(NET_LIMITS);
  const kinds = [
    { kind: "waiter", callerMax: 3_072, nodeMax: 4_096 },
    { kind: "observer", callerMax: 3_072, nodeMax: 4_096 },
    { kind: "other", callerMax: 3_072, nodeMax: 4_096 },
    { kind: "holder", callerMax: 6_000, nodeMax: 8_000 },
  ] as const;
  for (const { kind, callerMax, nodeMax } of kinds) {
    assert.equal(fill(quotas[kind], "192.0.2.1", "ann"), callerMax, kind);
    assert.equal(fill(quotas[kind], "192.0.2.1", "ben"), 0, kind);
    assert.equal(fill(quotas[kind], "192.0.2.2", "ann"), 0, kind);
    assert.equal(fill(quotas[kind], "192.0.2.2", "ben"), nodeMax - callerMax, kind);
  }
});

test("higher limits raise a quota only to 8,000, and lower ones do not apply to holders", () => {
  const { waiter } = createQuotas({ connectionsMax: 20_000, connectionsPerAddressMax: 15_000 });
  assert.deepEqual([fill(waiter, "192.0.2.1", ""), fill(waiter, "192.0.2.2", "")], [6_000, 2_000]);
  assert.equal(fill(createQuotas({ connectionsMax: 1, connectionsPerAddressMax: 1 }).holder, "192.0.2.1", ""), 6_000);
});
