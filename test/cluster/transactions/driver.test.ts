import assert from "node:assert/strict";
import { test } from "node:test";
import { rangesResults } from "@quorate/keyed";
import { AttemptCalls } from "../../../packages/cluster/src/transactions/attempt-calls.ts";
import { Driver } from "../../../packages/cluster/src/transactions/driver.ts";
import { aborting, bugs, callback, failure, fakeCluster, fakeNode, NO_BYTES } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

const ATTEMPT = { id: "a", coordinator: 2, beganAt: 1, patienceMs: 2_000 };
const CLAIMANT = { id: "c", sinceMs: 1 };
const committed = (id: string) => rangesResults.encode({ kind: "committed", id, votes: [], results: [] });
const reserved = ({ at }) => ({ kind: "reserved", revision: 10 * at, results: [{ index: at, bytes: NO_BYTES }] });

/** Runs an attempt with one part in each group, whose index is the group. `decided` is the coordinator's answer. */
async function drive({ groups = [2, 3, 4], reserve = reserved, decided = committed("a"), ...options } = {}) {
  const { mayReserve = true, claimant = null } = options as never;
  const [clock, cluster, done] = [new TestClock(), fakeCluster(), callback()];
  const run = { counted: [] as string[], finished: [] as unknown[], decide: null };
  cluster.on.reserve = reserve;
  const context = {
    bugs,
    calls: new AttemptCalls(fakeNode(clock, cluster)),
    cleanUp: { finishCommit: (outcome: unknown) => run.finished.push(outcome) },
    count: (outcome: string) => run.counted.push(outcome),
    submit(command, submitted) {
      run.decide = command;
      if (decided instanceof Error) submitted(decided);
      else submitted(null, { bytes: decided, revision: 99 });
    },
  };
  const partOf = (index: number) => ({
    kind: "read",
    index,
    machine: "m",
    span: { from: "a", end: "b" },
    keys: 0,
    revision: 1,
  });
  const commit = { claimant, groups: groups.map((group) => ({ group, parts: [partOf(group)] })) };
  new Driver(context as never, ATTEMPT, commit as never).run(mayReserve, done);
  const isSynchronous = run.decide !== null;
  await clock.pass();
  return { ...run, done, isSynchronous, sent: [...cluster.sent], trace: cluster.trace() };
}

test("the decision has the writes that the participants have named for their receipts", async () => {
  const writes = [{ group: 3, spans: [] }];
  const { decide } = await drive({ groups: [2, 3], reserve: (request) => ({ ...reserved(request), writes }) });
  assert.deepEqual(decide.writes, writes);
});

test("an attempt that cannot commit reserves nothing, but its abort is submitted (rule 32)", async () => {
  const { decide, trace } = await drive({ mayReserve: false, decided: aborting("blocked") } as never);
  assert.deepEqual([decide.abort.cause, trace], ["blocked", ""]);
});

test("the earliest abort wins, and is passed on to the groups that have an intent or may get one", async () => {
  const answers = { 3: reserved({ at: 3 }), 4: aborting("changed", 4), 5: failure("DEADLINE") };
  const run = await drive({
    groups: [2, 3, 4, 5],
    reserve: ({ at }) => answers[at],
    decided: aborting("changed", 4),
  } as never);
  assert.deepEqual([run.decide.abort.cause, run.decide.results, run.counted], ["changed", [], ["changed"]]);
  const resolved = run.sent.filter(({ kind }) => kind === "resolve").map(({ at, committedAt }) => [at, committedAt]);
  assert.deepEqual(
    resolved.sort(([one], [other]) => one - other),
    [
      [3, 0],
      [5, 0],
    ],
  );
  assert.deepEqual(run.done.codes, ["ok"]);
  assert.deepEqual(rangesResults.decode(run.done.value.bytes), {
    kind: "aborted",
    abort: { cause: "changed", part: 4, reason: "" },
  });
});

test("the driver aborts the intents only if its decision can never be applied (rule 33)", async () => {
  for (const [decided, expected] of [
    [failure("NO_LEADER"), "reserve@3 resolve@3"],
    [failure("NO_LEADER", "unknown"), "reserve@3"],
    [failure("SESSION_ENDED", "unknown"), "reserve@3 resolve@3"],
    [failure("RELEASED", "unknown"), "reserve@3 resolve@3"],
  ] as const) {
    const { trace, done, counted } = await drive({ groups: [2, 3], decided } as never);
    assert.deepEqual([trace, done.codes, counted], [expected, [decided.code], []]);
  }
});

test("a stored result of another driver or machine goes to the client, and this attempt aborts", async () => {
  for (const decided of [committed("other"), rangesResults.encode({ kind: "done" }), Uint8Array.of(255)]) {
    const { trace, sent, done, counted, finished } = await drive({
      groups: [2, 3],
      decided,
      claimant: CLAIMANT,
    } as never);
    assert.deepEqual([trace, sent[1].committedAt], ["reserve@3 resolve@3 unclaim@3", 0]);
    assert.deepEqual([done.value.bytes, counted, finished], [decided, [], []]);
  }
});

test("a claim is given up after a final abort, and kept for another attempt", async () => {
  for (const [cause, claimant, expected] of [
    ["unmet", CLAIMANT, "reserve@3 resolve@3 unclaim@3"],
    ["blocked", CLAIMANT, "reserve@3 resolve@3"],
    ["unmet", null, "reserve@3 resolve@3"],
  ] as const)
    assert.equal((await drive({ groups: [2, 3], decided: aborting(cause), claimant } as never)).trace, expected);
});
