import assert from "node:assert/strict";
import { test } from "node:test";
import { Groups } from "./groups.ts";

for (const [what, call, message] of [
  ["an ephemeral key", (keyspace) => keyspace.put("a", "1", { ephemeral: true }), /without ephemeral/],
  ["a past revision", (keyspace) => keyspace.get("a", { atRevision: 1 }), /without atRevision/],
  ["a watch from a revision", (keyspace) => keyspace.watch({ key: "a" }, { fromRevision: 1 }), /use cursor/],
  ["an option that kv refuses, too", (keyspace) => keyspace.put("a", "1", { ttlMs: -1 }), /ttlMs/],
  [
    "a cursor that is no text",
    (keyspace) => keyspace.watch({ key: "a" }, { cursor: 5 }),
    /must be.*cursor|cursor.*must be/,
  ],
] as const)
  test(`a keyspace refuses ${what} before it sends anything`, async () => {
    const groups = new Groups();
    await assert.rejects(async () => call(groups.keyspace), { code: "BAD_OPTION", message });
    assert.deepEqual(groups.requests, []);
  });

test("an option that only kv supports is accepted with its default", async () => {
  const { keyspace } = new Groups();
  await keyspace.put("a", "1", { ephemeral: false });
  assert.equal((await keyspace.get("a", { atRevision: 0 })).text, "1");
});
