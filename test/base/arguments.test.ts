import assert from "node:assert/strict";
import { test } from "node:test";
import { argument } from "@quorate/base";

const { text, wholeNumber, listOf, flag, fields } = argument;
const HALF = "\uD83E";

for (const [name, rule, good, bad] of [
  ["text", text(1, 2), ["a", "ab", "🦊"], ["", "abc", HALF, 1, ["a"]]],
  ["pathPart", argument.pathPart(2), ["ab"], ["", "a/", 1]],
  ["wholeNumber", wholeNumber(0, 2), [0, 2], [-1, 3, 0.5, -0, "1"]],
  ["duration", argument.duration, [0, 0.5, Infinity], [-1, NaN, "1"]],
  ["flag", flag, [true, false], [0, undefined]],
  ["textOrBytes", argument.textOrBytes, ["", new Uint8Array(1)], [HALF, [1]]],
  ["bytes", argument.bytes(2), [new Uint8Array(2)], [new Uint8Array(3), "ab"]],
  ["callback", argument.callback, [() => 0], [{}]],
  ["abortSignal", argument.abortSignal, [AbortSignal.abort()], [null, "a", new EventTarget(), { aborted: false }]],
  ["oneOf", argument.oneOf("a", "b"), ["a", "b"], ["c"]],
  ["optional", argument.optional(flag), [undefined, true], [null]],
  ["nullable", argument.nullable(flag), [null, true], [undefined]],
  ["listOf", listOf(text(), 1, 2), [["a"], ["a", "b"]], [[], ["a", "b", "c"], ["a", 1], "a"]],
  ["anyOf", argument.anyOf(flag, text()), [true, "a"], [1]],
  ["fields", fields({ a: flag }), [{ a: true, other: 1 }], [{}, { a: 1 }]],
  [
    "options",
    argument.options({ a: flag }),
    [undefined, {}, { other: undefined }],
    [{ a: 1 }, { other: 1 }, null, [], 1],
  ],
] as const) {
  test(`the rule ${name} accepts values up to its limits, and no others`, () => {
    assert.deepEqual(
      good.map(rule),
      good.map(() => ""),
    );
    for (const [index, value] of bad.entries()) assert.notEqual(rule(value), "", `value ${index}`);
  });
}

test("a rule says which values it accepts", () => {
  for (const [rule, words] of [
    [text(), "a string"],
    [text(1), "a string that is not empty"],
    [text(1, 9), "a string of 1 to 9 characters"],
    [listOf(flag), "a list"],
    [listOf(flag, 1), "a list that is not empty"],
    [listOf(flag, 1, 9), "a list of 1 to 9 items"],
    [wholeNumber(1), "a whole number of 1 or more, below 2^53"],
    [wholeNumber(1, 9), "a whole number from 1 to 9"],
  ])
    assert.equal(rule(undefined), words);
});

test("an error names the argument, and describes its value without running its code", () => {
  const check = (value: unknown) => argument.checkArguments("f", { first: text(), second: flag }, ["a", value]);
  for (const [value, words] of [
    ["x".repeat(60), `"${"x".repeat(60)}"`],
    ["x".repeat(61), "a string of 61 characters"],
    [Object.create(null), "an object"],
    [null, "null"],
    [-0, "-0"],
    [7, "7"],
    [() => 0, "a function"],
    [Symbol("s"), "a symbol"],
  ]) {
    const message = `f: second must be true or false. Given: ${words}. Nothing was sent.`;
    assert.throws(() => check(value), { code: "BAD_OPTION", message, detail: { argument: "second" } });
  }
});

test("a checked method rejects or throws as it was declared, and runs only with good arguments", async () => {
  const target = {
    name: "own",
    read: () => "read",
    write: (value: boolean) => value,
    whose() {
      return this.name;
    },
  };
  const signatures = { read: { value: flag }, write: { value: flag }, whose: null };
  const checked = argument.withCheckedArguments("t", target, signatures, ["read"]);
  assert.deepEqual([checked.write(true), checked.whose()], [true, "own"]);
  assert.throws(() => checked.read(1), /t\.read: value/);
  await assert.rejects(checked.write(1), /t\.write: value/);
  assert.throws(() => argument.withCheckedArguments("t", target, signatures, "throws").write(1), /t\.write: value/);
});

test("an option that is a list is refused with its wrong item", () => {
  const rule = fields({ faults: listOf(argument.oneOf("kill", "loss")) });
  assert.match(rule({ faults: ["loss", "crash"] }), /one of "kill", "loss", not "crash"$/u);
});

test("a wrong nested field is described once, without blaming the objects around it", () => {
  const rule = fields({ env: fields({ PORT: text() }) });
  assert.equal(rule({ env: { PORT: 80 } }), "an object whose env is an object whose PORT is a string, not 80");
  assert.match(rule({ env: { PORT: {} } }), /PORT is a string, not an object$/u);
  assert.match(rule({ env: null }), /env is an object, not null$/u);
});
