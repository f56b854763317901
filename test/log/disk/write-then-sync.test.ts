import assert from "node:assert/strict";
import { test } from "node:test";
import { writeThenSync } from "../../../packages/log/src/disk/write-then-sync.ts";
import { failing, made } from "./files.ts";

test("a write is durable when it is reported, and its error is not hidden by the sync", () => {
  const { turns, disk, file } = made(1);
  const write = () => turns.finish((done) => writeThenSync(file, 0, Uint8Array.of(2), done));
  write();
  assert.equal(disk.durableContent("f")[0], 2);
  disk.fault = failing("full", "write");
  assert.throws(write, { code: "DISK_FULL" });
});
