/** The real file system. Each call is synchronous, so none is pending when a run ends. */
import { AsyncLocalStorage } from "node:async_hooks";
import fs from "node:fs";
import {
  type Attributes,
  type ChangeListener,
  type FileSystem,
  hasFlags,
  type OpenFile,
  type Status,
} from "./file-system.ts";

type SyncFunctions = Pick<typeof fs, Extract<keyof typeof fs, `${string}Sync`>>;

/** This module is loaded before any run. */
const outsideOfRun = AsyncLocalStorage.snapshot();

const SYNC_NAMES = Object.keys(fs).filter((name) => name.endsWith("Sync")) as (keyof SyncFunctions)[];

/** Node's functions, taken before a test can mock them. They see the files of their caller. */
export const ownFs = Object.fromEntries(SYNC_NAMES.map((name) => [name, fs[name]])) as SyncFunctions;

/** Node's synchronous functions, called outside of any run, so that they see the real files. */
export const realFs = Object.fromEntries(
  SYNC_NAMES.map((name) => [
    name,
    (...values: unknown[]): unknown => outsideOfRun(() => Reflect.apply(ownFs[name], fs, values)),
  ]),
) as unknown as SyncFunctions;

export class RealFile implements OpenFile {
  readonly fd: number;
  readonly path: string;
  readonly #changed: ChangeListener;

  constructor(fd: number, path: string, changed: ChangeListener) {
    this.fd = fd;
    this.path = path;
    this.#changed = changed;
  }

  read(target: Uint8Array, position: number | null): number {
    // With an empty buffer, `readSync` would skip the system call, and so its errors.
    return realFs.readvSync(this.fd, [target], position ?? undefined);
  }

  write(bytes: Uint8Array, position: number | null): number {
    const count = realFs.writeSync(this.fd, bytes, 0, bytes.length, position);
    this.#changed("change", this.path);
    return count;
  }

  truncate(size: number): void {
    realFs.ftruncateSync(this.fd, size);
    this.#changed("change", this.path);
  }

  sync(): void {
    realFs.fsyncSync(this.fd);
  }

  stat(): Status {
    return realFs.fstatSync(this.fd);
  }

  setAttributes(given: Attributes): void {
    if ("mode" in given) realFs.fchmodSync(this.fd, given.mode);
    else if ("uid" in given) realFs.fchownSync(this.fd, given.uid, given.gid);
    else realFs.futimesSync(this.fd, secondsOf(given.atimeMs), secondsOf(given.mtimeMs));
    this.#changed("change", this.path);
  }

  close(): void {
    realFs.closeSync(this.fd);
  }
}

export class RealFiles implements FileSystem {
  readonly #changed: ChangeListener;

  constructor(changed: ChangeListener) {
    this.#changed = changed;
  }

  open(path: string, flags: number, mode: number): RealFile {
    const isNew = hasFlags(flags, fs.constants.O_CREAT) && !realFs.existsSync(path);
    const fd = realFs.openSync(path, flags, mode);
    if (isNew || hasFlags(flags, fs.constants.O_TRUNC)) this.#changed(isNew ? "rename" : "change", path);
    return new RealFile(fd, path, this.#changed);
  }

  /** For a descriptor that the test has opened. Only Linux tells its path. */
  adopt(fd: number): RealFile {
    const link = `/proc/self/fd/${fd}`;
    return new RealFile(fd, realFs.existsSync(link) ? realFs.readlinkSync(link) : `descriptor ${fd}`, this.#changed);
  }

  stat(path: string, follows: boolean): Status {
    return follows ? realFs.statSync(path) : realFs.lstatSync(path);
  }

  access(path: string, mode: number): void {
    realFs.accessSync(path, mode);
  }

  list(path: string): string[] {
    return realFs.readdirSync(path);
  }

  readlink(path: string): string {
    return realFs.readlinkSync(path);
  }

  realpath(path: string): string {
    return outsideOfRun(() => ownFs.realpathSync.native(path));
  }

  mkdir(path: string, mode: number): void {
    realFs.mkdirSync(path, mode);
    this.#changed("rename", path);
  }

  mkdtemp(prefix: string): string {
    const path = realFs.mkdtempSync(prefix);
    this.#changed("rename", path);
    return path.slice(prefix.length);
  }

  symlink(target: string, path: string): void {
    realFs.symlinkSync(target, path);
    this.#changed("rename", path);
  }

  link(from: string, to: string): void {
    realFs.linkSync(from, to);
    this.#changed("rename", to);
  }

  rename(from: string, to: string): void {
    realFs.renameSync(from, to);
    this.#changed("rename", from);
    this.#changed("rename", to);
  }

  unlink(path: string): void {
    realFs.unlinkSync(path);
    this.#changed("rename", path);
  }

  rmdir(path: string): void {
    realFs.rmdirSync(path);
    this.#changed("rename", path);
  }

  setAttributes(path: string, follows: boolean, given: Attributes): void {
    if ("mode" in given) realFs.chmodSync(path, given.mode);
    else if ("uid" in given) realFs[follows ? "chownSync" : "lchownSync"](path, given.uid, given.gid);
    else realFs[follows ? "utimesSync" : "lutimesSync"](path, secondsOf(given.atimeMs), secondsOf(given.mtimeMs));
    this.#changed("change", path);
  }
}

/** As a string, because Node takes a negative number for the present time. */
function secondsOf(ms: number): string {
  return String(ms / 1000);
}
