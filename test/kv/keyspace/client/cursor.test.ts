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
