import assert from "node:assert/strict";
import { test } from "node:test";
import { segmentPath } from "../../../packages/log/src/wal/format.ts";
import { OpenSegments } from "../../../packages/log/src/wal/open-segments.ts";
import { segmentOf } from "../../../packages/log/src/wal/segment.ts";
import { accepted, CLUSTER, entry, promised } from "./logs.ts";
import { diskWith, keyOf, segmentFile } from "./segments.ts";

const TEXT = "8 bytes!";
const vote = (slot) => accepted(slot, 5, TEXT);

/** The place of a record in the first unit of a segment. */
const place = (segment, position) => ({
  slot: 3 * segment - 2 + position,
  segment,
  offset: 536 + position * 72,
  payloadBytes: 8,
  entry: null,
});

/** Segment 1 has the slots 1 to 3 and then a promise, and segment 2 the slots 4 to 7. */
function setUp() {
  const files = {
    1: segmentFile(1, [[1, vote(1), vote(2), vote(3), promised(5)]]),
    2: segmentFile(2, [[2, ...[4, 5, 6, 7].map(vote)]]),
  };
  const { turns, disk, operations } = diskWith(files);
  const segments = new OpenSegments(
    [1, 2].map((number) =>
      segmentOf(
        CLUSTER,
        number,
        turns.finish((done) => disk.open(segmentPath(number), done)),
      ),
    ),
  );
  operations.length = 0;
  const read = (...wanted) => turns.finish((done) => segments.read(1, wanted, done)).map(({ slot }) => slot);
  return { turns, disk, operations, segments, read };
}

for (const [what, wanted, slots, reads] of [
  ["that follow each other take one read", [place(1, 0), place(1, 1), place(1, 2)], [1, 2, 3], 1],
  ["in two segments take two reads", [place(1, 0), place(2, 2)], [1, 6], 2],
  ["in reverse order take two reads", [place(1, 2), place(1, 0)], [3, 1], 2],
  ["that are cached are not read", [place(1, 0), { ...place(1, 1), entry: entry(9, 5, TEXT) }], [1, 9], 1],
] as const)
  test(`entries ${what}`, () => {
    const { operations, read } = setUp();
    assert.deepEqual([read(...wanted), operations.length], [slots, reads]);
  });

test("a read stops before a record that is damaged or no vote, and fails if that is the first", () => {
  const { disk, read } = setUp();
  disk.flipBit(segmentPath(1), 512 + 32 + 72 + 64, 0);
  for (const bad of [place(1, 1), place(1, 3)]) {
    assert.deepEqual(read(place(1, 0), bad), [1]);
    assert.throws(() => read(bad), { code: "LOG_CORRUPT" });
  }
});

test("a read stops before a segment that is gone, and passes on an error of the disk", () => {
  const { disk, read } = setUp();
  assert.deepEqual(read(place(1, 0), place(3, 0)), [1]);
  disk.fault = () => ({ kind: "full", position: 0 });
  assert.throws(() => read(place(1, 0)), { code: "DISK_FULL" });
});

test("a removed segment is closed when its last reader has finished, and only once", () => {
  const { turns, operations, segments } = setUp();
  for (const position of [0, 1]) segments.read(1, [place(1, position)], () => operations.push("was read"));
  for (let count = 0; count < 2; count++) segments.remove(1, () => operations.push("was removed"));
  turns.run();
  assert.deepEqual(operations.slice(2), ["was read", "close 1", "was read", "was removed"]);
});

test("entries are read together only if they are at most 64 KiB apart, and within 1 MiB", () => {
  const readBytes = (...places) => {
    const sizes = [];
    const segments = new OpenSegments([{ number: 1, key: keyOf(1), file: { read: (_, bytes) => sizes.push(bytes) } }]);
    segments.read(
      1,
      places.map(([offset, payloadBytes]) => ({ segment: 1, offset, payloadBytes, entry: null })),
      assert.fail,
    );
    return sizes[0];
  };
  const [gap, most] = [64 << 10, 1 << 20];
  assert.ok(readBytes([0, 0], [64 + gap, 0]) > gap && readBytes([0, 0], [64, most - 128]) > most);
  assert.deepEqual([readBytes([0, 0], [72 + gap, 0]), readBytes([0, 0], [64, most - 120])], [512, 512]);
});

test("a read returns no vote of another group or slot", () => {
  const { turns, segments, read } = setUp();
  assert.throws(() => turns.finish((done) => segments.read(2, [place(1, 0)], done)), { code: "LOG_CORRUPT" });
  assert.throws(() => read({ ...place(1, 0), slot: 2 }), { code: "LOG_CORRUPT" });
});

for (const { what, spoil } of [
  { what: "intact", spoil: () => undefined },
  { what: "damaged", spoil: (disk) => disk.flipBit(segmentPath(1), 512 + 32 + 64, 0) },
  { what: "unreadable", spoil: (disk) => disk.makeBlockUnreadable(segmentPath(1), 512) },
])
  test(`a record that is copied during its read arrives, if its old place is ${what}`, () => {
    const { turns, disk, segments } = setUp();
    disk.overwrite(segmentPath(2), 0, segmentFile(2, [[2, vote(4), vote(1)]]));
    spoil(disk);
    const indexed = place(1, 0);
    const entries = turns.finish((done) => {
      segments.read(1, [indexed], done);
      Object.assign(indexed, { segment: 2, offset: place(2, 1).offset });
      segments.remove(1, () => undefined);
    });
    assert.deepEqual(entries, [entry(1, 5, TEXT)]);
  });

test("damage in a segment that is removed during the read only ends the read", () => {
  const { turns, disk, segments } = setUp();
  disk.flipBit(segmentPath(1), 512 + 32 + 64, 0);
  const entries = turns.finish((done) => {
    segments.read(1, [place(1, 0)], done);
    segments.remove(1, () => undefined);
  });
  assert.deepEqual(entries, []);
});
