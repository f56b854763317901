import assert from "node:assert/strict";
import { test } from "node:test";
import { operation } from "@quorate/kv";
import { READ_KEYS_MAX } from "@quorate/keyed";
import { PARTICIPANT } from "@quorate/machine";
import { put } from "../group.ts";
import { fourGroups, Groups, keysOf, PREFIX } from "./groups.ts";

const ALL = { prefix: "" };

const run = (groups, given) => groups.run(groups.keyspace[PARTICIPANT].plan(given));

/** Returns the keyspace as `transact` shows it, and the number of keys in each check of its reads. */
function viewOf(groups) {
  const checked = [];
  const read = async (_machine, _span, begin) => {
    const { value, checks } = await begin({});
    checked.push(...checks.map(({ keys }) => keys));
    return value;
  };
  return { view: groups.keyspace[PARTICIPANT].view({ read }), checked };
}

test("a joined page ends with the first piece that is incomplete, so that it has no gap", () => {
  for (const [pageKeysMax, keys] of [
    [1, "a"],
    [2, "abcd"],
  ]) {
    const { entries, next } = run(fourGroups({ pageKeysMax }), operation.range(ALL));
    assert.deepEqual([keysOf(entries), next], [keys, keys.at(-1)]);
  }
});

test("a count without a limit is not bound by the size of a page", () => {
  assert.equal(run(fourGroups({ pageKeysMax: 1 }), operation.range(ALL, { countOnly: true })).count, 7);
});

test("an empty range reads and deletes nothing, not even the key at its bounds", () => {
  const groups = fourGroups();
  const empty = { from: "d", end: "d" };
  const { span } = groups.keyspace[PARTICIPANT].plan(operation.range(empty));
  assert.ok(span.from < span.end, "some group must answer");
  assert.equal(run(groups, operation.range(empty)).count, 0);
  assert.equal(run(groups, operation.deleteRange(empty)).count, 0);
});

test("transact reads at most READ_KEYS_MAX keys", async () => {
  const groups = new Groups([], { historyRevisionsMax: 1 });
  const group = groups.group(2);
  for (let number = 0; number < READ_KEYS_MAX; number++) group.apply(put(PREFIX + number, ""));
  const { view } = viewOf(groups);
  assert.deepEqual(await view.count(ALL), { count: READ_KEYS_MAX });
  groups.put("one more", "");
  await assert.rejects(view.count(ALL), { code: "TOO_LARGE" });
});

test("the checks of a descending read cover its range without a gap", async () => {
  const groups = fourGroups({ pageKeysMax: 1 });
  const read = async (_machine, _span, begin) => {
    const { value, checks } = await begin({});
    assert.deepEqual(
      checks.map(({ span }) => (span.from + span.end).replaceAll(PREFIX, "")),
      ["ef", "de", "cd"],
    );
    return value;
  };
  const page = await groups.keyspace[PARTICIPANT].view({ read }).range({ from: "c", end: "f" }, { descending: true });
  assert.equal(keysOf(page.entries), "edc");
});
