import assert from "node:assert/strict";
import { test } from "node:test";
import { readWholeFile, replaceFile } from "@quorate/log";
import { failing, made } from "./files.ts";

test("a file is read up to the given size, and counts as damaged above it", () => {
  const { turns, disk } = made(10);
  const read = (bytesMax) => turns.finish<Uint8Array>((done) => readWholeFile(disk, "f", bytesMax, done));
  assert.equal(read(10).length, 10);
  assert.throws(() => read(9), { code: "LOG_CORRUPT" });
});

for (const step of ["remove", "create", "close", "rename"])
  test(`a replacement whose ${step} fails says so, and leaves the old content`, () => {
    const { turns, disk } = made(1);
    disk.fault = failing("error", step);
    assert.throws(() => turns.finish((done) => replaceFile(disk, "f", Uint8Array.of(2), done)), { code: "LOG_FAILED" });
    assert.deepEqual([...disk.bytes("f")], [1]);
  });
