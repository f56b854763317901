import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, imageBytes, LogOfOne } from "../log-of-one.ts";

const put = (key: string, value: string) =>
  ({ kind: "put", key: key, value: bytes(value), flags: 0, ttlMs: 0 }) as const;
const remove = (key: string) =>
  ({ kind: "delete", range: { kind: "key", from: key, end: "" }, limit: 0, flags: 0 }) as const;

function holds(log: LogOfOne, ...compares: Parameters<typeof transaction>[0]): unknown {
  const result = log.apply(transaction(compares));
  return result.kind === "transaction" && result.succeeded;
}

function transaction(compares: Extract<Parameters<LogOfOne["apply"]>[0], { kind: "transaction" }>["when"]) {
  return { kind: "transaction", when: compares, operations: [], otherwise: [] } as const;
}

test("locks and sessions are asked of the context, and all comparisons must hold", () => {
  const log = new LogOfOne();
  log.heldLocks.set("l", 5);
  assert.equal(holds(log, { kind: "lockHeld", lock: "l", token: 5 }, { kind: "sessionLives", session: 1 }), true);
  assert.equal(holds(log, { kind: "lockHeld", lock: "l", token: 4 }, { kind: "sessionLives", session: 1 }), false);
  assert.equal(holds(log, { kind: "lockHeld", lock: "l", token: 5 }, { kind: "sessionLives", session: 2 }), false);
});

test("operations, nesting and changed keys are bounded, and the bounds are named in the refusal", () => {
  const log = new LogOfOne({ operationsMax: 3, nestingMax: 1, changesMax: 2 });
  assert.deepEqual(
    log.apply({
      kind: "transaction",
      when: [{ kind: "sessionLives", session: 1 }],
      operations: [remove("a"), remove("b")],
      otherwise: [],
    }),
    { kind: "refused", code: "TOO_MANY", subject: "operations", size: 4, limit: 3 },
  );
  assert.deepEqual(
    log.apply({
      kind: "transaction",
      when: [],
      operations: [
        {
          kind: "transaction",
          when: [],
          operations: [{ kind: "transaction", when: [], operations: [], otherwise: [] }],
          otherwise: [],
        },
      ],
      otherwise: [],
    }),
    { kind: "refused", code: "TOO_MANY", subject: "nested transactions", size: 2, limit: 1 },
  );
  for (const key of ["a", "b", "c"]) log.put(key, "");
  assert.deepEqual(log.apply({ kind: "delete", range: { kind: "prefix", from: "", end: "" }, limit: 0, flags: 0 }), {
    kind: "refused",
    code: "TOO_MANY",
    subject: "changed keys",
    size: 3,
    limit: 2,
  });
  assert.deepEqual(log.apply({ kind: "delete", range: { kind: "prefix", from: "", end: "" }, limit: 2, flags: 0 }), {
    kind: "delete",
    count: 2,
    previous: [],
    more: true,
  });
});

test("the keys in all ranges of a command are bounded together, and a refused command changes nothing", () => {
  const log = new LogOfOne({ rangeKeysMax: 7 });
  for (const key of ["a", "b", "c"]) log.put(key, "");
  const before = imageBytes(log.machine.image());
  const all = { kind: "prefix", from: "", end: "" } as const;
  const exist = { kind: "version", range: all, operator: ">", operand: 0 } as const;
  const count = { kind: "range", range: all, after: "", limit: 0, flags: 64 } as const;
  const refusal = { kind: "refused", code: "TOO_MANY", subject: "keys in ranges", size: 8, limit: 7 };
  const tooLong = [
    transaction([exist, exist, exist]),
    { ...transaction([exist]), operations: [put("d", ""), count, count] },
    { ...transaction([]), operations: [put("d", ""), transaction([exist, exist]), count] },
  ];
  for (const command of tooLong) assert.deepEqual(log.apply(command), refusal);
  assert.deepEqual(imageBytes(log.machine.image()), before);
  assert.equal(log.apply({ ...transaction([exist]), operations: [count] }).kind, "transaction");
  log.version = 1;
  for (const command of tooLong) assert.equal(log.apply(command).kind, "transaction", "as the release before");
});

test("a condition that compares long values of a range counts their length", () => {
  const log = new LogOfOne({ rangeKeysMax: 7 });
  const value = "x".repeat(2048);
  log.put("a", value);
  log.put("b", value);
  const range = { kind: "prefix", from: "", end: "" } as const;
  const equal = { kind: "value", range, operator: "=", operand: bytes(value) } as const;
  assert.equal(holds(log, equal), true);
  assert.equal(holds(log, { ...equal, operand: bytes("x") }, { ...equal, operator: "!=", operand: bytes("y") }), false);
  assert.equal(log.apply(transaction([equal, equal])).kind, "refused");
});

test("a transaction that only reads answers as many ranges as may be read together", () => {
  const log = new LogOfOne({ rangeKeysMax: 7 });
  for (const key of ["a", "b", "c"]) log.put(key, "");
  const all = { kind: "prefix", from: "", end: "" } as const;
  const exist = { kind: "version", range: all, operator: ">", operand: 0 } as const;
  const count = { kind: "range", range: all, after: "", limit: 0, flags: 64 } as const;
  const counted = { kind: "range", entries: [], count: 3, next: "" };
  const query = (conditions: number) =>
    log.query({
      kind: "transaction",
      when: Array.from({ length: conditions }, () => exist),
      operations: [count, count, count],
      otherwise: [],
    });
  assert.deepEqual(query(0), { kind: "transaction", succeeded: true, results: [counted, counted] });
  assert.deepEqual(query(1), { kind: "transaction", succeeded: true, results: [counted] });
  const refusal = { kind: "refused", code: "TOO_MANY", subject: "keys in ranges", size: 8, limit: 7 };
  assert.deepEqual(query(2), refusal);
  assert.deepEqual(query(3), refusal);
});

test("a command whose result would be larger than results may be is refused before it changes anything", () => {
  const log = new LogOfOne();
  log.resultBytesMax = 10_000;
  const value = "x".repeat(1000);
  for (let index = 0; index < 12; index++) log.put(`big/${index}`, value);
  const before = imageBytes(log.machine.image());
  const get = { kind: "range", range: { kind: "key", from: "big/0", end: "" }, after: "", limit: 1, flags: 0 } as const;
  const previous = { kind: "delete", range: { kind: "prefix", from: "big/", end: "" }, limit: 0, flags: 1 } as const;
  for (const command of [
    previous,
    { kind: "transaction", when: [], operations: [put("small", "1"), previous], otherwise: [] } as const,
    { kind: "transaction", when: [], operations: Array.from({ length: 10 }, () => get), otherwise: [] } as const,
    {
      kind: "transaction",
      when: [],
      operations: [
        { kind: "transaction", when: [], operations: Array.from({ length: 5 }, () => get), otherwise: [] } as const,
        ...Array.from({ length: 5 }, () => get),
      ],
      otherwise: [],
    } as const,
  ]) {
    const refused = log.apply(command);
    assert.ok(refused.kind === "refused");
    assert.deepEqual([refused.code, refused.limit], ["RESULT_TOO_LARGE", 10_000]);
    assert.deepEqual(imageBytes(log.machine.image()), before);
  }
  const done = log.apply({
    kind: "transaction",
    when: [],
    operations: Array.from({ length: 8 }, () => get),
    otherwise: [],
  });
  assert.equal(done.kind, "transaction");
  assert.deepEqual(
    log.apply({ kind: "delete", range: { kind: "prefix", from: "big/", end: "" }, limit: 0, flags: 0 }),
    { kind: "delete", count: 12, previous: [], more: false },
  );
});

test("conditions count against operationsMax, in commands and in transactions that only read", () => {
  const log = new LogOfOne({ operationsMax: 3 });
  const withConditions = (count) => transaction(Array(count).fill({ kind: "sessionLives", session: 1 }));
  assert.deepEqual(
    [2, 3].map((count) => log.apply(withConditions(count)).code),
    [undefined, "TOO_MANY"],
  );
  assert.deepEqual(
    [3, 4].map((count) => log.query(withConditions(count)).code),
    [undefined, "TOO_MANY"],
  );
});

test("a transaction that only reads is refused if its conditions alone read too many keys", () => {
  const log = new LogOfOne({ rangeKeysMax: 1 });
  for (const key of "ab") log.put(key, "");
  const exist = { kind: "version", range: { kind: "prefix", from: "", end: "" }, operator: ">", operand: 0 };
  assert.equal(log.query(transaction([exist])).code, "TOO_MANY");
});

test("an append may fill a value up to valueBytesMax", () => {
  const log = new LogOfOne({ valueBytesMax: 4 });
  log.put("a", "12");
  assert.deepEqual(log.apply({ kind: "append", key: "a", tail: bytes("34") }), { kind: "append", bytes: 4 });
});

test("the lowest safe integer can be incremented", () => {
  const log = new LogOfOne();
  log.put("n", String(Number.MIN_SAFE_INTEGER));
  assert.equal(log.apply({ kind: "increment", key: "n", by: 1 }).value, Number.MIN_SAFE_INTEGER + 1);
});

test("a long value is no number, however long it is", () => {
  const log = new LogOfOne();
  log.put("n", "1".repeat(1 << 20));
  assert.equal(log.apply({ kind: "increment", key: "n", by: 1 }).code, "NOT_A_NUMBER");
});
