/** Logs store these words, and the last release sends them and looks for them. Add rows, but change none. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { decodeStoredFailure } from "@quorate/base";
import { encodeSplitReason, splitReasonOf } from "@quorate/catalog";
import { ROWS_MISSING } from "@quorate/machine";
import { encodeFrame } from "../../packages/net/src/codec/check.ts";
import { decodeServerFrames } from "../../packages/net/src/codec/client-frame.ts";
import { ServerTag } from "../../packages/net/src/codec/tags.ts";
import { decodeRequest, noMachine } from "../../packages/machine/src/contract/refusals.ts";

const DUPLICATE = "the value of a unique index is taken: the record 1 has the same mail";
const INNER_REASONS = [
  { code: "NOT_ACTIVE", text: "the group is paused for a backup", innerReason: "backup-pause" },
  { code: "NOT_ACTIVE", text: 'the command needs version Infinity of machine "a"', innerReason: "no-version" },
  { code: "REFUSED", text: "the log has taken other effects of this group meanwhile", innerReason: "cursor-moved" },
  { code: "REFUSED", text: "the log ends before entry 7", innerReason: "log-ends-earlier" },
  { code: "REFUSED", text: "the tenant needs a transaction", innerReason: "needs-transaction" },
  { code: "REFUSED", text: "TOO_LARGE (5, limit 4): a", innerReason: "part-too-large" },
];

/** Decodes an error as a node of 0.9.0 sends it. */
function receive(code: string, message: string) {
  const items = [
    [ServerTag.reason, 0, ""],
    [ServerTag.error, 1, code, 1, true, message, 0],
  ];
  return decodeServerFrames(encodeFrame(items))[0];
}

test("stored results have the reason that their words state", () => {
  for (const { code, text, reason } of [
    { code: "OVERLOADED", text: "a transaction or a move has reserved the key", reason: "key-reserved" },
    {
      code: "REFUSED",
      text: "too many effects wait for delivery. Try again later, or see: quorate effect list",
      reason: "backlog-full",
    },
    { code: "REFUSED", text: `table "users", tenant "a\\"b", key 2: ${DUPLICATE}`, reason: "not-unique" },
    { code: "REFUSED", text: `table "users", tenant "a", key "x: ${DUPLICATE}": it is too long`, reason: null },
    { code: "NOT_ACTIVE", text: "this group does not have the deploy of the source yet", reason: "deploy-behind" },
    { code: "NOT_ACTIVE", text: "the date is not known yet: the clocks must agree", reason: "date-unknown" },
    { code: "BAD_COMMAND", text: "the machine does not understand the command", reason: "not-understood" },
    { code: "UNKNOWN_MACHINE", text: 'there is no machine "quorate.app"', reason: "no-application" },
  ])
    assert.equal(decodeStoredFailure(code, text).reason, reason, text);
});

test("stored results and aborts have the inner reason that their words state, but not if they only quote them", () => {
  const blocked = { code: "blocked", text: "reserved at revision 7", innerReason: "reserved" };
  for (const { code, text, innerReason } of [...INNER_REASONS, blocked]) {
    assert.equal(decodeStoredFailure(code, text).innerReason, innerReason);
    assert.equal(decodeStoredFailure(code, `they say: ${text}`).innerReason, null);
    assert.equal(decodeStoredFailure("MACHINE_FAULT", text).innerReason, null);
  }
});

test("an error frame of 0.9.0 has the inner reason that its words and its code state", () => {
  const missing = {
    code: "OVERLOADED",
    text: "the data could not be read from disk in time: try again",
    innerReason: "rows-missing",
  };
  assert.equal(ROWS_MISSING.message, missing.text);
  for (const { code, text, innerReason } of [...INNER_REASONS, missing]) {
    const message = `Request 1 of session 2: ${code === "REFUSED" ? "the machine refused it: " : ""}${text}`;
    assert.equal(receive(code, message).innerReason, innerReason);
    assert.equal(receive(code, "something else").innerReason, undefined);
    assert.equal(receive("MACHINE_FAULT", message).innerReason, undefined);
  }
});

test("a stored refusal, and an error frame of 0.9.0, end with the code and data", () => {
  const text = "taken\uFFFEgmFBBw==";
  const frame = receive("REFUSED", `Request 1 of session 2: the machine refused it: ${text}`);
  assert.equal(frame.message, "Request 1 of session 2: the machine refused it: taken");
  for (const { reason, refused } of [frame.refusal, decodeStoredFailure("REFUSED", text).refusal])
    assert.deepEqual({ reason, refused }, { reason: "taken", refused: { code: "A", data: 7 } });
});

test("the errors for an unknown machine or query have their reasons", () => {
  assert.equal(noMachine("quorate.app", ["kv"]).reason, "no-application");
  assert.equal(noMachine("other", ["kv", "quorate.app"]).reason, null);
  assert.throws(() => decodeRequest("rooms", () => assert.fail("no query")), { reason: "not-understood" });
});

test("stored orders have the reason that their words state", () => {
  for (const { why, reason } of [
    { why: "group 2 is filling up at its end", reason: "tail" },
    { why: "group 2 is too large", reason: "size" },
    { why: "group 2 is too busy", reason: "load" },
    { why: "the leaders are busier than the other nodes", reason: "leaders" },
  ]) {
    assert.equal(encodeSplitReason(2, reason).why, why);
    assert.equal(splitReasonOf({ why }), reason);
    assert.equal(splitReasonOf(encodeSplitReason(2, reason)), reason);
  }
  assert.equal(splitReasonOf({ why: "the cluster has more nodes" }), null);
});

const PACKAGES = new URL("../../packages/", import.meta.url);

function readSources(name: string): ReadonlyMap<string, string> {
  const files = readdirSync(new URL(`${name}/src`, PACKAGES), { recursive: true, encoding: "utf8" });
  const paths = files.filter((file) => file.endsWith(".ts")).map((file) => `${name}/src/${file}`);
  return new Map(paths.map((path) => [path, readFileSync(new URL(path, PACKAGES), "utf8")]));
}

test("no other file searches a message, unless it comes from another program", () => {
  const search = /\b(?:message|problem|reason)\)?\.(?:includes|startsWith)\(|\.test\([\w.]*\b(?:message|problem)\)/u;
  const searching = readdirSync(PACKAGES)
    .flatMap((name) => [...readSources(name)])
    .filter(([, source]) => search.test(source));
  assert.deepEqual(searching.map(([path]) => path).sort(), [
    "app/src/runner/room-calls.ts", // V8
    "base/src/refusal-fields.ts", // the user's own refusal
    "base/src/resource-failure.ts", // V8
    "base/src/text/hide-credentials.ts", // URLs that any program may have quoted
    "net/src/codec/error-frame.ts", // nodes of 0.9.0
    "quorate/src/machine-suite/subject.ts", // V8
    "sdk/src/app/room-errors.ts", // the user's own refusal
    "sdk/src/stores/shared/halts.ts", // database drivers
    "sqlite/src/versions/verifier.ts", // SQLite
  ]);
});
