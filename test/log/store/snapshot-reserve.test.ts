import assert from "node:assert/strict";
import { test } from "node:test";
import { SnapshotReserve } from "../../../packages/log/src/store/snapshot-reserve.ts";
import { assertCases } from "../replica/fakes.ts";
import { Folder } from "./folder.ts";

/** Group 1 has reserved 100 bytes. The reserve grows by 100 bytes at a time. */
function start() {
  const folder = new Folder();
  folder.create("1.space", new Uint8Array(100));
  const reserve = new SnapshotReserve(folder.disk, 100);
  reserve.noteFiles(["1.space", "2-5.snap"]);
  return { folder, reserve, state: () => [folder.names, folder.disk.bytesUsed, [...reserve.groups]] };
}

test("reserved space survives a shortage while it is taken, but not a failure of the disk", () => {
  const stateAfter = ([operation, kind]) => {
    const { folder, reserve, state } = start();
    folder.fail(operation, kind);
    const code = kind === "shortage" ? "OVERLOADED" : { rename: "LOG_FAILED", open: "LOG_CORRUPT" }[operation];
    assert.throws(() => folder.turns.finish((done) => reserve.createFile("snapshot/1-5.new", 1, done)), { code });
    return state();
  };
  assertCases(stateAfter, [
    [
      ["rename", "shortage"],
      ["1.space", 100, [1]],
    ],
    [
      ["open", "shortage"],
      ["1.space", 100, [1]],
    ],
    [
      ["rename", "error"],
      ["1.space", 100, []],
    ],
    [
      ["open", "error"],
      ["", 0, []],
    ],
  ]);
});

test("a file of no group is removed, and one that the disk fails to rename is not reserved", () => {
  const { folder, reserve, state } = start();
  const recycle = (name: string): void => {
    folder.create(name, new Uint8Array(1));
    folder.turns.finish<void>((done) => reserve.recycle(`snapshot/${name}`, done));
  };
  recycle("stray");
  folder.fail("rename");
  assert.throws(() => recycle("2-5.snap"), { code: "LOG_FAILED" });
  assert.deepEqual(state(), ["1.space 2-5.snap", 101, [1]]);
});

test("the reserve grows to an eighth more than the snapshot, or at least to its size, or not at all", () => {
  const stateAfter = ({ bytesMax = Infinity, fault = null, failsAt = -1, group = 1 }) => {
    const { folder, reserve, state } = start();
    folder.disk.bytesMax = bytesMax;
    if (fault !== null) folder.fail(fault, "shortage");
    else
      folder.disk.fault = ({ kind, position }) =>
        kind === "write" && position === failsAt ? { kind: "error", position } : null;
    folder.turns.finish<void>((done) => reserve.extend(group, 800, () => done(null)));
    return state();
  };
  assertCases(stateAfter, [
    [{}, ["1.space", 900, [1]]],
    [{ bytesMax: 800 }, ["1.space", 800, [1]]],
    [{ bytesMax: 799 }, ["1.space", 100, [1]]],
    [{ failsAt: 800 }, ["", 0, []]],
    [{ fault: "open" }, ["1.space", 100, [1]]],
    [{ fault: "create", group: 2 }, ["1.space", 100, [1]]],
  ]);
});
