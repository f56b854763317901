import assert from "node:assert/strict";
import { test } from "node:test";
import { SkipAgreement } from "../../../packages/log/src/replica/faults/skip-agreement.ts";

const STEP = { slot: 5, index: 1, origin: 0, what: "a call" };
const RENOUNCED = { appliedTo: 4, failedIndex: 1, rulings: [{ ...STEP, state: "renounced" }] };
const PASSED = { appliedTo: 5, failedIndex: 0, rulings: [] };

interface Setup {
  /** By node. */
  readonly reports: Readonly<Record<number, object>>;
  readonly state?: string;
  /** That of node 1; all members have the incarnation 7. */
  readonly incarnation?: number;
  readonly nonVoters?: readonly number[];
  readonly waitedMs?: number;
}

/** Returns whether node 1 of the voters 1 to 3 skips a call for which it has a ruling with `state`. */
function skips({ reports, state = "renounced", incarnation = 7, nonVoters = [], waitedMs = 60_000 }: Setup): boolean {
  let stored = [{ ...STEP, state }];
  const rulings = {
    durable: () => stored,
    latest: () => stored,
    set: (_group: number, all: typeof stored) => (stored = all),
  };
  const agreement = new SkipAgreement(
    { node: 1, incarnation, group: 1, skippedSteps: [], rulings } as never,
    { base: 0, chosenTo: 0, accepted: [], faulty: [] } as never,
  );
  const membersOf = (nodes: readonly number[]) => nodes.map((node) => ({ node, incarnation: 7 }));
  const members = { voters: membersOf([1, 2, 3]), nonVoters: membersOf(nonVoters) };
  agreement.decide(STEP.slot, members as never, ({ node }) => reports[node] as never, waitedMs);
  return agreement.skippedIn(STEP.slot).includes(STEP.index);
}

test("rule 28: a call is skipped if all members have renounced it, or a majority has and an operator forces it", () => {
  const both = { 2: RENOUNCED, 3: RENOUNCED };
  for (const [setup, expected] of [
    [{ reports: both }, true],
    [{ reports: { 2: RENOUNCED } }, false],
    [{ reports: { 2: RENOUNCED, 3: PASSED } }, false],
    [{ reports: both, nonVoters: [4] }, false],
    // The former disk of this node may have run the call.
    [{ reports: both, incarnation: 8 }, false],
    [{ state: "forced", reports: { 2: RENOUNCED } }, true],
    [{ state: "forced", reports: { 2: RENOUNCED }, waitedMs: 1_999 }, false],
    [{ state: "forced", reports: { 2: RENOUNCED, 3: PASSED } }, false],
    [{ state: "forced", reports: {} }, false],
  ] as const)
    assert.equal(skips(setup), expected, JSON.stringify(setup));
});
