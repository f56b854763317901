/**
 * The files, directories and links of an overlay. An inode mirrors a real one until its host changes it (copy-up).
 *
 * Each change returns the function that undoes it, for `journal.ts`.
 */
import { createHash } from "node:crypto";
import { constants, type Stats } from "node:fs";
import { join } from "node:path";
import { WALL_START_MS } from "../../world/machine-clocks.ts";
import { attempt, fail } from "./errors.ts";
import { type Status, typeOf } from "./file-system.ts";
import { realFs } from "./real-files.ts";
import { datesAt } from "./shared-dates.ts";

export type Undo = () => void;

const OWNER = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
const BLOCK_BYTES = 4096;
/** A changed file is held in one buffer. */
const FILE_BYTES_MAX = 2 ** 31 - 1;

export function createStatus(ino: number, mode: number, nowMs: number): Status {
  return {
    dev: 1,
    rdev: 0,
    ino,
    mode,
    nlink: 0,
    size: 0,
    blocks: 0,
    blksize: BLOCK_BYTES,
    ...OWNER,
    ...datesAt(nowMs),
  };
}

/** This class itself stands for real devices, pipes and sockets. */
export class Inode {
  readonly status: Status;
  /** The name by which it was last reached, for reports and watchers. */
  path = "";
  /** Whether the host has changed it, or anything below it. */
  isChanged = false;
  /** The directory in which its real counterpart was found. */
  origin: Directory | null = null;

  constructor(status: Status) {
    this.status = status;
  }

  get size(): number {
    return this.status.size;
  }

  stat(): Status {
    const { size } = this;
    return { ...this.status, size, blocks: 8 * Math.ceil(size / BLOCK_BYTES) };
  }

  markChanged(): void {
    if (!this.isChanged) this.origin?.markChanged();
    this.isChanged = true;
  }

  update(fields: Partial<Status>): Undo {
    const before = Object.keys(fields).map((name) => [name, this.status[name as keyof Status]]);
    Object.assign(this.status, fields);
    this.markChanged();
    return () => void Object.assign(this.status, Object.fromEntries(before));
  }

  /** @param copies - those made so far, so that hard links stay links. */
  copy(copies: Map<Inode, Inode>): Inode {
    const { path, isChanged } = this;
    return copies.getOrInsertComputed(this, () => Object.assign(this.copyContent(copies), { path, isChanged }));
  }

  protected copyContent(_copies: Map<Inode, Inode>): Inode {
    return new Inode({ ...this.status });
  }
}

export class Link extends Inode {
  readonly target: string;

  constructor(status: Status, target: string) {
    super({ ...status, size: Buffer.byteLength(target) });
    this.target = target;
  }

  protected override copyContent(): Link {
    return new Link(this.status, this.target);
  }
}

export class File extends Inode {
  /** The real file that has its content; null if that is in memory. */
  backing: string | null;
  /** Whether `backing` is this host's own file for SQLite. */
  isExported = false;
  /** All zero from `#size` on. */
  #bytes: Uint8Array = new Uint8Array();
  #size = 0;

  constructor(status: Status, backing: string | null) {
    super(status);
    this.backing = backing;
  }

  override get size(): number {
    if (this.backing === null) return this.#size;
    return realFs.statSync(this.backing, { throwIfNoEntry: false })?.size ?? this.status.size;
  }

  /** Returns a view of the content, which is in memory from now on. */
  load(): Uint8Array {
    if (this.backing !== null) {
      this.#bytes = realFs.readFileSync(this.backing);
      this.#size = this.#bytes.length;
      this.backing = null;
      this.isExported = false;
      this.markChanged();
    }
    return this.#bytes.subarray(0, this.#size);
  }

  write(bytes: Uint8Array, position: number): Undo {
    const end = position + bytes.length;
    const undo = this.#save(position, end);
    this.#resize(Math.max(this.#size, end));
    this.#bytes.set(bytes, position);
    return undo;
  }

  truncate(size: number): Undo {
    const undo = this.#save(size, Infinity);
    this.#resize(size);
    return undo;
  }

  protected override copyContent(): File {
    const file = new File({ ...this.status }, this.backing);
    file.#bytes = new Uint8Array(this.#bytes.subarray(0, this.#size));
    file.#size = this.#size;
    return file;
  }

  #save(start: number, end: number): Undo {
    const saved = new Uint8Array(this.load().subarray(start, end));
    const size = this.#size;
    return () => {
      this.#resize(size);
      if (saved.length > 0) this.#bytes.set(saved, start);
    };
  }

  #resize(size: number): void {
    if (size > FILE_BYTES_MAX) fail("EFBIG");
    if (size > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(size, Math.min(2 * this.#bytes.length, FILE_BYTES_MAX)));
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    this.#bytes.fill(0, size, this.#size);
    this.#size = size;
  }
}

export class Directory extends Inode {
  /** The real directory whose entries show through. */
  readonly #backing: string | null;
  /** The entries that the host has set. Null is a whiteout. */
  readonly #own = new Map<string, Inode | null>();
  readonly #mirrored = new Map<string, { readonly inode: Inode; readonly realIno: number }>();

  constructor(status: Status, backing: string | null) {
    super(status);
    this.#backing = backing;
  }

  override get size(): number {
    return BLOCK_BYTES;
  }

  hasSet(name: string): boolean {
    return this.#own.has(name);
  }

  findMirrored(name: string): Inode | undefined {
    return this.#mirrored.get(name)?.inode;
  }

  /** Looks at the real directory each time, because the test may change it during a run. */
  find(name: string): Inode | null {
    const own = this.#own.get(name);
    if (own !== undefined || this.#backing === null) return own ?? null;
    const known = this.#mirrored.get(name);
    if (known?.inode.isChanged) return known.inode;
    const path = join(this.#backing, name);
    const real = realFs.lstatSync(path, { throwIfNoEntry: false });
    if (real === undefined) return null;
    if (known?.realIno === real.ino && isSameKind(known.inode, path, real)) {
      Object.assign(known.inode.status, mirrorStatus(known.inode.status.ino, real));
      return known.inode;
    }
    const inode = mirror(path, real);
    inode.origin = this;
    this.#mirrored.set(name, { inode, realIno: real.ino });
    return inode;
  }

  /** Sorted by bytes, as libuv does. */
  list(): string[] {
    const backing = this.#backing;
    const names = new Set(backing === null ? [] : attempt(() => realFs.readdirSync(backing), ["ENOENT"]));
    for (const [name, { inode }] of this.#mirrored) if (inode.isChanged) names.add(name);
    for (const [name, inode] of this.#own) {
      if (inode === null) names.delete(name);
      else names.add(name);
    }
    const encoded = [...names].map((name) => Buffer.from(name));
    return encoded.sort(Buffer.compare).map(String);
  }

  set(name: string, inode: Inode | null): Undo {
    const before = this.find(name);
    if (inode === null && this.#backing === null) this.#own.delete(name);
    else this.#own.set(name, inode);
    before?.update({ nlink: before.status.nlink - 1 });
    inode?.update({ nlink: inode.status.nlink + 1 });
    this.markChanged();
    return () => void this.set(name, before);
  }

  protected override copyContent(copies: Map<Inode, Inode>): Directory {
    const directory = new Directory({ ...this.status }, this.#backing);
    for (const [name, inode] of this.#own) directory.#own.set(name, inode?.copy(copies) ?? null);
    for (const [name, { inode, realIno }] of this.#mirrored)
      if (inode.isChanged && !this.#own.has(name))
        directory.#mirrored.set(name, { inode: inode.copy(copies), realIno });
    return directory;
  }
}

/** A file system reuses the number of a removed inode. */
function isSameKind(inode: Inode, path: string, real: Stats): boolean {
  if (typeOf(inode.status) !== typeOf(real)) return false;
  return !(inode instanceof Link) || inode.target === realFs.readlinkSync(path);
}

function mirrorStatus(ino: number, { mode, uid, gid, size, mtimeMs }: Stats): Status {
  return Object.assign(createStatus(ino, mode, Math.min(mtimeMs, WALL_START_MS)), { uid, gid, size, nlink: 1 });
}

/** Its number and its times do not depend on when the file was checked out or last read, so that runs repeat. */
export function mirror(path: string, real: Stats): Inode {
  const status = mirrorStatus(2 ** 48 + createHash("sha256").update(path).digest().readUIntBE(0, 6), real);
  switch (typeOf(real)) {
    case constants.S_IFDIR:
      return new Directory(status, path);
    case constants.S_IFREG:
      return new File(status, path);
    case constants.S_IFLNK:
      return new Link(status, realFs.readlinkSync(path));
    default:
      return new Inode(status);
  }
}
