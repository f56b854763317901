/** The real file system. Each call is synchronous, so none is pending when a run ends. */
import { AsyncLocalStorage } from "node:async_hooks";
import fs from "node:fs";
import { basename, dirname, join } from "node:path";
import { attempt } from "./errors.ts";
import {
  type Attributes,
  type ChangeListener,
  type FileSystem,
  hasFlags,
  type OpenFile,
  type Status,
} from "./file-system.ts";
import { type Dates, datesAt, type SharedDates } from "./shared-dates.ts";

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

/** The path need not exist yet. */
export function withoutLinks(absolute: string): string {
  const real = attempt(() => realFs.realpathSync(absolute));
  if (real !== undefined || dirname(absolute) === absolute) return real ?? absolute;
  return join(withoutLinks(dirname(absolute)), basename(absolute));
}

/** The virtual dates of real files, and the clock of the life that changes them. */
interface Dating {
  readonly dates: SharedDates;
  readonly wallMs: () => number;
}

type Change = "created" | "modified" | "relinked" | Attributes;

export class RealFile implements OpenFile {
  readonly fd: number;
  readonly path: string;
  readonly #changed: ChangeListener;
  readonly #dating: Dating | null;

  constructor(fd: number, path: string, changed: ChangeListener, dating: Dating | null) {
    this.fd = fd;
    this.path = path;
    this.#changed = changed;
    this.#dating = dating;
  }

  read(target: Uint8Array, position: number | null): number {
    // With an empty buffer, `readSync` would skip the system call, and so its errors.
    return realFs.readvSync(this.fd, [target], position ?? undefined);
  }

  write(bytes: Uint8Array, position: number | null): number {
    const count = realFs.writeSync(this.fd, bytes, 0, bytes.length, position);
    if (count > 0) this.#noteChange("modified");
    return count;
  }

  truncate(size: number): void {
    realFs.ftruncateSync(this.fd, size);
    this.#noteChange("modified");
  }

  sync(): void {
    realFs.fsyncSync(this.fd);
  }

  stat(): Status {
    return withDates(this.#dating, realFs.fstatSync(this.fd));
  }

  setAttributes(given: Attributes): void {
    if ("mode" in given) realFs.fchmodSync(this.fd, given.mode);
    else if ("uid" in given) realFs.fchownSync(this.fd, given.uid, given.gid);
    else realFs.futimesSync(this.fd, secondsOf(given.atimeMs), secondsOf(given.mtimeMs));
    this.#noteChange(given);
  }

  close(): void {
    realFs.closeSync(this.fd);
  }

  #noteChange(change: Change): void {
    stamp(this.#dating, () => realFs.fstatSync(this.fd), change);
    this.#changed("change", this.path);
  }
}

export class RealFiles implements FileSystem {
  readonly #changed: ChangeListener;
  readonly #dating: Dating | null;

  /** @param dating - null for the real dates. */
  constructor(changed: ChangeListener, dating: Dating | null) {
    this.#changed = changed;
    this.#dating = dating;
  }

  open(path: string, flags: number, mode: number): RealFile {
    const isNew = hasFlags(flags, fs.constants.O_CREAT) && !realFs.existsSync(path);
    const fd = realFs.openSync(path, flags, mode);
    if (isNew) this.#noteName(path, "created");
    else if (hasFlags(flags, fs.constants.O_TRUNC)) {
      stamp(this.#dating, () => realFs.fstatSync(fd), "modified");
      this.#changed("change", path);
    }
    return new RealFile(fd, path, this.#changed, this.#dating);
  }

  /** For a descriptor that the test has opened. Only Linux tells its path. */
  adopt(fd: number): RealFile {
    const link = `/proc/self/fd/${fd}`;
    const path = realFs.existsSync(link) ? realFs.readlinkSync(link) : `descriptor ${fd}`;
    return new RealFile(fd, path, this.#changed, this.#dating);
  }

  stat(path: string, follows: boolean): Status {
    return withDates(this.#dating, follows ? realFs.statSync(path) : realFs.lstatSync(path));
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
    this.#noteName(path, "created");
  }

  mkdtemp(prefix: string): string {
    const path = realFs.mkdtempSync(prefix);
    this.#noteName(path, "created");
    return path.slice(prefix.length);
  }

  symlink(target: string, path: string): void {
    realFs.symlinkSync(target, path);
    this.#noteName(path, "created");
  }

  link(from: string, to: string): void {
    realFs.linkSync(from, to);
    this.#noteName(to, "relinked");
  }

  rename(from: string, to: string): void {
    realFs.renameSync(from, to);
    this.#noteName(from, "removed");
    this.#noteName(to, "relinked");
  }

  unlink(path: string): void {
    realFs.unlinkSync(path);
    this.#noteName(path, "removed");
  }

  rmdir(path: string): void {
    realFs.rmdirSync(path);
    this.#noteName(path, "removed");
  }

  setAttributes(path: string, follows: boolean, given: Attributes): void {
    if ("mode" in given) realFs.chmodSync(path, given.mode);
    else if ("uid" in given) realFs[follows ? "chownSync" : "lchownSync"](path, given.uid, given.gid);
    else realFs[follows ? "utimesSync" : "lutimesSync"](path, secondsOf(given.atimeMs), secondsOf(given.mtimeMs));
    stamp(this.#dating, () => (follows ? realFs.statSync(path) : realFs.lstatSync(path)), given);
    this.#changed("change", path);
  }

  #noteName(path: string, change: "created" | "relinked" | "removed"): void {
    // Another real process may have removed either since.
    if (change !== "removed") attempt(() => stamp(this.#dating, () => realFs.lstatSync(path), change));
    attempt(() => stamp(this.#dating, () => realFs.statSync(dirname(path)), "modified"));
    this.#changed("rename", path);
  }
}

function withDates(dating: Dating | null, real: fs.Stats): Status {
  return dating === null ? real : Object.assign(real, dating.dates.find(real));
}

/** Sets the dates that Linux sets at this change. */
function stamp(dating: Dating | null, stat: () => Status, change: Change): void {
  if (dating === null) return;
  const nowMs = dating.wallMs();
  let dates: Partial<Dates> = { ctimeMs: nowMs };
  if (change === "created") dates = datesAt(nowMs);
  else if (change === "modified") dates.mtimeMs = nowMs;
  else if (change !== "relinked" && "mtimeMs" in change) dates = { ...dates, ...change };
  dating.dates.set(stat(), dates);
}

/** As a string, because Node takes a negative number for the present time. */
function secondsOf(ms: number): string {
  return String(ms / 1000);
}
