import { test } from "node:test";
import { kvMachine, type KvShape } from "@quorate/kv";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { bytes } from "../log-of-one.ts";

const KEYS = ["a", "ab", "b", "\u{10000}", "\uffff"];
const VALUES = ["", "1", "seven"];

function oneOf<T>(random: () => number, ...choices: readonly T[]): T {
  return choices[Math.floor(random() * choices.length)]!;
}

function range(random: () => number): Extract<KvShape["query"], { kind: "range" }>["range"] {
  const from = oneOf(random, ...KEYS);
  return oneOf(
    random,
    { kind: "key", from, end: "" },
    { kind: "prefix", from, end: "" },
    { kind: "span", from, end: oneOf(random, "", ...KEYS) },
  );
}

function command(random: () => number): KvShape["command"] {
  const key = oneOf(random, ...KEYS);
  const value = bytes(oneOf(random, ...VALUES));
  const put = { kind: "put", key, value, flags: oneOf(random, 0, 1, 2, 8), ttlMs: oneOf(random, 0, 0, 300) } as const;
  const remove = {
    kind: "delete",
    range: range(random),
    limit: oneOf(random, 0, 1),
    flags: oneOf(random, 0, 1),
  } as const;
  return oneOf<KvShape["command"]>(
    random,
    put,
    put,
    remove,
    { kind: "compareAndSet", key, expected: { kind: "absent" }, value, flags: 0, ttlMs: 0 },
    { kind: "increment", key, by: oneOf(random, -1, 2) },
    { kind: "append", key, tail: value },
    {
      kind: "transaction",
      when: [{ kind: "version", range: range(random), operator: ">", operand: 1 }],
      operations: [put, remove, { kind: "increment", key: "a", by: 1 }],
      otherwise: [remove, put],
    },
    { kind: "compact", revision: oneOf(random, 1, 10, 30) },
  );
}

function query(random: () => number): KvShape["query"] {
  const atRevision = oneOf(random, 0, 0, 5, 20);
  return oneOf<KvShape["query"]>(
    random,
    { kind: "get", key: oneOf(random, ...KEYS), atRevision },
    {
      kind: "range",
      range: range(random),
      after: "",
      limit: oneOf(random, 0, 2),
      flags: oneOf(random, 0, 16),
      atRevision,
    },
    { kind: "status" },
  );
}

function watch(random: () => number): KvShape["watch"] {
  return { range: range(random), afterRevision: oneOf(random, 0, 10), flags: oneOf(random, 0, 1, 32) };
}

for (const { name, run } of machineSuite(kvMachine(), { command, query, watch })) test(name, run);
