import assert from "node:assert/strict";
import { test } from "node:test";
import { check, readHistory } from "../../../packages/check/src/internal.ts";
import { refused } from "./refused.ts";

const calls = (text: string) =>
  readHistory(text).history.operations.map((each) => [each.f, each.key, each.argument, each.result, each.outcome]);

function verdictOf(...events: string[]) {
  const { history, model } = readHistory(events.join("\n"));
  return check(history, model).verdict;
}

const call = (process: number, f: string, value: string, type = "ok", result = value) =>
  `{:process ${process} :type :invoke :f :${f} :value ${value}} {:process ${process} :type :${type} :f :${f} :value ${result}}`;

test("a history reads alike in every form in which Jepsen saves it", () => {
  const maps = [
    `{:type :invoke, :f :cas, :value [1 2], :process 0, :time 9007199254740993}`,
    `{:type :info, :f :start, :process :nemesis, :value [:isolated {"n1" #{"n2" "n3"}}]}`,
    `{:type :info :f :cas :value [1 2] :process 0 :error #error {:cause "a \\"]\\" ;\nb" :at #object[X 0x1 \\)] :p 1/2}}`,
  ];
  const json = [
    { process: 0, type: "invoke", f: "cas", value: [1, 2], node: 'a "],{' },
    { process: "nemesis", type: "info", f: "start", value: { n1: ["n2"] } },
    { Process: "0", TYPE: "Info", f: ":cas", value: { cause: "timeout" } },
  ];
  const forms = [
    maps.join("\n"),
    `; a comment ]\r\n[${maps.join(" ; another\r\n")} #_ {:dropped 1}]\r\n`,
    `\uFEFF(${maps.map((map) => `#jepsen.history.Op${map}`).join("\n")})`,
    JSON.stringify(json),
    JSON.stringify(json, null, 2),
    json.map((event) => JSON.stringify(event)).join("\n"),
  ];
  for (const text of forms) assert.deepEqual(calls(text), [["cas", "", [1, 2], null, "unknown"]], text);
});

test("a failed cas of Jepsen proves nothing, but a stale read is found", () => {
  assert.equal(verdictOf(call(0, "write", "1"), call(0, "cas", "[1 2]", "fail")), "linearizable");
  assert.equal(verdictOf(call(0, "write", "1"), call(0, "read", "nil")), "not-linearizable");
});

test("64-bit values that differ are not equal", () => {
  const [written, read] = ["9007199254740993", "9007199254740992"];
  assert.equal(verdictOf(call(0, "write", written), call(0, "read", "nil", "ok", read)), "not-linearizable");
  assert.equal(verdictOf(call(0, "write", written), call(0, "read", "nil", "ok", `${written}N`)), "linearizable");
  assert.equal(calls(`{"process": 0, "type": "invoke", "f": "write", "value": ${written}}`)[0]![2], written);
});

test("independent registers have their key in the value", () => {
  const text = [call(0, "cas", "[7 [1 2]]", "info", ":timed-out"), call(1, "read", "[8 nil]", "ok", "[8 3]")].join("");
  assert.deepEqual(calls(text), [
    ["cas", "7", [1, 2], null, "unknown"],
    ["read", "8", null, 3, "ok"],
  ]);
});

test("any process may release the mutex of Jepsen, and two cannot acquire it", () => {
  assert.equal(verdictOf(call(0, "acquire", "nil", "info"), call(5, "release", "nil")), "linearizable");
  assert.equal(verdictOf(call(0, "acquire", "nil"), call(1, "acquire", "nil")), "not-linearizable");
});

test("key-value events are read, with strings as they are quoted", () => {
  const text = String.raw`{:process 4, :type :invoke, :f :append, :key "1", :value "x \"4\", y"}
    {:process 7, :type :invoke, :f :get, :key "1", :value nil}
    {:process 7, :type :ok, :f :get, :key "1", :value nil}`;
  assert.deepEqual(calls(text), [
    ["append", "1", `x "4", y`, null, "unknown"],
    ["get", "1", null, null, "ok"],
  ]);
  assert.equal(verdictOf(text), "linearizable");
});

test("a truncated or malformed history gets no verdict, and the error names the line", () => {
  const edn = "{:process 0 :type :invoke :f :read}";
  const json = `{"process": 0, "type": "invoke", "f": "read"}`;
  const cases: [string, number, RegExp][] = [
    [`\n[${edn}\n`, 2, /ends before the closing \]/],
    [`[${json},\n{"process": 1`, 2, /ends before the closing \]/],
    [`[${edn}]\n${edn}`, 2, /expected the end of the history/],
    [`[${json}] [${json}]`, 1, /expected the end of the history/],
    [`[${json},\n\n 7]`, 1, /expected one JSON object, found 7/],
    [`[${edn}\n)`, 2, /expected a value, found \)/],
    [`${edn}\n{:process 1 :type}`, 2, /a key without a value/],
    [`${edn}\n{:process 1 :type :begin :f :read}`, 2, /expected a "type" of/],
    [`{:process 1 :process 2}`, 1, /"process" only once/],
    [String.raw`{:value "\q"}`, 1, /escapes of JSON/],
    [`{:value "a`, 1, /a string that ends/],
    ["[".repeat(100_000), 1, /levels of nesting/],
    ["#_".repeat(100_000), 1, /levels of nesting/],
  ];
  for (const [text, line, message] of cases) refused(() => readHistory(text), "BAD_FORMAT", line, message);
  const transaction = "{:process 0 :type :invoke :value [[:append 1 2]]}";
  refused(() => readHistory(transaction), "BAD_MODEL", 1, /history of transactions/);
});
