/** Released nodes and clients send these words, store them in logs, and look for them. Add rows, but change none. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import {
  type Code,
  INNER_WORDS,
  isAboutArbiter,
  isUnknownFrame,
  isUnknownRequest,
  QuorateError,
  readNotedNodes,
  readSplitReason,
  readUnreachableNode,
  type Reason,
  REASONS,
  SPLIT_WORDS,
} from "@quorate/base";
import { decodeRequest, noMachine } from "../../packages/machine/src/contract/refusals.ts";
import { reasonInMessage } from "../../packages/machine/src/contract/refuse.ts";
import { settlementError } from "../../packages/machine/src/contract/settlement-error.ts";

const RELEASED: Record<Reason, readonly [code: Code, words: string]> = {
  "key-reserved": ["OVERLOADED", "a transaction or a move has reserved the key"],
  "backlog-full": ["REFUSED", "too many effects wait for delivery. Try again later, or see: quorate effect list"],
  "deploy-behind": ["NOT_ACTIVE", "this group does not have the deploy of the source yet"],
  "date-unknown": ["NOT_ACTIVE", "the date is not known yet"],
  "no-application": ["UNKNOWN_MACHINE", '"quorate.app"'],
  "needs-admin": ["DENIED", "it needs the role admin"],
  "needs-pause": ["BAD_OPTION", "was part of transactions or moves"],
  "code-does-not-load": ["BAD_COMMAND", "the code does not load"],
  "older-node": ["BAD_COMMAND", "it does not understand the request."],
  "not-understood": ["BAD_COMMAND", "does not understand the"],
  "leader-busy": ["BAD_OPTION", "a membership change is already in progress"],
  "not-a-member": ["BAD_OPTION", "is not a member"],
};

test("each reason is sent in the words that releases look for, and is read from them only under its code", () => {
  for (const [reason, [code, words]] of Object.entries(RELEASED)) {
    assert.equal(REASONS[reason as Reason].words, words);
    assert.equal(new QuorateError(code, "not-applied", `Request 1 of session 2: ${words}.`).reason, reason);
    assert.equal(new QuorateError(code, "not-applied", "something else").reason, null);
    assert.equal(new QuorateError("MACHINE_FAULT", "applied", words).reason, null);
  }
});

test("the errors for an unknown machine or query have the words that released clients look for", () => {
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

test("the orders, notes and close reasons of releases are understood", () => {
  assert.equal(SPLIT_WORDS.tail, "filling up at its end");
  assert.equal(readSplitReason({ why: "group 2 is filling up at its end" }), "tail");
  assert.equal(readSplitReason({ why: "group 2 is too large" }), "size");
  assert.deepEqual(readNotedNodes({ text: "node 12 is leaving, and no other node can take its replica" }), [12]);
  assert.ok(isUnknownFrame("tag 9 is not known here"));
});

test("the refusals, aborts and reports of releases are understood", () => {
  assert.deepEqual(INNER_WORDS, {
    "log-ends-earlier": "the log ends before entry",
    "needs-transaction": "the tenant needs a transaction",
    "rows-missing": "the data could not be read from disk in time: try again",
    reserved: "reserved at revision",
    "spreads-leaders": "the leaders are busier than the other nodes",
  });
  assert.ok(isAboutArbiter("the arbiter ws://a:1 does not answer: connection refused"));
  assert.equal(readUnreachableNode("cannot connect to node 12 at ws://a:1: connection refused"), 12);
  assert.throws(
    () => decodeRequest("stock", () => assert.fail("no query")),
    (error: QuorateError) => isUnknownRequest(error, "stock") && !isUnknownRequest(error, "other"),
  );
});

const PACKAGES = new URL("../../packages/", import.meta.url);

function readSources(name: string): ReadonlyMap<string, string> {
  const files = readdirSync(new URL(`${name}/src`, PACKAGES), { recursive: true, encoding: "utf8" });
  const paths = files.filter((file) => file.endsWith(".ts")).map((file) => `${name}/src/${file}`);
  return new Map(paths.map((path) => [path, readFileSync(new URL(path, PACKAGES), "utf8")]));
}

test("the engine, which cannot import the words, has those of a busy leader", () => {
  const source = [...readSources("paxos").values()].join();
  const { words, otherWords = [] } = REASONS["leader-busy"];
  for (const each of [words, ...otherWords]) assert.ok(source.includes(each), each);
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
    "cli/src/shared/load-machines.ts", // Node.js
    "machine/src/suite/subject.ts", // V8
    "sdk/src/app/room-errors.ts", // the user's own refusal
    "sdk/src/stores/shared/halts.ts", // database drivers
    "sqlite/src/versions/verifier.ts", // SQLite
  ]);
});
