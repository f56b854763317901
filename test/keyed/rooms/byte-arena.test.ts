import assert from "node:assert/strict";
import { test } from "node:test";
import { type ArenaView, ByteArena, NO_HANDLE } from "../../../packages/keyed/src/rooms/byte-arena.ts";
import { seededRandom } from "../../seeded-random.ts";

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

test("the arena lets go of the segment of a large value that was freed", () => {
  const arena = new ByteArena({ bytes: 0 });
  const first = arena.allocate(NO_HANDLE, 20_000);
  const { id } = arena.segmentOf(first);
  arena.free(first);
  assert.equal(arena.segmentOf(arena.allocate(NO_HANDLE, 20_000)).id, id);
});

test("an arena whose values are all freed keeps at most three segments", () => {
  assert.ok(arenaWith(200).free(0, 200) <= 3 * SEGMENT);
});
