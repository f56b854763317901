import assert from "node:assert/strict";
import { test } from "node:test";
import { Cursor } from "../../../../packages/kv/src/keyspace/client/cursor.ts";

const SPAN = { from: "a", end: "z" };
const cursorOf = (text = "a:2:10,m:3:20,z") => Cursor.parse(text, SPAN);

test("a cursor survives as text, also if its keys contain the separators", () => {
  const marks = [
    { from: "a", end: "m,:%", group: 2, revision: 1 },
    { from: "m,:%", end: "z", group: 3, revision: 0 },
  ];
  const text = new Cursor(marks).toString();
  assert.equal(cursorOf(text).toString(), text);
});

for (const [what, text] of [
  ["another start", "b:2:10,z"],
  ["another end", "a:2:10,y"],
  ["marks out of order", "a:2:10,n:3:1,m:4:1,z"],
  ["an empty mark", "a:2:10,m:3:1,m:4:1,z"],
  ["group 0", "a:0:10,z"],
  ["a negative revision", "a:2:-1,z"],
  ["a revision beyond 2^53", "a:2:9999999999999999,z"],
  ["a broken escape", "a:2:10,m%:3:1,z"],
])
  test(`a cursor with ${what} is refused`, () => assert.throws(() => cursorOf(text), { code: "BAD_OPTION" }));

test("a change is new only in the group of its key's mark, and above the revision of that mark", () => {
  for (const [key, group, revision, isNew] of [
    ["b", 2, 11, true],
    ["b", 2, 10, false],
    ["b", 3, 99, false],
    ["m", 3, 21, true],
    ["m", 2, 99, false],
  ])
    assert.equal(cursorOf().isNew(key, group, revision), isNew, `${key} in ${group} at ${revision}`);
});

for (const [what, before, group, revision, after] of [
  ["raises only the marks of its group", "a:2:10,m:3:20,z", 2, 30, "a:2:30,m:3:20,z"],
  ["never lowers a mark", "a:2:10,m:2:20,z", 2, 15, "a:2:15,m:2:20,z"],
  ["joins neighbours that become equal", "a:3:5,c:2:10,m:2:20,z", 2, 20, "a:3:5,c:2:20,z"],
  ["keeps marks of different groups apart", "a:2:10,m:3:20,z", 2, 20, "a:2:20,m:3:20,z"],
])
  test(`progress ${what}`, () => {
    const cursor = cursorOf(before);
    cursor.advance(group, revision);
    assert.equal(cursor.toString(), after);
  });

for (const [what, source, revision, from, end, after] of [
  ["splits a mark", 2, 11, "c", "e", "a:2:10,c:4:7,e:2:10,m:3:20,z"],
  ["takes a whole mark", 2, 11, "a", "m", "a:4:7,m:3:20,z"],
  ["leaves the marks of other groups", 2, 30, "c", "p", "a:2:10,c:4:7,m:3:20,z"],
  ["that the mark has passed changes nothing", 2, 10, "c", "e", null],
  ["of keys that have not arrived at its source changes nothing", 5, 30, "c", "e", null],
  ["of the keys next to a mark changes nothing", 2, 11, "m", "p", null],
])
  test(`a move ${what}`, () => {
    const cursor = cursorOf();
    assert.equal(cursor.move(source, { revision, from, end, group: 4, importRevision: 7 }), after !== null);
    assert.equal(cursor.toString(), after ?? cursorOf().toString());
  });
