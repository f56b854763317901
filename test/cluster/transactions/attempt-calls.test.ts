import { ROWS_MISSING } from "@quorate/machine";
import assert from "node:assert/strict";
import { test } from "node:test";
import { spanOfKey } from "@quorate/ranges";
import { abortOf, AttemptCalls } from "../../../packages/cluster/src/transactions/attempt-calls.ts";
import { aborting, catalogOf, failure, fakeCluster, fakeNode, inTurn } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

function start() {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  return { clock, cluster, calls: new AttemptCalls(fakeNode(clock, cluster)) };
}

const writesOf = (...keys: string[]) => [
  { group: 2, spans: keys.map((key) => ({ machine: "m", span: spanOfKey(key) })) },
];

test("only a resolution that is too large is sent again, once, with spans that cover its keys", async () => {
  const resolve = { kind: "resolve", id: "a", committedAt: 5 };
  const attempt = { id: "a", coordinator: 2, beganAt: 1, patienceMs: 2_000 };
  const decide = { kind: "decide", attempt, claimant: null, parts: [], votes: [], results: [], abort: null };
  for (const [command, code, spanCounts] of [
    [{ ...resolve, writes: writesOf("a", "b") }, "TOO_LARGE", [2, 1]],
    [{ ...resolve, writes: writesOf("a", "b") }, "NO_LEADER", [2]],
    [{ ...decide, writes: writesOf("a", "b") }, "TOO_LARGE", [2]],
    [resolve, "TOO_LARGE", [undefined]],
  ] as const) {
    const { cluster, calls } = start();
    cluster.on[command.kind] = inTurn(failure(code), failure(code), {});
    assert.equal(await calls.tryCall(2, command as never), null);
    assert.deepEqual(
      cluster.take().map(({ writes }) => writes?.[0].spans.length),
      spanCounts,
    );
  }
});

test("a fault of this program is not taken for a silent group", async () => {
  const { cluster, calls } = start();
  cluster.on.resolve = new TypeError("a bug");
  await assert.rejects(calls.tryCall(2, { kind: "resolve", id: "a", committedAt: 0 }), TypeError);
  cluster.on = { resolve: failure("DEADLINE"), catalog: new TypeError("a bug") };
  await assert.rejects(calls.resolve([2], "a", 0), TypeError);
  assert.throws(() => abortOf(new RangeError("a bug"), 2, 0), RangeError);
});

test("a paused group is asked to resolve until it does, for as long as a pause can last", async () => {
  const { clock, cluster, calls } = start();
  cluster.on.resolve = inTurn({ kind: "declined" }, {});
  assert.equal(await clock.finish(calls.resolve([2, 3], "a", 5)), true);
  assert.equal(cluster.trace(), "resolve@2 resolve@3 resolve@2");
  cluster.on.resolve = ({ at }) => (at === 2 ? { kind: "declined" } : {});
  assert.equal(await clock.finish(calls.resolve([2, 3], "a", 5)), false);
  assert.ok(clock.nowMs() >= 5_000, "a pause lasts at most 5 s");
});

test("a silent group counts as resolved only if the catalog is known to have lost it", async () => {
  for (const [group, catalog, expected] of [
    [3, catalogOf(2), false],
    [4, catalogOf(2), true],
    [4, failure("NO_LEADER"), false],
  ] as const) {
    const { cluster, calls } = start();
    cluster.on = { resolve: failure("DEADLINE"), catalog };
    assert.equal(await calls.resolve([group], "a", 5), expected);
  }
});

test("an abort keeps the inner reason of its error, so that a slow disk does not end a move", () => {
  assert.equal(abortOf(ROWS_MISSING, 3, 4).innerReason, "rows-missing");
  assert.equal(abortOf(failure("OVERLOADED"), 3, 4).innerReason, undefined);
});

test("the error of a group decides whether another attempt may succeed", () => {
  for (const [error, cause, part] of [
    [failure("WRONG_GROUP"), "moved", 4],
    [failure("UNKNOWN_MACHINE"), "NOT_ACTIVE", 4],
    [failure("DISK_FULL"), "DISK_FULL", 4],
    [failure("DEADLINE"), "silent", 4],
    [aborting("changed", 6), "changed", 6],
  ] as const) {
    const abort = abortOf(error, 3, 4);
    assert.deepEqual([abort.cause, abort.part], [cause, part]);
  }
});
