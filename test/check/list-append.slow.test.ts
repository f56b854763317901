import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { assertCoverage } from "../seeded-random.ts";
import { checkListAppend, readTransactions } from "../../packages/check/src/internal.ts";
import type { ListStep, ListTransaction, Scalar } from "../../packages/check/src/internal.ts";

/** `x+1` appends, `x=12` reads [1, 2]. A leading `!` failed, `?` is unknown. All overlap, but `>` begins after all before. */
function historyOf(text: string): ListTransaction[] {
  let now = 0;
  return text.split(" | ").map((each, index) => {
    if (each.includes(">")) now += 2;
    const steps = [...each.matchAll(/(\w)([+=])(\d*)/g)].map(([, key, f, digits]): ListStep =>
      f === "+"
        ? { f: "append", key: key!, element: Number(digits) }
        : { f: "read", key: key!, list: digits!.split("").map(Number) },
    );
    const outcome = each.includes("!") ? "not-applied" : each.includes("?") ? "unknown" : "ok";
    return { process: each.includes("@") ? 99 : index, steps, outcome, invokedAt: now, returnedAt: now + 1 };
  });
}

// `@` marks transactions of one process.
const CASES = [
  ["G0", "x+1 y+1 | x+2 y+2 | x=12 y=21", "x+1 y+1 | x+2 y+2 | x=12 y=12"],
  ["G1a", "!x+1 | x=1", "?x+1 | x=1"],
  ["G1b", "x+1 x+2 | x=1", "x+1 x=1 x+2 | x=12"],
  ["G1c", "x+1 y=1 | y+1 x=1", "x+1 y= | y+1 x=1"],
  ["G-single", "x+1 y+1 | x= y=1", "x+1 y+1 | x= y="],
  ["G-single", "?x+1 y+1 | x= y=1", "?x+1 y+1 | > x= y="],
  ["G2", "x= y+1 | y= x+1", "x= y+1 | ?y= x+1 | x=1 y=1"],
  ["lost-update G-single", "x= x+1 | x= x+2 | x=12", "x= x+1 | x=1 x+2 | x=12"],
  ["lost-update G2", "x= x+1 | x= x+2", "x= x+1 | x+2 | x="],
  ["internal", "x+1 x=", "x+1 x=1"],
  ["internal", "x=1 x+1", "x= x+1"],
  ["internal", "x+1 | x= x=1", "x+1 | x=1 x=1"],
  ["duplicate-elements", "x+1 | x=11", "x+1 y+1 | x=1 y=1"],
  ["garbage-read", "y+1 | x=1", "y+1 | x="],
  ["incompatible-order", "x+1 | x+2 | x=12 | x=21", "x+1 | x+2 | x=2 | x=21"],
  ["incompatible-order", "x+1 x+2 | x=2", "x+1 | x+2 | x=2"],
  ["G0-realtime", "x+1 | > x+2 | x=21", "?x+1 | > x+2 | x=21"],
  ["G1c-realtime", "x=1 | > ?x+1", "x=1 | x+1"],
  ["G-single-realtime", "x+1 | > y+1 | > x=", "?x+1 | > x= | > x=1"],
  ["G-single-process", "@x+1 | > @?y+1 | > @x=", "@?x+1 | > @x="],
] as const;

for (const [types, bad, nearMiss] of CASES) {
  test(`${types}: ${bad}, but not ${nearMiss}`, () => {
    const { verdict, anomalies } = checkListAppend(historyOf(bad));
    assert.equal(anomalies.map(({ type }) => type).join(" "), types);
    assert.equal(verdict, /process|realtime/.test(types) ? "serializable" : "not-serializable");
    assert.deepEqual(checkListAppend(historyOf(nearMiss)), { verdict: "strictly-serializable", anomalies: [] });
  });
}

test("a cycle is explained edge by edge", () => {
  const { text } = checkListAppend(historyOf("x+1 z+4 | x+2 y+3 | y=3 | > x=12 | > z=")).anomalies[0]!;
  assert.match(text, /T5 precedes T1: T5 read "z" without the 4 that T1 appended.\n.*T1 returned before T5 began/);
  const flow = checkListAppend(historyOf("x+1 y=3 | x+2 y+3 | x=12")).anomalies[0]!;
  assert.deepEqual(flow.transactions, [1, 0]);
  assert.match(flow.text, /T1 read the 3 that T2 appended to "y".\n.*T1 appended 1 to "x" before T2 appended 2/);
});

type Lists = Record<string, readonly Scalar[]>;

/** Runs a transaction, and returns the new lists and the steps with what they read. */
function run(before: Lists, steps: readonly ListStep[]): [Lists, ListStep[]] {
  const lists = { ...before };
  const seen = steps.map((step) => {
    if (step.f === "read") return { ...step, list: lists[step.key] ?? [] };
    lists[step.key] = [...(lists[step.key] ?? []), step.element];
    return step;
  });
  return [lists, seen];
}

function someOrderFits(rest: readonly ListTransaction[], isStrict: boolean, lists: Lists = {}): boolean {
  if (rest.every(({ outcome }) => outcome !== "ok")) return true;
  return rest.some((next) => {
    if (next.outcome === "not-applied") return false;
    if (isStrict && rest.some((other) => other.outcome === "ok" && other.returnedAt < next.invokedAt)) return false;
    const [after, seen] = run(lists, next.steps);
    if (next.outcome === "ok" && !isDeepStrictEqual(seen, next.steps)) return false;
    return someOrderFits(
      rest.filter((other) => other !== next),
      isStrict,
      after,
    );
  });
}

const rarely = (oneIn: number) => fc.noBias(fc.nat(oneIn - 1)).map((drawn) => drawn === oneIn - 1);

/** Runs of a database that reads stale snapshots, misplaces and drops appends, and misreports outcomes. */
const arbitraryHistory = fc
  .array(
    fc.record({
      calls: fc.array(fc.tuple(fc.constantFrom("x", "y"), fc.boolean(), rarely(25)), { minLength: 1, maxLength: 4 }),
      outcome: fc.constantFrom("ok", "ok", "ok", "ok", "ok", "ok", "unknown", "unknown", "not-applied"),
      lag: fc.constantFrom(0, 0, 0, 1, 2),
      isFaulty: rarely(8),
      invokedAt: fc.nat(6),
      duration: fc.nat(6),
    }),
    { minLength: 2, maxLength: 6 },
  )
  .map((plans) => {
    const states: Lists[] = [{}];
    let element = 0;
    return plans.map(({ calls, outcome, lag, isFaulty, invokedAt, duration }, process): ListTransaction => {
      const called = calls.map(([key, reads]): ListStep =>
        reads ? { f: "read", key, list: [] } : { f: "append", key, element: ++element },
      );
      const steps = run(states.at(-1 - lag) ?? {}, called)[1].map((step, at) =>
        step.f === "read" && calls[at]![2] ? { ...step, list: step.list.slice(0, -1) } : step,
      );
      const [next] = run(states.at(-1)!, called);
      if (isFaulty && duration % 2 === 0) states.push({ ...next, x: (next["x"] ?? []).toReversed() });
      else if (isFaulty === (outcome === "not-applied")) states.push(next);
      return { process, steps, outcome, invokedAt, returnedAt: invokedAt + duration };
    });
  });

test("the verdict is that of a search over all serial orders", async () => {
  const met = new Set<string>();
  const property = fc.property(arbitraryHistory, (history) => {
    const { verdict, anomalies } = checkListAppend(history);
    assert.equal(verdict === "strictly-serializable", someOrderFits(history, true));
    assert.equal(verdict !== "not-serializable", someOrderFits(history, false));
    for (const each of [verdict, ...anomalies.map(({ type }) => type)]) met.add(each);
  });
  await fc.assert(property, { seed: 2020, numRuns: 4000 });
  const wanted =
    "strictly-serializable serializable G0 G1a G1b G1c G-single G2 lost-update internal incompatible-order";
  const missed = wanted.split(" ").filter((each) => !met.has(each));
  assertCoverage(missed.length === 0, `no history has ${missed.join(", ")}`);
});

test("100,000 transactions in one chain need no stack, valid or closed to a cycle", () => {
  const size = 100_000;
  const chain = Array.from({ length: size }, (_, at): ListTransaction => {
    const steps: ListStep[] = [
      { f: "read", key: `k${at}`, list: at === 0 ? [] : [1] },
      { f: "append", key: `k${at + 1}`, element: 1 },
      // Half of them read a list to which the other half appends later: 2.5 billion anti-dependencies.
      at < size / 2 ? { f: "read", key: "hot", list: [] } : { f: "append", key: "hot", element: at },
    ];
    return { process: at % 10, steps, outcome: "ok", invokedAt: at, returnedAt: at + 5 };
  });
  assert.equal(checkListAppend(chain).verdict, "strictly-serializable");
  chain[0] = { ...chain[0]!, steps: [...chain[0]!.steps, { f: "read", key: `k${size}`, list: [1] }] };
  const [cycle] = checkListAppend(chain).anomalies;
  assert.deepEqual([cycle!.type, cycle!.transactions.length], ["G1c", size]);
  assert.ok(cycle!.text.length < 5000);
});

test("EDN, a JSON array and JSON lines give the same transactions", () => {
  const events = [
    { process: 0, type: "invoke", f: "txn", value: [["append", 1, 5]] },
    { process: "nemesis", type: "info", f: "kill", value: "n1" },
    { process: 0, type: "info", f: "txn", value: "timeout" },
    { process: 1, type: "invoke", value: [["r", 1, null]] },
    { process: 1, type: "ok", value: [["r", 1, [5]]] },
    { process: 1, type: "invoke", value: [["append", 1, 6]] },
    { process: 1, type: "fail" },
    { process: 1, type: "invoke", value: [["append", 1, 7]] },
  ].map((event) => JSON.stringify(event));
  const history = readTransactions(events.join("\n"));
  assert.deepEqual(
    history.map(({ outcome }) => outcome),
    ["unknown", "ok", "not-applied", "unknown"],
  );
  assert.deepEqual(history[1]!.steps, [{ f: "read", key: "1", list: [5] }]);
  assert.deepEqual(readTransactions(`[${events.join(",\n")}]`), history);
  assert.deepEqual(
    readTransactions(
      events
        .join("\n")
        .replace(/"(\w+)":?/g, ":$1 ")
        .replaceAll("null", "nil"),
    ),
    history,
  );
});

test("a history that cannot be judged is refused, with its line", () => {
  const first = "{:process 0 :type :invoke :value [[:append 1 1]]}\n";
  for (const [second, code] of [
    ["{:process 1 :type :invoke :value [[:append 1 1]]}", "BAD_HISTORY"],
    ["{:process 0 :type :ok :value [[:append 1 2]]}", "BAD_HISTORY"],
    ["{:process 0 :type :ok :value []}", "BAD_HISTORY"],
    ["{:process 1 :type :ok :value []}", "BAD_HISTORY"],
    ["{:process 1 :type :invoke :value [[:w 1 1]]}", "BAD_FORMAT"],
    ["{:process 1 :type :invoke :value [[:r 1 1]]}", "BAD_FORMAT"],
    ["{:process 1 :type :invoke :f :read}", "BAD_MODEL"],
  ])
    assert.throws(() => checkListAppend(readTransactions(first + second!)), { code, line: 2 }, second);
  assert.throws(() => checkListAppend([{ ...historyOf("x+1")[0]!, returnedAt: -1 }]), { code: "BAD_HISTORY" });
});
