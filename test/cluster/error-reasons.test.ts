/** `error.reason` says what Quorate has found, whatever words a user's refusals, keys and errors have. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { table, typed } from "@quorate/app";
import { QuorateError, REUSED_KEY, STORED_WORDS } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { fromReducer, refuse } from "@quorate/machine";
import { startCluster } from "./virtual-cluster.ts";

const PHRASES = [...Object.values(STORED_WORDS), ...Object.values(REUSED_KEY)].map((words) => `they say: ${words}`);
const deskNamed = (name: string) =>
  fromReducer({
    name,
    version: 1,
    initial: 0,
    apply: (_state, words: string) => refuse(words),
    query(_state, words: string) {
      throw new Error(words);
    },
  });

test("a machine's refusals and errors have no reason, even if they quote Quorate", async (t) => {
  const [desk, desks] = [deskNamed("desk"), keyed(deskNamed("desks"))];
  const q = (await startCluster(t, { nodes: 1, groups: 1, machines: [desk, desks] })).connect();
  for (const words of PHRASES) {
    const refused = { code: "REFUSED", reason: null };
    await assert.rejects(q.machine(desk).call(words), refused, words);
    await assert.rejects(
      q.transact((tx) => tx.in(q.keyed(desks).at("a")).call(words)),
      refused,
      words,
    );
    await assert.rejects(q.machine(desk).read(words), { code: "BAD_COMMAND", reason: null }, words);
  }
});

test("a REFUSED error that a query makes itself reaches the client with its whole message", async (t) => {
  const query = () => {
    throw new QuorateError("REFUSED", "this query is closed on Sundays", { outcome: "not-applied" });
  };
  const desk = fromReducer({ name: "desk", version: 1, initial: 0, apply: (state) => [state, 0], query });
  const q = (await startCluster(t, { nodes: 1, groups: 1, machines: [desk] })).connect();
  await assert.rejects(q.machine(desk).read(0), {
    code: "REFUSED",
    detail: { reason: "this query is closed on Sundays" },
  });
});

test("the keys of records do not change the reason of a table's refusal", async (t) => {
  const q = (await startCluster(t, { nodes: 1, groups: 1 })).connect();
  const indexes = { byMail: { unique: ["mail"] } };
  const notes = q.table(table({ name: "notes", record: typed(), key: "title", indexes })).at("main");
  for (const title of PHRASES) {
    await assert.rejects(notes.update(title, { done: true }), { reason: "record-missing" }, title);
    await notes.insert({ title, mail: title });
    await assert.rejects(notes.insert({ title, mail: "other" }), { reason: "record-exists" }, title);
    await assert.rejects(notes.insert({ title: `${title}!`, mail: title }), { reason: "not-unique" }, title);
  }
});
