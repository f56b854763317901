import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { MAJORITY, type MemberChangeOptions, type Members } from "@quorate/paxos";
import { OutdatedRequests } from "../../../../sim/src/campaign/model/outdated-requests.ts";

const MEMBERS: Members = {
  voters: [{ node: 1, incarnation: 1, zone: 0 }],
  nonVoters: [],
  quorum: MAJORITY,
  leaseMs: 0,
};

/**
 * Repeats a request that was planned on the members of slot 7, while those of `slot` are in force.
 * Returns the violations, and how many requests the leader got.
 */
function repeatRequest(slot: number, answer: Error | null): { violations: readonly string[]; requests: number } {
  const violations: string[] = [];
  let requests = 0;
  const replica = {
    state: () => ({ membership: { slot } }),
    changeMembers: (_target: Members, done: (error: Error | null) => void, options?: MemberChangeOptions) => {
      assert.equal(options?.plannedAtSlot, 7);
      requests += 1;
      done(answer);
    },
  };
  const leader = { id: 2, process: { enter: (run: () => void) => run() }, replicaOf: () => replica };
  const world = {
    seed: 1,
    time: { after: (_ms: number, run: () => void) => run() },
    coverage: { hit: () => undefined },
    report: (invariant: string, witness: string) => void violations.push(`${invariant}: ${witness}`),
  };
  new OutdatedRequests(world as never, 3, () => leader as never).repeatLater(MEMBERS, 7);
  return { violations, requests };
}

test("a group violates G10 if it accepts a change that was planned on earlier members", () => {
  const refusal = new QuorateError("BAD_OPTION", "the members have changed", { outcome: "not-applied" });
  assert.deepEqual(repeatRequest(9, refusal), { violations: [], requests: 1 });
  assert.deepEqual(repeatRequest(9, null), {
    violations: [
      "G10: node 2 accepts a membership change of group 3 that was planned on the members of slot 7, although those of slot 9 are in force",
    ],
    requests: 1,
  });
});

test("a request is not repeated while the members on which it was planned are in force", () => {
  assert.deepEqual(repeatRequest(7, null), { violations: [], requests: 0 });
});
