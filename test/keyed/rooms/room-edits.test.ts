import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { POSITIONS } from "@quorate/ranges";
import { RoomUploads } from "../../../packages/keyed/src/rooms/room-uploads.ts";
import { Group, reserve, socialRooms, write } from "../../machine/keyed-group.ts";

const recordOf = (seen: string, { dueMs = Infinity, version = null, clockMs = null, sessions = [] } = {}) => [
  encodeCbor({ seen, dueMs }),
  version,
  clockMs,
  sessions,
];
const editOf = (record, overwrites = false, replaceRoom = "a") => ({ replaceRoom, record, overwrites });
const exportOf = (group: Group) =>
  group.ask({ kind: "page", positions: [[0, POSITIONS]], prefix: "", after: "", limit: 9, content: "records" })
    .values[0];

for (const [what, before, edit, result, after] of [
  ["creates a room", null, editOf(recordOf("new")), "done", "new"],
  ["leaves another state alone", "x", editOf(recordOf("new")), "exists", "x"],
  ["accepts the same state again", "x", editOf(recordOf("x")), "done", "x"],
  ["overwrites if told so", "x", editOf(recordOf("new"), true), "done", "new"],
  ["deletes a room", "x", editOf(null, true), "done", null],
  ["deletes only if it may overwrite", "x", editOf(null), "exists", "x"],
  ["cannot delete an absent room", null, editOf(null, true), "absent", null],
  ["needs the version in force", null, editOf(recordOf("new", { version: 2 })), "other-version", null],
  ["needs a state", null, editOf([encodeCbor(undefined), null, null, []]), "MACHINE_FAULT", null],
  ["needs a key", null, editOf(recordOf("new"), false, ""), "BAD_COMMAND", null],
] as const) {
  test(`an edit ${what}`, () => {
    const group = new Group();
    if (before !== null) group.call("a", before);
    assert.deepEqual([group.call("", edit), group.isStored("a") ? group.seen("a") : null], [result, after]);
  });
}

test("like a command, an edit needs the group that owns its room, and waits for intents", () => {
  const group = new Group();
  group.run(reserve("t", [write("a", "x")]));
  assert.deepEqual(
    [group, new Group({ group: 3 })].map((each) => each.call("", editOf(null))),
    ["OVERLOADED", "WRONG_GROUP"],
  );
});

test("with full memory, rooms can still be deleted, but neither imported nor converted", () => {
  const { composite } = new Group();
  const needsMemory = (command) => composite.needsMemory({ session: 1, number: 1 }, "rooms", encodeCbor(["", command]));
  assert.deepEqual([editOf(null), editOf(recordOf("x")), { convert: [] }].map(needsMemory), [false, true, true]);
});

test("a room that is exported and imported keeps the time left on its timer, and its sessions end", () => {
  const [source, target] = [1, 2].map(() => new Group({ machines: [socialRooms] }));
  source.log.pass(500);
  source.call("a", 50);
  const record = exportOf(source);
  assert.deepEqual(record, recordOf("", { dueMs: 550, version: 1, clockMs: 500, sessions: [1] }));
  target.call("", editOf(record));
  assert.deepEqual(exportOf(target), record);
  target.log.pass(49);
  assert.deepEqual([target.seen("a"), target.composite.dueMs()], ["<moved 1>", 50]);
});

test("a room without a clock or sessions of its own is like any other, and sessions alone still end", () => {
  const group = new Group({ machines: [socialRooms] });
  group.log.pass(500.5);
  group.call("", editOf(recordOf("x")));
  assert.equal(group.call("a", "at").session, group.session);
  group.call("", editOf(recordOf("x", { sessions: [9] }), true));
  assert.equal(group.call("a", "look"), "x<moved 9>");
  group.call("", editOf(recordOf("x", { clockMs: 500 }), true));
  group.restart();
  assert.deepEqual([group.call("a", "at").logTimeMs, group.call("a", "at").session > 2 ** 52], [500.5, true]);
});

function pieceOf(from: number, end?: number) {
  const [state, ...facts] = recordOf("new");
  const record = [state.subarray(from, end), ...facts];
  return { uploadRoom: "a", record, overwrites: true, offset: from, total: state.length, checksum: 1 };
}

test("an upload replaces its room only with the last piece, and survives a restart", () => {
  const group = new Group();
  group.call("a", "old");
  assert.deepEqual([group.call("", pieceOf(0, 4)), group.call("", pieceOf(5))], ["more", "gap"]);
  group.restart();
  assert.equal(group.seen("a"), "old");
  assert.deepEqual([group.call("", pieceOf(4)), group.seen("a"), group.call("", pieceOf(4))], ["done", "new", "gap"]);
});

test("log version 3 refuses uploads, as its releases do", () => {
  assert.equal(new Group({ versions: { session: 3, rooms: 1 } }).call("", pieceOf(0)), "BAD_COMMAND");
});

test("an upload ends with its session", () => {
  const uploads = new RoomUploads([]);
  for (const session of [1, 2]) uploads.add(session, pieceOf(0, 4), assert.fail);
  uploads.sessionEnded(1);
  assert.deepEqual(
    [1, 2].map((session) => uploads.add(session, pieceOf(4), () => "done")),
    ["gap", "done"],
  );
});
