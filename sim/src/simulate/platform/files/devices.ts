/** The devices of a simulated process. Its standard input is empty. */
import { randomFillSync } from "node:crypto";
import { constants } from "node:fs";
import { keepOutput } from "../output.ts";
import { attempt, fail } from "../../files/errors.ts";
import type { OpenFile } from "../../files/file-system.ts";
import { createStatus } from "../../files/inodes.ts";
import { realFs } from "../../files/real-files.ts";

export const STANDARD_STREAMS: readonly OpenFile[] = [
  createDevice("/dev/stdin"),
  createDevice("/dev/stdout", { write: (bytes) => print(1, bytes) }),
  createDevice("/dev/stderr", { write: (bytes) => print(2, bytes) }),
];

const OTHERS = [
  createDevice("/dev/null"),
  createDevice("/dev/zero", { read: (target) => target.fill(0).length }),
  // Within a process, this function follows the seed.
  createDevice("/dev/random", { read: (target) => randomFillSync(target).length }),
  createDevice("/dev/urandom", { read: (target) => randomFillSync(target).length }),
];

export function findDevice(path: string): OpenFile | undefined {
  const fd = /^\/(?:dev|proc\/self)\/fd\/([012])$/u.exec(path)?.[1];
  if (fd !== undefined) return STANDARD_STREAMS[Number(fd)];
  return [...STANDARD_STREAMS, ...OTHERS].find((device) => device.path === path);
}

function createDevice(path: string, methods: Partial<OpenFile> = {}): OpenFile {
  return {
    path,
    read: () => 0,
    write: (bytes) => bytes.length,
    truncate: () => fail("EINVAL"),
    sync: () => undefined,
    stat: () => ({ ...createStatus(0, constants.S_IFCHR | 0o666, 0), nlink: 1 }),
    setAttributes: () => fail("EPERM"),
    close: () => undefined,
    ...methods,
  };
}

/** Blocks while a pipe is full, because a run must not depend on how fast its output is read. */
function print(fd: 1 | 2, bytes: Uint8Array): number {
  if (keepOutput(fd, bytes)) return bytes.length;
  let written = 0;
  while (written < bytes.length) {
    const count = attempt(() => realFs.writeSync(fd, bytes, written), ["EAGAIN"]);
    if (count === undefined) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    else written += count;
  }
  return written;
}
