import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { positionOf, POSITIONS } from "@quorate/ranges";
import { RowTable } from "../../../packages/machine/src/rows/row-table.ts";
import { RoomFeed } from "../../../packages/keyed/src/rooms/room-feed.ts";
import { Group, recorder, sliceOf } from "../../machine/keyed-group.ts";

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
