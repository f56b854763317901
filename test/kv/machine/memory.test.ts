import assert from "node:assert/strict";
import { test } from "node:test";
import type { KvShape } from "@quorate/kv";
import { bytes, LogOfOne } from "../log-of-one.ts";

type Operation = Exclude<KvShape["command"], { kind: "compact" }>;

const put = (key: string, value: string): Operation => ({ kind: "put", key, value: bytes(value), flags: 0, ttlMs: 0 });
const either = (operations: Operation[], otherwise: Operation[] = []): Operation => ({
  kind: "transaction",
  when: [],
  operations,
  otherwise,
});
const remove: Operation = { kind: "delete", range: { kind: "prefix", from: "", end: "" }, limit: 0, flags: 0 };

test("a command needs memory if it may add a key, lengthen a value, or put much into the history", () => {
  const log = new LogOfOne();
  log.put("small", "10");
  log.put("large", "x".repeat(5_000));
  const cases: [KvShape["command"], boolean][] = [
    [put("new", ""), true],
    [put("small", "100"), true],
    [put("large", "y".repeat(5_000)), true],
    [{ kind: "append", key: "small", tail: bytes("0") }, true],
    [{ kind: "increment", key: "new", by: 1 }, true],
    [either([remove], [either([put("new", "")])]), true],
    [put("small", "20"), false],
    [put("large", "short"), false],
    [{ kind: "increment", key: "small", by: 1 }, false],
    [{ kind: "compareAndSet", key: "small", expected: { kind: "absent" }, value: null, flags: 0, ttlMs: 0 }, false],
    [either([remove, put("small", "")]), false],
    [{ kind: "compact", revision: 1 }, false],
  ];
  const at = { revision: 9, logTimeMs: 0, session: 1, version: 2 };
  for (const [command, needs] of cases)
    assert.equal(log.machine.needsMemory!(command, at), needs, JSON.stringify(command));
});

test("changes that add no data need memory only above 1 KiB of history, which deletes never add", () => {
  const log = new LogOfOne();
  log.put("a", "x".repeat(1_000));
  const touch = { kind: "put", key: "a", value: null, flags: 4, ttlMs: 1 };
  const swapAway = { kind: "compareAndSet", key: "a", expected: { kind: "absent" }, value: null, flags: 0, ttlMs: 0 };
  const commands = [
    put("a", "x".repeat(924)),
    put("a", "x".repeat(925)),
    either(Array(11).fill(touch)),
    either(Array(11).fill(swapAway)),
  ];
  assert.deepEqual(
    commands.map((command) => log.machine.needsMemory!(command)),
    [false, true, true, false],
  );
});
