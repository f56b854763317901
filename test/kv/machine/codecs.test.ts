import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTuple, encodeCbor } from "@quorate/base";
import { kvMachine, type KvShape } from "@quorate/kv";
import { bytes } from "../log-of-one.ts";

const { codecs } = kvMachine();

test("every command comes back from its bytes as it was", () => {
  const commands: readonly KvShape["command"][] = [
    { kind: "put", key: "k", value: bytes("v"), flags: 3, ttlMs: 10 },
    { kind: "put", key: "k", value: null, flags: 4, ttlMs: 0 },
    { kind: "delete", range: { kind: "span", from: "a", end: "b" }, limit: 5, flags: 1 },
    { kind: "compareAndSet", key: "k", expected: { kind: "absent" }, value: null, flags: 0, ttlMs: 0 },
    {
      kind: "compareAndSet",
      key: "k",
      expected: { kind: "value", value: bytes("v") },
      value: bytes("w"),
      flags: 8,
      ttlMs: 0,
    },
    {
      kind: "compareAndSet",
      key: "k",
      expected: { kind: "revision", modRevision: 9 },
      value: bytes("w"),
      flags: 0,
      ttlMs: 0,
    },
    { kind: "increment", key: "k", by: -7 },
    { kind: "append", key: "k", tail: bytes("") },
    {
      kind: "transaction",
      when: [
        { kind: "value", range: { kind: "key", from: "k", end: "" }, operator: "=", operand: bytes("v") },
        { kind: "modRevision", range: { kind: "prefix", from: "k", end: "" }, operator: "<", operand: 9 },
        { kind: "lockHeld", lock: "l", token: 4 },
        { kind: "sessionLives", session: 2 },
      ],
      operations: [{ kind: "transaction", when: [], operations: [], otherwise: [] }],
      otherwise: [{ kind: "range", range: { kind: "prefix", from: "", end: "" }, after: "a", limit: 1, flags: 16 }],
    },
    { kind: "compact", revision: 5 },
  ];
  for (const command of commands) assert.deepEqual(codecs.command.decode(codecs.command.encode(command)), command);
});

test("what is not a command is refused, field by field", () => {
  const broken: readonly unknown[] = [
    null,
    [],
    [0],
    [9, 1],
    [1, "k"],
    [1, 5, bytes(""), 0, 0],
    [1, "k", "text", 0, 0],
    [1, "k", bytes(""), -1, 0],
    [1, "k", bytes(""), 0, 0.5],
    [2, [4, "", ""], 0, 0],
    [3, "k", [3], null, 0, 0],
    [4, "k", 2 ** 53],
    [6, [[8]], [], []],
    [6, [[2, [1, "k", ""], 5, 0]], [], []],
    [6, [], [[8, 1]], []],
    [8, -1],
  ];
  for (const each of broken)
    assert.throws(() => codecs.command.decode(encodeCbor(each)), TypeError, JSON.stringify(each));
});

test("transactions nested deeper than any limit allows are refused before they are walked", () => {
  let deep: unknown = [6, [], [], []];
  for (let depth = 0; depth < 20; depth += 1) deep = [6, [], [deep], []];
  assert.throws(() => codecs.command.decode(encodeCbor(deep)), TypeError);
});

test("the bytes of a message keep their numbers, which logs and clients of other releases contain", () => {
  const put = { kind: "put", key: "k", value: bytes("v"), flags: 3, ttlMs: 10 } as const;
  const range = { kind: "prefix", from: "a", end: "" } as const;
  const isNew = { kind: "version", range, operator: "=", operand: 0 } as const;
  const transaction = { kind: "transaction", when: [isNew], operations: [put], otherwise: [] } as const;
  assert.deepEqual(decodeTuple(codecs.command.encode(transaction)), [
    6,
    [[2, [2, "a", ""], 1, 0]],
    [[1, "k", bytes("v"), 3, 10]],
    [],
  ]);
  const changes = [{ key: "k", entry: null, previous: null, cause: "expired" }] as const;
  const event = { kind: "changes", revision: 7, changes, fragment: 0, last: true } as const;
  assert.deepEqual(decodeTuple(codecs.event.encode(event)), [1, 7, [["k", null, null, 1]], 0, true]);
});
