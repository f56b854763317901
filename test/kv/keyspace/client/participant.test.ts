import assert from "node:assert/strict";
import { test } from "node:test";
import { compare, operation } from "@quorate/kv";
import { PARTICIPANT, READ_KEYS_MAX } from "@quorate/machine";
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

for (const [options, keys, count, next] of [
  [{}, "abcdegh", 7, ""],
  [{ limit: 1 }, "a", 1, "a"],
  [{ limit: 2 }, "ab", 2, "b"],
  [{ limit: 4 }, "abcd", 4, "d"],
  [{ limit: 7 }, "abcdegh", 7, ""],
  [{ limit: 3, descending: true }, "hge", 3, "e"],
  [{ countOnly: true }, "", 7, ""],
  [{ countOnly: true, limit: 4 }, "", 4, "d"],
  [{ countOnly: true, limit: 9 }, "", 7, ""],
])
  test(`the pieces of a range read with ${JSON.stringify(options)} join to the result of one store`, () => {
    const result = run(fourGroups(), operation.range(ALL, options));
    assert.deepEqual([keysOf(result.entries), result.count, result.next], [keys, count, next]);
    assert.equal(result.entries.map(({ text }) => text).join(""), keys.toUpperCase());
  });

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

test("a piece covers only its own part of a range, even if its group has other parts", () => {
  const groups = fourGroups();
  groups.move("d", "e", 2);
  assert.equal(keysOf(run(groups, operation.range(ALL)).entries), "abcdegh");
});

test("a condition over groups must hold in each of them", async () => {
  for (const [condition, holds] of [
    [compare.value(ALL, "<", "I"), true],
    [compare.value(ALL, "<", "H"), false],
    [compare.present("f"), false],
  ]) {
    const { succeeded } = await fourGroups().keyspace.transaction().when(condition).do(operation.get("a")).commit();
    assert.equal(succeeded, holds);
  }
});

test("a read in transact leaves a check with the number of keys that it found in each group", async () => {
  const { view, checked } = viewOf(fourGroups());
  assert.equal((await view.get("a")).text, "A");
  assert.equal(await view.get("f"), null);
  assert.deepEqual(await view.count(ALL), { count: 7 });
  assert.deepEqual(checked, [1, 0, 2, 3, 0, 2]);
});

test("a limited read in transact checks one key beyond the limit, to know whether more follow", async () => {
  for (const [limit, keys, next, checks] of [
    [0, "abcdegh", "", [2, 3, 0, 2]],
    [2, "ab", "b", [2, 1]],
    [7, "abcdegh", "", [2, 3, 0, 2]],
  ]) {
    const { view, checked } = viewOf(fourGroups());
    const page = await view.range(ALL, { limit });
    assert.deepEqual([keysOf(page.entries), page.next, checked], [keys, next, checks]);
  }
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
