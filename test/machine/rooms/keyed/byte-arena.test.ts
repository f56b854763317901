import assert from "node:assert/strict";
import { test } from "node:test";
import { type ArenaView, ByteArena, NO_HANDLE } from "../../../../packages/machine/src/rooms/keyed/byte-arena.ts";
import { seededRandom } from "../../../seeded-random.ts";

const bytesOf = (arena: ArenaView, handle: number) =>
  arena.segmentOf(handle).bytes.subarray(arena.offsetOf(handle), arena.offsetOf(handle) + arena.lengthOf(handle));

function assertHas(arena: ArenaView, values: ReadonlyMap<number, Buffer>): void {
  for (const [handle, value] of values) assert.ok(value.equals(bytesOf(arena, handle)), `handle ${handle}`);
}

test("an arena and its frozen views keep their values while others are replaced, edited, moved and freed", () => {
  const random = seededRandom(1);
  const pick = (count: number): number => Math.floor(random() * count);
  const usage = { bytes: 0 };
  const arena = new ByteArena(usage);
  const values = new Map<number, Buffer>();
  const frozen: (ReturnType<ByteArena["freeze"]> & { values: typeof values })[] = [];
  for (let step = 0; step < 20_000; step++) {
    const handle = pick(400);
    const kind = values.has(handle) ? pick(4) : 0;
    if (kind === 3) {
      arena.free(handle);
      values.delete(handle);
    } else if (kind === 2) {
      arena.unshare(handle);
      bytesOf(arena, handle)[0] = step;
      values.set(handle, Buffer.from(values.get(handle)!).fill(step, 0, 1));
    } else {
      const value = Buffer.alloc(pick(100) === 0 ? 20_000 : 200 + pick(20), step);
      const written = arena.allocate(values.has(handle) ? handle : NO_HANDLE, value.length);
      assert.ok(values.has(handle) ? written === handle : !values.has(written));
      bytesOf(arena, written).set(value);
      values.set(written, value);
    }
    if (step % 500 !== 0) continue;
    assertHas(arena, values);
    for (const each of frozen) assertHas(each.view, each.values);
    if (pick(3) === 0) frozen.push({ ...arena.freeze(), values: new Map(values) });
    else frozen.shift()?.release();
  }
  for (const handle of values.keys()) arena.free(handle);
  assert.ok(usage.bytes <= 16 << 10, String(usage.bytes));
});

const SEGMENT = 4_096;

/** Returns an arena with `count` values, of which 16 fill a segment. Their handles count from 0. */
function arenaWith(count: number) {
  const usage = { bytes: 0 };
  const arena = new ByteArena(usage);
  const add = (more: number, length = 248) => {
    for (let index = 0; index < more; index++) arena.allocate(NO_HANDLE, length);
    return usage.bytes;
  };
  const free = (from: number, end: number) => {
    for (let handle = from; handle < end; handle++) arena.free(handle);
    return usage.bytes;
  };
  add(count);
  return { arena, add, free };
}

test("small values fill a shared segment to its end, and one of over 16 KiB takes and frees only its own size", () => {
  const { add } = arenaWith(0);
  assert.deepEqual([add(16), add(1)], [SEGMENT, 2 * SEGMENT]);
  const large = arenaWith(0);
  assert.deepEqual([large.add(1, 16_377), large.free(0, 1), large.add(1, 16_376)], [16_392, 0, 256 << 10]);
});

test("the arena lets go of the segment of a large value that was freed", () => {
  const arena = new ByteArena({ bytes: 0 });
  const first = arena.allocate(NO_HANDLE, 20_000);
  const { id } = arena.segmentOf(first);
  arena.free(first);
  assert.equal(arena.segmentOf(arena.allocate(NO_HANDLE, 20_000)).id, id);
});

test("a value of the same size is replaced or edited in place, unless a frozen view is open", () => {
  const { arena } = arenaWith(1);
  const moves = () =>
    [() => arena.allocate(0, 247), () => arena.unshare(0)].map((change) => {
      const before = arena.offsetOf(0);
      change();
      return arena.offsetOf(0) !== before;
    });
  const [one, other] = [arena.freeze(), arena.freeze()];
  one.release();
  one.release();
  assert.deepEqual(moves(), [true, true]);
  other.release();
  assert.deepEqual(moves(), [false, false]);
});

test("once more than an eighth is waste, the emptiest segment is emptied, and its buffer serves the next one", () => {
  const { arena, add, free } = arenaWith(65);
  const [first, second] = [arena.segmentOf(0), arena.segmentOf(31)];
  free(16, 23);
  free(48, 49);
  assert.equal(arena.segmentOf(31), second);
  assert.equal(add(1), 5 * SEGMENT);
  assert.deepEqual([arena.segmentOf(0) === first, arena.segmentOf(31) === arena.segmentOf(64)], [true, true]);
  assert.deepEqual([add(5 + 16), add(1)], [5 * SEGMENT, 6 * SEGMENT]);
  assert.equal(arena.segmentOf(0), first);
});

test("an emptied buffer is given up if a view may read it, or if it has the wrong size", () => {
  const frozen = arenaWith(65);
  const { release } = frozen.arena.freeze();
  assert.equal(frozen.free(0, 9), 4 * SEGMENT);
  release();
  const { add, free } = arenaWith(65);
  assert.equal(free(0, 9), 5 * SEGMENT);
  assert.equal(add(1, 4_088), 4 * SEGMENT + 16 * SEGMENT);
});

test("an arena whose values are all freed keeps at most three segments", () => {
  assert.ok(arenaWith(200).free(0, 200) <= 3 * SEGMENT);
});
