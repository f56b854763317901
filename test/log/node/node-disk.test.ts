import assert from "node:assert/strict";
import {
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
import { createNodeClock, createNodeDisk } from "@quorate/log/node";
import { DISK_CHECKS } from "@quorate/log/suite";
import type { DiskFile, Done } from "../../../packages/log/src/disk/disk.ts";
import { WAL_DEFAULTS } from "../../../packages/log/src/wal/limits.ts";
import { type OpenedWal, openWal } from "../../../packages/log/src/wal/wal.ts";
import { accepted, promised } from "../wal/logs.ts";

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

async function ended<T>(begin: (done: Done<T>) => void): Promise<T> {
  return await new Promise((resolve, reject) => {
    begin((error, value) => {
      if (error === null) resolve(value);
      else reject(error);
    });
  });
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
