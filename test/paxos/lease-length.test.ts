import assert from "node:assert/strict";
import { test } from "node:test";
import { Grants } from "../../packages/paxos/src/reads/lease.ts";
import {
  forgetLongLeases,
  isLeaseLengthDurable,
  longestGrantMs,
  recordLongerLease,
} from "../../packages/paxos/src/reads/lease-length.ts";
import { chooseMembers, coreOf, HIGH, LOW, OWN, sync, THREE } from "./parts.ts";

const leased = (leaseMs: number) => ({ ...THREE, leaseMs });

test("a lease forbids higher ballots until just before its end", () => {
  const grants = new Grants(0, 0, 1_000, 0);
  grants.grant(OWN, 7, 1_000, 1_000);
  grants.grant(LOW, 8, 1_000, 500);
  assert.deepEqual(
    [grants.forbids(HIGH, 1_999), grants.forbids(HIGH, 2_000), grants.forbids(OWN, 1_999)],
    [true, false, false],
  );
});

test("only the ballot and the disk that hold a lease can release it; after a restart, any disk can", () => {
  for (const [holder, ballot, incarnation, isReleased] of [
    [7, OWN, 7, true],
    [7, OWN, 8, false],
    [7, HIGH, 7, false],
    [null, OWN, 8, true],
  ] as const) {
    const grants = new Grants(0, OWN, 1_000, 0);
    if (holder !== null) grants.grant(OWN, holder, 0, 1_000);
    grants.release(ballot, incarnation);
    assert.equal(grants.forbids(HIGH, 0), !isReleased);
  }
});

test("a longer lease is recorded once, and counts when that is durable", () => {
  const core = coreOf(leased(1_000));
  recordLongerLease(core);
  recordLongerLease(core);
  assert.deepEqual(
    [isLeaseLengthDurable(core), sync(core), isLeaseLengthDurable(core)],
    [false, [{ kind: "lease", leaseMsMax: 1_000, membershipSlot: 0 }], true],
  );
});

test("a shorter lease is recorded only when the longer ones have expired", () => {
  for (const [leaseMs, records] of [
    [400, [{ kind: "lease", leaseMsMax: 400, membershipSlot: 1 }]],
    [1_000, []],
  ] as const) {
    const core = coreOf(leased(1_000), { leaseMsMax: 1_000 });
    chooseMembers(core, leased(leaseMs));
    core.grants.onMembershipChange();
    const recordsAt = (nowMs: number) => ((core.nowMs = nowMs), forgetLongLeases(core), sync(core));
    assert.deepEqual([...[999, 1_000, 1_001].map(recordsAt), longestGrantMs(core)], [[], records, [], leaseMs]);
  }
});

test("leases of a membership count from its slot on, even if their record is lost", () => {
  const memberships = [900, 700, 0].map((leaseMs, slot) => ({ members: leased(leaseMs), slot, floor: 0 }));
  const longest = [0, 1, 2].map((oldestLeaseMembershipSlot) =>
    longestGrantMs(coreOf(THREE, { memberships, oldestLeaseMembershipSlot })),
  );
  assert.deepEqual(longest, [900, 700, 0]);
});
