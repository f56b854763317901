import assert from "node:assert/strict";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";

import { replaceFile } from "../../packages/io/src/internal.ts";

let folder: string;
let file: string;
beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), "quorate-replace-"));
  file = join(folder, "file");
});
afterEach(() => fs.rmSync(folder, { recursive: true }));

const contents = () =>
  Object.fromEntries(fs.readdirSync(folder).map((name) => [name, fs.readFileSync(join(folder, name), "utf8")]));

test("a write that fails leaves the old file and nothing else", async () => {
  await replaceFile(file, "old");
  const full = replaceFile(file, async (handle) => {
    await handle.writeFile("half");
    throw Object.assign(new Error("no space"), { code: "ENOSPC", syscall: "write" });
  });
  await assert.rejects(full, { code: "DISK_FULL", outcome: "not-applied" });
  assert.deepEqual(contents(), { file: "old" });
  await assert.rejects(replaceFile(join(folder, "missing/file"), ""), { code: "NOT_WRITABLE" });
  await assert.rejects(replaceFile(folder, ""), /not a regular file/);
});

test("the file keeps its permissions, its owner and the links to it", async () => {
  await replaceFile(file, "old");
  assert.equal(fs.statSync(file).mode & 0o777, 0o600);
  fs.chmodSync(file, 0o640);
  if (process.getuid?.() === 0) fs.chownSync(file, 65_534, 65_534);
  const { uid, gid, mode } = fs.statSync(file);
  fs.symlinkSync(file, join(folder, "link"));
  await replaceFile(join(folder, "link"), "new");
  const now = fs.statSync(file);
  assert.deepEqual([now.uid, now.gid, now.mode], [uid, gid, mode]);
  assert.deepEqual(contents(), { file: "new", link: "new" });
});

test("what a crash left is removed, and is not followed if it is a link", async () => {
  fs.writeFileSync(join(folder, "other"), "other");
  fs.symlinkSync(join(folder, "other"), `${file}.new`);
  await replaceFile(file, "new");
  assert.deepEqual(contents(), { file: "new", other: "other" });
});

test("a file that must be new replaces none, even one that appears meanwhile", async () => {
  const late = replaceFile(file, async () => fs.writeFileSync(file, "first"), { mustBeNew: true });
  await assert.rejects(late, /already exists/);
  await assert.rejects(replaceFile(file, "second", { mustBeNew: true }), /already exists/);
  assert.deepEqual(contents(), { file: "first" });
});

test("a writer does not publish the unfinished file of another", async () => {
  const overtaken = replaceFile(file, async (_, temporary) => {
    fs.rmSync(temporary);
    fs.writeFileSync(temporary, "half of another");
  });
  await assert.rejects(overtaken, /another process writes it/);
  assert.deepEqual(contents(), { "file.new": "half of another" });
});

test("writers of a shared file lose no update", async () => {
  await replaceFile(file, "");
  const append = () =>
    replaceFile(file, (handle) => handle.writeFile(`${fs.readFileSync(file, "utf8")}x`), { isShared: true });
  await Promise.all([append(), append(), append(), append()]);
  assert.deepEqual(contents(), { file: "xxxx" });
  fs.writeFileSync(`${file}.new`, "");
  await assert.rejects(replaceFile(file, "", { isShared: true, waitMs: 0 }), /If none runs, delete .*file\.new/);
});
