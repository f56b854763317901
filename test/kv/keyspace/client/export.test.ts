import assert from "node:assert/strict";
import { test } from "node:test";
import { scanWithLogTime } from "@quorate/kv";
import { Groups, keysOf, toArray } from "./groups.ts";

test("an export refreshes the log time of a group once, and only if the group has keys that expire", async () => {
  const groups = new Groups(["c"], { pageKeysMax: 1 });
  groups.put("a", "");
  for (const key of "cd") groups.put(key, "", 5_000);
  const [plainMs, expiringMs] = [2, 3].map((id) => groups.group(id).logTimeMs);
  const pages = await toArray(scanWithLogTime(groups, groups.keyspace, { prefix: "" }, {}, assert.ifError));
  assert.deepEqual(
    pages.map(({ entries, logTimeMs }) => [keysOf(entries), logTimeMs]),
    [
      ["a", plainMs],
      ["c", expiringMs + 1_000],
      ["d", expiringMs + 1_000],
    ],
  );
  assert.deepEqual(
    groups.requests.filter((request) => request.startsWith("session")),
    ["session 3"],
  );
});
