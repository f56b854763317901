import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor } from "@quorate/base";
import { fromReducer, keyed } from "@quorate/machine";
import { positionOf, POSITIONS } from "@quorate/ranges";
import { RowTable } from "../../../../packages/machine/src/contract/rows/row-table.ts";
import { RoomFeed } from "../../../../packages/machine/src/rooms/keyed/room-feed.ts";
import { decide, Group, recorder, sliceOf, write } from "../../keyed-group.ts";

const markOf = (key: string, revision: number) => [positionOf(key), positionOf(key) + 1, revision];

/** Shows events as `+key=seen`, `-key`, `?key`, `reset` and `.` for "complete". */
function show(events): string {
  const words = events.map(([, kind, key, state]) =>
    kind === "changed"
      ? `+${key}=${decodeCbor(state).seen}`
      : { deleted: `-${key}`, unreadable: `?${key}`, reset: "reset", complete: "." }[kind],
  );
  return words.join(" ");
}

function feedOf(group: Group, revision = -1, fields = {}) {
  const watch = group.watch({ tag: 7, prefix: "", marks: [[0, POSITIONS, revision]], ...fields });
  return Object.assign(watch, { next: (bytesMax?: number) => show(watch.pull(bytesMax)) });
}

function groupWith(...keys: string[]): Group {
  const group = new Group();
  for (const key of keys) group.call(key, "x");
  return group;
}

test("a new watch gets all rooms, then each changed room once, and is woken only by changes", () => {
  const group = groupWith("b", "a");
  const feed = feedOf(group);
  const events = feed.pull();
  assert.deepEqual(
    [show(events), events[0], events.at(-1)],
    ["reset +a=x +b=x .", [7, "reset", 0, POSITIONS], [7, "complete", group.revision]],
  );
  group.call("a", "look");
  assert.deepEqual([feed.next(), feed.wakes], ["", 0]);
  for (const [key, command] of [
    ["b", "y"],
    ["b", "z"],
    ["a", "delete"],
  ])
    group.call(key, command);
  assert.deepEqual([feed.next(), feed.wakes], ["+b=xyz -a .", 3]);
  group.run(decide("t", [write("c", "x"), write("b", "delete")]));
  assert.equal(feed.next(), "+c=x -b .");
  feed.close();
  group.call("c", "delete");
  assert.equal(feed.wakes, 5);
});

test("a watch has only the rooms with its prefix, and at its positions", () => {
  // The order of the positions is d, e, b, c, a.
  const keys = ["a", "b", "b1", "c", "d", "e"];
  for (const [fields, first, second] of [
    [{ prefix: "b" }, "reset +b=x +b1=x .", "-b -b1 ."],
    [{ marks: ["e", "c"].map((key) => markOf(key, -1)) }, "reset reset +c=x +e=x .", "-c -e ."],
    [{ marks: [[positionOf("d") + 1, positionOf("e"), -1]] }, "reset .", ""],
  ]) {
    const group = groupWith(...keys);
    const feed = feedOf(group, -1, fields);
    assert.equal(feed.next(), first);
    const { revision } = group;
    for (const key of keys) group.call(key, "delete");
    assert.equal(feed.next(), second);
    const marks = (fields.marks ?? [[0, POSITIONS]]).map(([from, end]) => [from, end, revision]);
    assert.equal(feedOf(group, 0, { ...fields, marks }).next(), second || ".");
  }
});

test("a pull ends at its limit of bytes, and a room that changes before its turn comes once", () => {
  const group = groupWith("a", "b", "c");
  const bytes = 1 + feedOf(group).pull()[1][3].length;
  const feed = feedOf(group);
  assert.equal(feed.next(bytes), "reset +a=x");
  for (const key of ["a", "c"]) group.call(key, "y");
  assert.deepEqual([feed.next(bytes + 1), feed.next(bytes), feed.next(bytes)], ["+b=x +c=xy", "+a=xy", "."]);
});

test("a watch resumes with the rooms that were changed or deleted after its revision", () => {
  const group = groupWith("a", "b", "c", "d");
  group.call("a", "delete");
  const { revision } = group;
  group.call("b", "delete");
  group.call("c", "y");
  group.run(decide("t", [write("d", "delete"), write("e", "x")]));
  assert.equal(feedOf(group, revision).next(), "+c=xy +e=x -b -d .");
  assert.equal(feedOf(group, group.revision).next(), ".");
  assert.equal(feedOf(group, 0).next(), "+c=xy +e=x -a -b -d .");
  assert.equal(feedOf(group, -1).next(), "reset +c=xy +e=x .");
});

test("a watch begins again if it is ahead of the replica, or older than the replica's image", () => {
  const group = groupWith("a");
  assert.equal(feedOf(group, group.revision + 1).next(), "reset +a=x .");
  group.restart();
  assert.deepEqual(
    [feedOf(group, group.revision - 1).next(), feedOf(group, group.revision).next()],
    ["reset +a=x .", "."],
  );
});

for (const [what, change] of [
  ["an upgrade", (group: Group) => group.activate({ rooms: 2 })],
  ["a loss of entries", (group: Group) => group.failOver()],
] as const) {
  test(`after ${what}, open and resumed watches get all rooms again`, () => {
    const rooms = keyed(fromReducer({ ...recorder, version: 2, versionMin: 1, versionFor: () => 1 }));
    const group = new Group({ machines: [rooms], versions: { session: 3, rooms: 1 } });
    group.call("a", "x");
    const { revision } = group;
    const feed = feedOf(group);
    feed.pull();
    group.call("b", "x");
    group.call("b", "delete");
    feed.wakes = 0;
    change(group);
    assert.deepEqual([feed.wakes, feed.next(), feedOf(group, revision).next()], [1, "reset +a=x .", "reset +a=x ."]);
  });
}

test("rooms that move away end a watch, and are sent anew if they are back before it notices", () => {
  const [group, other] = [groupWith("a", "b"), new Group({ group: 3 })];
  const marks = ["b", "a"].map((key) => markOf(key, group.revision));
  const [quick, slow] = [feedOf(group, 0, { marks }), feedOf(group, 0, { marks })];
  slow.pull();
  group.move(sliceOf("a"), other);
  assert.throws(() => quick.pull(), { code: "WRONG_GROUP" });
  assert.throws(() => feedOf(group, 0, { marks }), { code: "WRONG_GROUP" });
  other.move(sliceOf("a"), group, "back");
  assert.deepEqual([slow.next(), feedOf(group, 0, { marks }).next()], ["reset +a=x .", "reset +a=x ."]);
  assert.equal(feedOf(group, group.revision).next(), ".");
});

test("a room that is too large for an event does not end the watch", () => {
  const group = new Group({ limits: { resultBytesMax: 3_000 } });
  group.call("a", "x".repeat(1_000));
  group.call("b", "x");
  assert.equal(feedOf(group).next(), "reset ?a +b=x .");
});

test("many rooms cannot be watched while rooms store no revision", () => {
  assert.throws(() => feedOf(new Group({ versions: { session: 2, rooms: 1 } })), /not all nodes run a release/);
});

/** A feed without rooms, whose revision the test sets. */
function emptyFeed() {
  const position = { revision: 0 };
  const states = { after: () => [], get: () => undefined, rows: new RowTable({}) };
  const feed = new RoomFeed({ name: "m", context: { position }, states });
  const watch = (revision: number) =>
    feed.watch({ tag: 0, prefix: "", marks: [[0, POSITIONS, revision]] }, () => undefined);
  return { feed, position, watch, firstKindOf: (watcher) => watcher.pull(1)[0][1] };
}

test("at 4,096 deletions and moves, a replica forgets the older half", () => {
  const { feed, position, watch, firstKindOf } = emptyFeed();
  while (position.revision++ < 4_095) feed.noteChange("a", true);
  assert.equal(firstKindOf(watch(0)), "deleted");
  feed.noteChange("a", true);
  assert.deepEqual([2_047, 2_048].map(watch).map(firstKindOf), ["reset", "deleted"]);
});

test("a reader that is more than 50,000 rooms behind gets all rooms again", () => {
  const { feed, watch, firstKindOf } = emptyFeed();
  const watcher = watch(0);
  for (let count = 0; count < 50_000; count++) feed.noteChange(`${count}`, false);
  assert.equal(firstKindOf(watcher), "deleted");
  for (const key of ["a", "b"]) feed.noteChange(key, false);
  assert.equal(show(watcher.pull(1)), "reset .");
});

test("when some rooms are sent anew, the others that the watch has had are not", () => {
  const [group, other] = [groupWith("a", "b"), new Group({ group: 3 })];
  const feed = feedOf(group, 0, { marks: ["b", "a"].map((key) => markOf(key, -1)) });
  feed.pull();
  group.move(sliceOf("a"), other);
  other.move(sliceOf("a"), group, "back");
  assert.equal(feed.next(), "reset +a=x .");
});
