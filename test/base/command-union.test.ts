import assert from "node:assert/strict";
import { test } from "node:test";
import { checkInt, commandList, commandUnion, laterField } from "@quorate/base";

const number = checkInt(0, 9);
const step = commandUnion({
  add: {
    number: 1,
    since: { counter: 1, log: 1 },
    fields: { by: number, cap: laterField({ counter: 1, log: 4 }, number) },
  },
  max: { number: 2, since: { counter: 3, log: 1 }, fields: {} },
});
const commands = commandUnion({
  all: { number: 7, since: { counter: 2, log: 1 }, fields: { steps: commandList(step, 9) } },
});

test("a command needs the highest version among its kind, what it carries, and its later fields", () => {
  const cases = [
    { steps: [], counter: 2, log: 1, tuple: [7, []] },
    { steps: [{ kind: "add", by: 5 }], counter: 2, log: 1, tuple: [7, [[1, 5]]] },
    { steps: [{ kind: "max" }, { kind: "add", by: 5, cap: 0 }], counter: 3, log: 4, tuple: [7, [[2], [1, 5, 0]]] },
  ];
  for (const { steps, counter, log, tuple } of cases) {
    const command = { kind: "all", steps };
    assert.deepEqual([commands.versionOf(command, "counter"), commands.versionOf(command, "log")], [counter, log]);
    assert.deepEqual([commands.encode(command), commands.decode(tuple)], [tuple, command]);
  }
  assert.deepEqual(commands.listPaths([]), ["all", "all.steps.add", "all.steps.add.cap", "all.steps.max"]);
});
