/** Released nodes and clients send these words, store them in logs, and look for them. Add rows, but change none. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import {
  type Code,
  INNER_WORDS,
  readNotedNodes,
  readSplitReason,
  readStoredReason,
  type Reason,
  REASONS,
  SPLIT_WORDS,
} from "@quorate/base";
import { encodeFrame } from "../../packages/net/src/codec/check.ts";
import { decodeServerFrames } from "../../packages/net/src/codec/client-frame.ts";
import { ServerTag } from "../../packages/net/src/codec/tags.ts";
import { decodeRequest, noMachine } from "../../packages/machine/src/contract/refusals.ts";
import { reasonInMessage } from "../../packages/machine/src/contract/refuse.ts";
import { settlementError } from "../../packages/machine/src/contract/settlement-error.ts";

const RELEASED: Partial<Record<Reason, readonly [code: Code, words: string]>> = {
  "key-reserved": ["OVERLOADED", "a transaction or a move has reserved the key"],
  "backlog-full": ["REFUSED", "too many effects wait for delivery. Try again later, or see: quorate effect list"],
  "deploy-behind": ["NOT_ACTIVE", "this group does not have the deploy of the source yet"],
  "date-unknown": ["NOT_ACTIVE", "the date is not known yet"],
  "no-application": ["UNKNOWN_MACHINE", '"quorate.app"'],
  "needs-admin": ["DENIED", "it needs the role admin"],
  "needs-pause": ["BAD_OPTION", "was part of transactions or moves"],
  "code-does-not-load": ["BAD_COMMAND", "the code does not load"],
  "not-understood": ["BAD_COMMAND", "does not understand the"],
  "leader-busy": ["BAD_OPTION", "a membership change is already in progress"],
  "not-a-member": ["BAD_OPTION", "is not a member"],
};

/** Returns the reason that a client finds for an error, after the items `before`. */
function receiveReason(code: string, message: string, ...before: unknown[][]): Reason | null {
  const [frame] = decodeServerFrames(encodeFrame([...before, [ServerTag.error, 1, code, 1, true, message, 0]]));
  return frame.reason;
}

test("an error frame of 0.8.0 has the reason that its words and its code state", () => {
  for (const [reason, [code, words]] of Object.entries(RELEASED)) {
    assert.equal(REASONS[reason as Reason].words, words);
    assert.equal(receiveReason(code, `Request 1 of session 2: the machine refused it: ${words}`), reason);
    assert.equal(receiveReason(code, "something else"), null);
    assert.equal(receiveReason("MACHINE_FAULT", words), null);
  }
});

test("the words of an error frame do not count if its reason precedes it", () => {
  const [code, words] = RELEASED["not-a-member"];
  assert.equal(receiveReason(code, words, [ServerTag.reason, 0, "leader-busy"]), "leader-busy");
  assert.equal(receiveReason(code, words, [ServerTag.reason, 0, ""]), null);
  assert.equal(receiveReason(code, words, [ServerTag.reason, 0, "of-a-later-release"]), null);
});

test("stored results have the reason that their words state", () => {
  const duplicate = "the value of a unique index is taken: the record 1 has the same mail";
  for (const { code, text, reason } of [
    { code: "OVERLOADED", text: "a transaction or a move has reserved the key", reason: "key-reserved" },
    { code: "REFUSED", text: RELEASED["backlog-full"][1], reason: "backlog-full" },
    { code: "REFUSED", text: `table "users", tenant "a\\"b", key 2: ${duplicate}`, reason: "not-unique" },
    { code: "REFUSED", text: `table "users", tenant "a", key "x: ${duplicate}": it is too long`, reason: null },
    { code: "NOT_ACTIVE", text: RELEASED["deploy-behind"][1], reason: "deploy-behind" },
    { code: "NOT_ACTIVE", text: "the date is not known yet: the clocks must agree", reason: "date-unknown" },
    { code: "BAD_COMMAND", text: "the machine does not understand the command", reason: "not-understood" },
    { code: "UNKNOWN_MACHINE", text: 'there is no machine "quorate.app"', reason: "no-application" },
  ])
    assert.equal(readStoredReason(code, text), reason, text);
});

test("the errors for an unknown machine or query have their reasons", () => {
  assert.equal(noMachine("quorate.app", ["kv"]).reason, "no-application");
  assert.equal(noMachine("other", ["kv", "quorate.app"]).reason, null);
  assert.throws(() => decodeRequest("rooms", () => assert.fail("no query")), { reason: "not-understood" });
});

test("what a machine has passed to refuse follows the same words in every release", () => {
  const settlement = { error: "REFUSED", bytes: new TextEncoder().encode("taken"), revision: 0, logTimeMs: 0 } as const;
  const released = "Request 1 of session 2: the machine refused it: taken";
  assert.equal(settlementError({ session: 2, number: 1 }, settlement)!.message, released);
  assert.equal(reasonInMessage(released), "taken");
});

test("the orders and notes of releases are understood", () => {
  assert.equal(SPLIT_WORDS.tail, "filling up at its end");
  assert.equal(readSplitReason({ why: "group 2 is filling up at its end" }), "tail");
  assert.equal(readSplitReason({ why: "group 2 is too large" }), "size");
  assert.deepEqual(readNotedNodes({ text: "node 12 is leaving, and no other node can take its replica" }), [12]);
});

test("the refusals and aborts of releases are understood", () => {
  assert.deepEqual(INNER_WORDS, {
    "backup-pause": "the group is paused for a backup",
    "cursor-moved": "the log has taken other effects of this group meanwhile",
    "log-ends-earlier": "the log ends before entry",
    "no-version": "the command needs version Infinity",
    "needs-transaction": "the tenant needs a transaction",
    "rows-missing": "the data could not be read from disk in time: try again",
    reserved: "reserved at revision",
    "spreads-leaders": "the leaders are busier than the other nodes",
  });
});

const PACKAGES = new URL("../../packages/", import.meta.url);

function readSources(name: string): ReadonlyMap<string, string> {
  const files = readdirSync(new URL(`${name}/src`, PACKAGES), { recursive: true, encoding: "utf8" });
  const paths = files.filter((file) => file.endsWith(".ts")).map((file) => `${name}/src/${file}`);
  return new Map(paths.map((path) => [path, readFileSync(new URL(path, PACKAGES), "utf8")]));
}

test("the engine, which cannot import the words, has those of a busy leader", () => {
  const source = [...readSources("paxos").values()].join();
  const others = ["does not lead, or is not open yet", "lacks too many entries to take over soon"];
  for (const each of [REASONS["leader-busy"].words, ...others]) assert.ok(source.includes(each), each);
});

test("no other file searches a message, unless it comes from another program", () => {
  const search = /\b(?:message|problem|reason)\)?\.(?:includes|startsWith)\(|\.test\([\w.]*\b(?:message|problem)\)/u;
  const searching = readdirSync(PACKAGES)
    .flatMap((name) => [...readSources(name)])
    .filter(([, source]) => search.test(source));
  assert.deepEqual(searching.map(([path]) => path).sort(), [
    "app/src/runner/room-calls.ts", // V8
    "base/src/reasons.ts",
    "base/src/resource-failure.ts", // V8
    "base/src/text/hide-credentials.ts", // URLs that any program may have quoted
    "machine/src/contract/refusal-text.ts", // the user's own refusal
    "quorate/src/machine-suite/subject.ts", // V8
    "sdk/src/app/room-errors.ts", // the user's own refusal
    "sdk/src/stores/shared/halts.ts", // database drivers
    "sqlite/src/versions/verifier.ts", // SQLite
  ]);
});
