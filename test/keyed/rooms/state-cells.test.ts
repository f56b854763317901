import assert from "node:assert/strict";
import { test } from "node:test";
import { BusyKeys } from "../../../packages/keyed/src/rooms/key-memory.ts";
import { NO_EXTRAS } from "../../../packages/keyed/src/rooms/room-extras.ts";
import { StateCells } from "../../../packages/keyed/src/rooms/state-cells.ts";

const FACTS = { dueMs: Infinity, version: 1, sessions: [], revision: 1, extras: NO_EXTRAS };

/** A state is a text, and may have 300 bytes to be readable. `work` counts the encodings and decodings. */
function createCells(codecFields = {}) {
  const work = { encoded: 0, decoded: 0 };
  const codec = {
    encode: (state: string) => (work.encoded++, Buffer.from(state)),
    decode: (bytes: Uint8Array) => (work.decoded++, Buffer.from(bytes).toString()),
    weigh: (state: string) => state.length,
    isLossless: () => true,
    ...codecFields,
  };
  const busyKeys = new BusyKeys();
  const cells = new StateCells(codec, busyKeys, 317);
  return {
    cells,
    busyKeys,
    codec,
    add: (key: string, state: string, facts = {}) => cells.add(key, { ...FACTS, ...facts, state }),
    write: (key: string, state: string, facts = {}, isSameState = false) =>
      cells.write(cells.get(key), { ...FACTS, ...facts, state }, isSameState),
    read: (key: string) => cells.read(cells.get(key)),
    /** Returns the work since the last call. */
    work: () => [work.encoded, work.decoded, (work.encoded = work.decoded = 0)].slice(0, 2),
  };
}

test("a key that was looked up before it was copied for a frozen view is written as it is now", () => {
  const { cells, add, write, read } = createCells();
  add("a", "first", { sessions: [1] });
  const stored = cells.get("a");
  cells.freeze();
  write("a", "second", { sessions: [1] });
  cells.write(stored, { ...FACTS, sessions: [2], state: "second" }, true);
  assert.deepEqual([read("a"), cells.get("a").sessions], ["second", [2]]);
});

test("each fact of a key can change alone, while a frozen copy keeps the old ones", () => {
  for (const change of [
    { dueMs: 5 },
    { version: 2 },
    { revision: 2 },
    { extras: { clockOffsetMs: 0, ended: [] } },
    { sessions: [1] },
  ]) {
    for (const isBusy of [false, true]) {
      const { cells, busyKeys, add, write, read } = createCells();
      const factsOf = ({ dueMs, version, sessions, revision, extras }) => ({
        dueMs,
        version,
        sessions,
        revision,
        extras,
      });
      add("a", "x");
      if (isBusy) read("a");
      const frozen = cells.freeze();
      write("a", "x", change, true);
      busyKeys.sweep(60_000, 0);
      assert.deepEqual([factsOf(cells.get("a")), [...frozen.keys()].map(factsOf)], [{ ...FACTS, ...change }, [FACTS]]);
    }
  }
});

test("a frozen copy keeps the state of a busy key that changes again, and of one that is deleted", () => {
  const { cells, busyKeys, add, write, read } = createCells();
  for (const key of ["a", "b"]) {
    add(key, "first");
    read(key);
  }
  write("a", "second");
  const frozen = cells.freeze();
  write("a", "third");
  cells.delete(cells.get("b"));
  busyKeys.sweep(60_000, 0);
  assert.deepEqual(
    [...frozen.keys()].map((stored) => Buffer.from(frozen.bytesOf(stored)).toString()),
    ["second", "first"],
  );
  assert.deepEqual([read("a"), [...cells.entries.keys()]], ["third", ["a"]]);
});

test("a busy key is copied once for each frozen copy, however often it changes", () => {
  const { cells, add, write, read } = createCells();
  add("a", "first");
  read("a");
  const older = cells.freeze();
  write("a", "second");
  const copy = cells.get("a");
  write("a", "third");
  assert.equal(cells.get("a"), copy);

  const newer = cells.freeze();
  write("a", "fourth");
  const stateIn = (frozen) => Buffer.from(frozen.bytesOf(frozen.get("a"))).toString();
  assert.deepEqual([stateIn(older), stateIn(newer), read("a")], ["first", "third", "fourth"]);
});

test("a key that was looked up before it became busy is read and written as it is now", () => {
  const { cells, add, write, read } = createCells();
  add("a", "first");
  const [one, other] = [cells.get("a"), cells.get("a")];
  const { bytes } = cells;
  assert.deepEqual([cells.read(one), cells.read(other), cells.bytes - bytes], ["first", "first", 5]);
  cells.write(other, { ...FACTS, state: "second" }, false);
  assert.deepEqual([read("a"), cells.sizeOf(cells.get("a")), cells.bytes - bytes], ["second", 6, 6]);
  write("a", "third");
  cells.delete(other);
  assert.deepEqual([cells.size, cells.bytes - bytes], [0, 0]);
});

test("a state that cannot be encoded safely stays decoded, and counts as too large only if it is heavy", () => {
  for (const [change, oversizedKeys] of [
    [{ isLossless: () => false }, 0],
    [{ weigh: () => (256 << 20) + 1 }, 1],
  ]) {
    const { cells, busyKeys, codec, add, write, read, work } = createCells();
    add("a", "first");
    const { bytes } = cells;
    read("a");
    work();
    Object.assign(codec, change);
    write("a", "second");
    busyKeys.sweep(60_000, 0);
    assert.deepEqual(
      [read("a"), work(), busyKeys.oversizedKeys, cells.bytes],
      ["second", [0, 0], oversizedKeys, bytes],
    );
    assert.equal(Buffer.from(cells.copyBytes(cells.get("a"))).toString(), "second");
  }
  const { add, work } = createCells({ weigh: () => 256 << 20 });
  add("a", "x");
  assert.deepEqual(work(), [1, 0]);
});
