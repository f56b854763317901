import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { kvMachine } from "@quorate/kv";
import { bytes, imageBytes, LogOfOne } from "../log-of-one.ts";

test("a key or value over its limit is refused, and nothing is changed", () => {
  const log = new LogOfOne({ valueBytesMax: 4, keyBytesMax: 4 });
  const before = imageBytes(log.machine.image());
  assert.deepEqual(log.put("a", "12345"), { kind: "refused", code: "TOO_LARGE", subject: "a", size: 5, limit: 4 });
  assert.deepEqual(log.put("äää", "1"), { kind: "refused", code: "TOO_LARGE", subject: "key", size: 6, limit: 4 });
  assert.deepEqual(log.put("", "1"), { kind: "refused", code: "TOO_LARGE", subject: "key", size: 0, limit: 4 });
  assert.deepEqual(log.apply({ kind: "append", key: "a", tail: bytes("12345") }), {
    kind: "refused",
    code: "TOO_LARGE",
    subject: "a",
    size: 5,
    limit: 4,
  });
  assert.deepEqual(imageBytes(log.machine.image()), before);
});

test("a full store refuses what makes it larger, and still takes deletes and what makes it smaller", () => {
  const log = new LogOfOne({ storeBytesMax: 300 });
  assert.deepEqual(log.put("a", "x".repeat(100)), { kind: "put", previous: null });
  assert.deepEqual(log.put("b", "x"), { kind: "refused", code: "STORE_FULL", subject: "b", size: 361, limit: 300 });
  assert.deepEqual(log.put("a", "y"), { kind: "put", previous: null });
  assert.deepEqual(log.put("b", "x"), { kind: "put", previous: null });
  assert.deepEqual(log.apply({ kind: "delete", range: { kind: "key", from: "a", end: "" }, limit: 0, flags: 0 }), {
    kind: "delete",
    count: 1,
    previous: [],
    more: false,
  });
});

test("increment counts in plain decimal and refuses what is no number or leaves the safe integers", () => {
  const log = new LogOfOne();
  assert.deepEqual(log.apply({ kind: "increment", key: "n", by: -3 }), { kind: "increment", value: -3 });
  assert.deepEqual(log.apply({ kind: "increment", key: "n", by: 3 }), { kind: "increment", value: 0 });
  assert.deepEqual(log.query({ kind: "get", key: "n", atRevision: 0 }), {
    kind: "get",
    entry: ["n", bytes("0"), 2, 3, 2, 0, 0],
  });
  assert.deepEqual(log.apply({ kind: "increment", key: "n", by: Number.MAX_SAFE_INTEGER }), {
    kind: "increment",
    value: Number.MAX_SAFE_INTEGER,
  });
  assert.deepEqual(log.apply({ kind: "increment", key: "n", by: 1 }), {
    kind: "refused",
    code: "OUT_OF_RANGE",
    subject: "n",
    size: 0,
    limit: 0,
  });
  for (const text of ["", "1.5", "01", "-0", " 1", "0x1", "99999999999999999"]) {
    log.put("t", text);
    assert.deepEqual(
      log.apply({ kind: "increment", key: "t", by: 1 }),
      { kind: "refused", code: "NOT_A_NUMBER", subject: "t", size: 0, limit: 0 },
      JSON.stringify(text),
    );
  }
});

test("keys expire at their log time in the order of time and key, at most so many a step", () => {
  const log = new LogOfOne({ expiriesMax: 2 });
  for (const [key, ttlMs] of [
    ["c", 10],
    ["b", 20],
    ["a", 10],
    ["d", 30],
  ] as const)
    log.apply({ kind: "put", key: key, value: bytes(""), flags: 0, ttlMs: ttlMs });
  assert.equal(log.machine.dueMs?.(), 10);
  log.advanceTo(25);
  assert.deepEqual(
    log.query({
      kind: "range",
      range: { kind: "prefix", from: "", end: "" },
      after: "",
      limit: 0,
      flags: 32,
      atRevision: 0,
    }),
    {
      kind: "range",
      entries: [
        ["b", null, 3, 3, 1, 0, 20],
        ["d", null, 5, 5, 1, 0, 30],
      ],
      count: 2,
      next: "",
    },
  );
  assert.equal(log.machine.dueMs?.(), 20, "what is left over is due at once");
  log.advanceTo(25);
  assert.equal(log.machine.dueMs?.(), 30);
});

test("the end of a session deletes its keys in one revision, and no others", () => {
  const log = new LogOfOne();
  log.apply({ kind: "put", key: "b", value: bytes(""), flags: 2, ttlMs: 0 });
  log.apply({ kind: "put", key: "a", value: bytes(""), flags: 2, ttlMs: 0 });
  log.put("c", "");
  log.apply({ kind: "put", key: "d", value: bytes(""), flags: 2, ttlMs: 0 });
  log.put("d", "no longer");
  const watcher = log.machine.watch?.(
    { range: { kind: "prefix", from: "", end: "" }, afterRevision: log.revision, flags: 0 },
    () => undefined,
  );
  log.endSession(1);
  assert.deepEqual(watcher?.pull(1000)[0], {
    kind: "changes",
    revision: log.revision,
    changes: [
      { key: "a", entry: null, previous: null, cause: "session-ended" },
      { key: "b", entry: null, previous: null, cause: "session-ended" },
    ],
    fragment: 0,
    last: true,
  });
  assert.deepEqual(
    log.query({
      kind: "range",
      range: { kind: "prefix", from: "", end: "" },
      after: "",
      limit: 0,
      flags: 64,
      atRevision: 0,
    }),
    { kind: "range", entries: [], count: 2, next: "" },
  );
});

test("an ephemeral key needs a session that lives, and a session may own only so many", () => {
  const log = new LogOfOne({ ephemeralKeysMax: 1 });
  assert.deepEqual(log.apply({ kind: "put", key: "a", value: bytes(""), flags: 2, ttlMs: 0 }, 0), {
    kind: "refused",
    code: "NO_SESSION",
    subject: "a",
    size: 0,
    limit: 0,
  });
  assert.deepEqual(log.apply({ kind: "put", key: "a", value: bytes(""), flags: 2, ttlMs: 0 }, 7), {
    kind: "refused",
    code: "NO_SESSION",
    subject: "a",
    size: 7,
    limit: 0,
  });
  log.apply({ kind: "put", key: "a", value: bytes(""), flags: 2, ttlMs: 0 });
  assert.deepEqual(log.apply({ kind: "put", key: "b", value: bytes(""), flags: 2, ttlMs: 0 }), {
    kind: "refused",
    code: "TOO_MANY",
    subject: "ephemeral keys",
    size: 2,
    limit: 1,
  });
  assert.deepEqual(log.apply({ kind: "put", key: "a", value: bytes("again"), flags: 2, ttlMs: 0 }), {
    kind: "put",
    previous: null,
  });
});

test("a command that throws changes nothing", () => {
  const log = new LogOfOne();
  log.put("a", "one");
  const before = imageBytes(log.machine.image());
  const broken = {
    kind: "transaction",
    when: [],
    operations: [
      { kind: "put", key: "a", value: bytes("two"), flags: 0, ttlMs: 0 },
      { kind: "put", key: "b", value: bytes(""), flags: 0, ttlMs: 0 },
      null,
    ],
    otherwise: [],
  } as never;
  assert.throws(() => log.apply(broken), TypeError);
  assert.deepEqual(imageBytes(log.machine.image()), before);
  assert.equal(log.machine.dueMs?.(), Infinity);
});

test("an image of a newer version is refused in words", () => {
  const context = new LogOfOne().context();
  assert.throws(
    () => kvMachine().restore(context, 5),
    (error) => error instanceof QuorateError && error.code === "LOG_NEWER" && /version 5/.test(error.message),
  );
});

test("images of version 1 are still read, and there is no version 0", () => {
  const log = new LogOfOne();
  const restore = kvMachine().restore(log.context(), 1);
  restore.push(imageBytes(log.machine.image()));
  assert.equal(restore.end().dueMs!(), Infinity);
  assert.throws(() => kvMachine().restore(log.context(), 0), QuorateError);
});

test("a store is created only if a result can hold a key with two of its largest values", () => {
  const definition = kvMachine({ keyBytesMax: 10, valueBytesMax: 100, pageBytesMax: 100 });
  const create = (resultBytesMax) => definition.create({ ...new LogOfOne().context(), resultBytesMax });
  create(1_244);
  assert.throws(() => create(1_243), { code: "BAD_OPTION" });
});
