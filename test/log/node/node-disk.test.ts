import assert from "node:assert/strict";
import fs, {
  chmodSync,
  chownSync,
  constants,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { createNodeClock, createNodeDisk, createReadOnlyNodeDisk } from "@quorate/log/node";
import { DISK_CHECKS } from "@quorate/log/suite";
import type { DiskFile } from "../../../packages/log/src/disk/disk.ts";
import { WAL_DEFAULTS } from "../../../packages/log/src/wal/limits.ts";
import { type OpenedWal, openWal } from "../../../packages/log/src/wal/wal.ts";
import { accepted, promised } from "../wal/logs.ts";
import { ended, failingWith, replace } from "./system.ts";

const root = mkdtempSync(join(tmpdir(), "quorate-disk-"));
after(() => {
  rmSync(root, { recursive: true, force: true });
});
let folders = 0;
const NOBODY = 65_534;

function folder(): string {
  folders += 1;
  return join(root, `folder-${folders}`);
}

for (const check of DISK_CHECKS) {
  test(`node disk: ${check.name}`, async () => {
    const failure = await new Promise((resolve) => {
      check.run({ disk: createNodeDisk(folder()) }, resolve);
    });
    assert.equal(failure, null);
  });
}

test("an empty write beyond the end changes neither the file nor its reported length", async () => {
  const path = folder();
  const file = await ended<DiskFile>((done) => createNodeDisk(path).create("one", 0, () => new Uint8Array(0), done));
  await ended<void>((done) => file.write(100, [], done));
  assert.deepEqual([file.bytes, readFileSync(join(path, "one")).length], [0, 0]);
  await ended<void>((done) => file.close(done));
});

test(
  "on Linux what is written through goes through a descriptor with O_DSYNC, from any memory and at any place, and closes with the file",
  { skip: process.platform !== "linux" },
  async () => {
    const path = folder();
    const disk = createNodeDisk(path);
    const file = await ended<DiskFile>((done) =>
      disk.create("one", 2_048, (_, length) => new Uint8Array(length), done),
    );
    const sectors = disk.buffer(1_024).subarray(0, 1_024).fill(7);
    await ended<void>((done) => file.writeThrough(512, sectors, done));
    const flags = flagsOf(join(path, "one"));
    assert.equal(flags.length, 2);
    assert.equal(flags.filter((each) => (each & constants.O_DSYNC) !== 0).length, 1);
    await ended<void>((done) => file.writeThrough(3, Uint8Array.of(1, 2, 3), done));
    await ended<void>((done) => file.writeThrough(1_536, new Uint8Array(512).fill(9), done));
    const expected = new Uint8Array(2_048).fill(7, 512, 1_536).fill(9, 1_536);
    expected.set([1, 2, 3], 3);
    assert.deepEqual(await ended<Uint8Array>((done) => file.read(0, 2_048, done)), expected);
    await ended<void>((done) => file.close(done));
    assert.deepEqual(flagsOf(join(path, "one")), []);
  },
);

/** Returns the open flags of each descriptor that this process has for a file. */
function flagsOf(path: string): number[] {
  return readdirSync("/proc/self/fd")
    .filter((number) => linkOf(`/proc/self/fd/${number}`) === path)
    .map((number) => /^flags:\s+([0-7]+)$/m.exec(readFileSync(`/proc/self/fdinfo/${number}`, "utf8"))![1]!)
    .map((octal) => Number.parseInt(octal, 8));
}

/**
 * Returns the target of a link in `/proc`, or null if it is gone. The descriptor that listed the
 * folder is already closed.
 */
function linkOf(path: string): string | null {
  return existsSync(path) ? readlinkSync(path) : null;
}

test("a folder that may not be written is NOT_WRITABLE", async (t) => {
  const path = folder();
  (await ended<() => void>((done) => createNodeDisk(path).claim(done)))();
  chmodSync(path, 0o500);
  // Root may write everywhere.
  if (process.geteuid?.() === 0) {
    chmodSync(root, 0o755);
    chownSync(path, NOBODY, NOBODY);
    process.seteuid!(NOBODY);
    t.after(() => process.seteuid!(0));
  }
  await assert.rejects(
    ended<() => void>((done) => createNodeDisk(path).claim(done)),
    { code: "NOT_WRITABLE" },
  );
  chmodSync(path, 0o700);
});

test("a log on the real disk is read back after its process closed it, and after it just stopped", async () => {
  const disk = createNodeDisk(folder());
  const limits = { ...WAL_DEFAULTS, segmentBytes: 64 * 1024, unitBytesMax: 32 * 1024, cacheBytesMax: 0 };
  const open = async (): Promise<OpenedWal> =>
    await ended<OpenedWal>((done) => {
      const onFailed = (error: Error): void => assert.fail(error);
      const room = { disk, clock: createNodeClock(), cluster: "test", limits, openSlots: 16, coveredTo: () => 0 };
      openWal({ ...room, onFailed }, done);
    });
  const first = await open();
  const log = first.wal.group(1);
  await new Promise<number>((resolve) => log.append([promised(1_025)], resolve));
  for (let slot = 1; slot <= 20; slot++) {
    await new Promise<number>((resolve) => log.append([accepted(slot, 1_025, `${slot} `.padEnd(9_000, "r"))], resolve));
  }
  const read = await ended<readonly { slot: number }[]>((done) => log.entries(1, 20, 1 << 20, done));
  assert.equal(read.length, 20);
  await ended<void>((done) => first.wal.close(done));
  const second = await open();
  assert.deepEqual(second.faults, []);
  assert.equal(second.groups.get(1)!.durable.accepted.length, 20);
  await new Promise<number>((resolve) => second.wal.group(1).append([accepted(21, 1_025)], resolve));
  const third = await open();
  assert.equal(third.groups.get(1)!.durable.accepted.length, 21);
  await ended<void>((done) => third.wal.close(done));
});

test("on Windows, a data folder is refused in plain words, before anything is written", async (context) => {
  const { platform } = process;
  context.after(() => void Object.defineProperty(process, "platform", { value: platform }));
  Object.defineProperty(process, "platform", { value: "win32" });
  const data = folder();
  const error = await new Promise((resolve) => createNodeDisk(data).claim(resolve));
  assert.match(String(error), /nodes do not run on Windows.*WSL 2/u);
  assert.ok(!existsSync(data));
});

const create = (disk, path) =>
  ended<DiskFile>((done) => disk.create(path, 8, (_, length) => new Uint8Array(length), done));

const CHANGES = {
  write: (file, done) => file.write(0, [Uint8Array.of(1)], done),
  writeThrough: (file, done) =>
    file.writeThrough(0, createNodeDisk(folder()).buffer(512).subarray(0, 512).fill(1), done),
  sync: (file, done) => file.sync(done),
  truncate: (file, done) => file.truncate(0, done),
};

for (const [change, call] of [
  ["write", "write"],
  ["sync", "fdatasync"],
  ["truncate", "ftruncate"],
])
  test(`after a failed ${change}, a file refuses all changes without touching the disk`, async (t) => {
    const path = folder();
    const file = await create(createNodeDisk(path), "one");
    const restore = replace(t, fs, call, failingWith("EIO"));
    await assert.rejects(
      ended((done) => CHANGES[change](file, done)),
      { code: "LOG_FAILED" },
    );
    restore();
    const sync = t.mock.fn(failingWith("EIO"));
    const restoreSync = replace(t, fs, "fdatasync", sync);
    for (const each of Object.values(CHANGES))
      await assert.rejects(
        ended((done) => each(file, done)),
        { code: "LOG_FAILED" },
      );
    restoreSync();
    assert.deepEqual([readFileSync(join(path, "one")), sync.mock.callCount()], [Buffer.alloc(8), 0]);
    await ended((done) => file.close(done));
  });

test("a file that found no space works again once there is some", async (t) => {
  const file = await create(createNodeDisk(folder()), "one");
  const restore = replace(t, fs, "write", failingWith("ENOSPC"));
  await assert.rejects(
    ended((done) => CHANGES.write(file, done)),
    { code: "DISK_FULL" },
  );
  restore();
  const sync = t.mock.fn(fs.fdatasync);
  replace(t, fs, "fdatasync", sync);
  await ended((done) => CHANGES.write(file, done));
  await ended((done) => file.sync(done));
  assert.equal(sync.mock.callCount(), 1);
  await ended((done) => file.close(done));
});

for (const call of ["mkdir", "write"])
  test(`a creation that finds no space in ${call} leaves no file`, async (t) => {
    const path = folder();
    fs.mkdirSync(path);
    replace(t, fs, call, failingWith("ENOSPC"));
    await assert.rejects(create(createNodeDisk(path), "one"), { code: "DISK_FULL" });
    assert.deepEqual(readdirSync(path), []);
  });

test("a file is durable with all the folders that were made for it, and no others are synced", async (t) => {
  const path = folder();
  fs.mkdirSync(path);
  const [names, synced, { open }] = [new Map(), [], fs];
  replace(t, fs, "open", (name, ...rest) =>
    open(name, ...rest.slice(0, -1), (error, descriptor) => {
      names.set(descriptor, name);
      rest.at(-1)(error, descriptor);
    }),
  );
  replace(t, fs, "fsync", (descriptor, done) => {
    synced.push(names.get(descriptor).replace(path, "."));
    done(null);
  });
  const file = await create(createNodeDisk(path), "a/b/one");
  assert.deepEqual(synced, ["./a", ".", "./a/b/one", "./a/b"]);
  await ended((done) => file.close(done));
});

test("a failed sync of a new folder is reported", async (t) => {
  replace(t, fs, "fsync", failingWith("EIO"));
  await assert.rejects(
    ended((done) => createNodeDisk(folder()).claim(done)),
    { code: "LOG_FAILED" },
  );
});

test("a removal succeeds if the file or its folder is missing, and reports any other error", async (t) => {
  const path = folder();
  const remove = () => ended((done) => createNodeDisk(path).remove("one", done));
  await remove();
  fs.mkdirSync(path);
  await remove();
  replace(t, fs, "unlink", failingWith("EIO"));
  await assert.rejects(remove(), { code: "LOG_FAILED" });
});

test("a reserved descriptor is used only if there is no other, and the shortage is reported if none is left", async (t) => {
  let reserved = 1;
  const disk = createNodeDisk(folder(), { release: () => reserved-- > 0, refill: () => false });
  const open = (path) => ended<DiskFile>((done) => disk.open(path, done));
  const files = [await create(disk, "one")];
  await assert.rejects(open("missing"), { code: "LOG_FAILED" });
  assert.equal(reserved, 1);
  replace(t, fs, "open", failingWith("EMFILE"));
  files.push(await open("one"));
  await assert.rejects(open("one"), { code: "OVERLOADED" });
  for (const file of files) await ended((done) => file.close(done));
});

test("a file whose size cannot be read fails to open, for a node and for a reader", async (t) => {
  const path = folder();
  fs.mkdirSync(path);
  fs.writeFileSync(join(path, "one"), "");
  replace(t, fs, "fstat", failingWith("EBADF"));
  for (const disk of [createNodeDisk(path), createReadOnlyNodeDisk(path)])
    await assert.rejects(
      ended((done) => disk.open("one", done)),
      { code: "LOG_FAILED" },
    );
});
