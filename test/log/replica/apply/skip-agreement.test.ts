import assert from "node:assert/strict";
import { test } from "node:test";
import { SkipAgreement } from "../../../../packages/log/src/replica/apply/skip-agreement.ts";
import { assertCases, entryOf, failureOf, membersOf, OWN_BALLOT } from "../fakes.ts";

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

/** Reads a ruling that is written as `SLOT:INDEX STATE`. */
function rulingOf(text: string) {
  const [slot, index, state = "renounced"] = text.split(/[: ]/);
  return { ...STEP, slot: Number(slot), index: Number(index), state };
}

/** Node 1 starts with the rulings `stored` on its disk. */
function start({ stored = [] as string[], orders = [] as string[], ...durable } = {}) {
  let all = stored.map(rulingOf);
  const writes = { count: 0 };
  const rulings = { durable: () => all, latest: () => all, set: (_group, next) => ((all = next), writes.count++) };
  const agreement = new SkipAgreement(
    { node: 1, incarnation: 7, group: 1, skippedSteps: orders.map(rulingOf), rulings } as never,
    { base: 0, chosenTo: 0, accepted: [], faulty: [], promised: 0, promisedLost: false, ...durable } as never,
  );
  const list = (): string[] => all.map(({ slot, index, state }) => `${slot}:${index} ${state}`);
  const fail = (step: string, isTracked = true, entry = {}): void =>
    agreement.noteFailure(entryOf(rulingOf(step).slot, entry), failureOf(rulingOf(step).index), isTracked);
  const hear = (heard: string[], isTracked = true): void =>
    agreement.hear({ rulings: heard.map(rulingOf) } as never, 4, isTracked);
  return { agreement, writes, list, fail, hear };
}

test("rule 28: a failed call is renounced only if no earlier process of the node may have completed it", () => {
  const renounces = ({ isTracked = true, entry = {}, ...setup }): boolean => {
    const { list, fail } = start(setup);
    fail("5:2", isTracked, entry);
    return list().includes("5:2 renounced");
  };
  const entry = { origin: OWN_BALLOT };
  assertCases(renounces, [
    [{ chosenTo: 4 }, true],
    [{ isTracked: false }, false],
    [{ promisedLost: true }, false],
    [{ chosenTo: 5 }, false],
    [{ accepted: [entryOf(5)] }, false],
    [{ faulty: [5] }, false],
    [{ promised: OWN_BALLOT, entry }, false],
    [{ promised: OWN_BALLOT - 1, entry }, true],
    [{ promised: 9_999 }, true],
    // No process has got past a call that is renounced and not skipped.
    [{ chosenTo: 5, stored: ["5:1"] }, true],
    [{ chosenTo: 5, stored: ["4:9", "6:1"] }, true],
    [{ chosenTo: 5, stored: ["5:3"] }, false],
    [{ chosenTo: 5, stored: ["6:1"] }, false],
    [{ chosenTo: 5, stored: ["5:1 skipped"] }, false],
    [{ chosenTo: 5, stored: ["4:1"], base: 4 }, false],
  ]);
});

test("a call that this process has got past is not renounced if it fails in a later attempt", () => {
  const { agreement, list, fail, hear } = start();
  fail("5:3");
  fail("5:2");
  hear(["5:1", "5:2 skipped"]);
  assert.deepEqual([list(), agreement.failedIndexIn(5), agreement.failedIndexIn(6)], [["5:3 renounced"], 3, 0]);
});

test("a stuck replica takes over skips, and renounces with its peers unless a skip lets it go on", () => {
  const rulingsOf = ({ heard, isTracked = true, ...setup }): string[] => {
    const { list, hear } = start(setup);
    hear(heard, isTracked);
    return list();
  };
  assertCases(rulingsOf, [
    [{ heard: ["4:1", "5:1", "5:2 forced"] }, ["5:1 renounced"]],
    [{ heard: ["5:1"], chosenTo: 5 }, []],
    [{ heard: ["5:1", "6:1 skipped"], isTracked: false }, ["6:1 skipped"]],
    [{ heard: ["5:1 skipped", "6:1"] }, ["5:1 skipped"]],
    [{ heard: ["6:1 skipped", "6:2"] }, ["6:1 skipped", "6:2 renounced"]],
    [{ heard: ["5:1 skipped", "6:1"], stored: ["5:2"] }, ["5:2 renounced", "5:1 skipped", "6:1 renounced"]],
    [{ heard: ["5:1"], stored: ["5:1 skipped"] }, ["5:1 skipped"]],
  ]);
});

test("rulings are written only if they are new, and are dropped once a checkpoint covers them", () => {
  const { agreement, writes, list, hear } = start({ stored: ["3:1 skipped", "4:1 skipped", "5:1"] });
  hear(["5:1"]);
  assert.equal(writes.count, 0);
  agreement.checkpointed(3);
  hear(["5:2"]);
  assert.deepEqual(list(), ["4:1 skipped", "5:1 renounced", "5:2 renounced"]);
});

test("a replica is skipping in a slot once its own failure and all rulings there are skipped", () => {
  const isSkipping = ([failed, ...stored]: readonly string[]): boolean => {
    const { agreement, fail } = start({ stored });
    fail(failed!, false);
    return agreement.isSkipping(5);
  };
  assertCases(isSkipping, [
    [["5:1", "5:1 skipped", "6:1"], true],
    [["4:2", "5:1 skipped"], true],
    [["5:2", "5:1 skipped"], false],
    [["5:1", "5:1 skipped", "5:2"], false],
  ]);
});

test("an order takes effect when its slot is reached, and includes the renounced calls after it in that slot", () => {
  const { agreement, list } = start({ orders: ["5:2", "7:1"], stored: ["4:1 skipped", "5:1", "5:3", "6:1"] });
  assert.equal(agreement.findUndecided(entryOf(4)), undefined);
  assert.equal(agreement.findUndecided(entryOf(5))?.index, 1);
  assert.deepEqual(list(), ["4:1 skipped", "5:1 renounced", "5:3 forced", "6:1 renounced", "5:2 forced"]);
  assert.equal(agreement.findUndecided(entryOf(7))?.state, "forced");
});

test("an order needs more than half of the voters, and yields only to a peer that is past the call", () => {
  const isForced = ({ third, voters = [1, 2, 3] }): boolean => {
    const { agreement, list } = start({ stored: ["5:1 forced", "6:1 forced"] });
    const reports = {
      2: { ...RENOUNCED, rulings: ["5:1", "6:1"].map(rulingOf) },
      3: { rulings: [], appliedTo: 4, ...third },
    };
    agreement.decide(5, membersOf(voters), ({ node }) => reports[node], 10_000);
    assert.equal(list()[1], "6:1 forced");
    return list()[0] === "5:1 skipped";
  };
  assertCases(isForced, [
    [{ third: { failedIndex: 1 } }, true],
    [{ third: { failedIndex: 2 } }, false],
    [{ third: { failedIndex: 1 }, voters: [1, 2, 3, 4] }, false],
  ]);
});
