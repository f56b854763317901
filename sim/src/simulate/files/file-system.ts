/** The system calls that both a host's overlay and the real file system offer. They fail as on Linux. */
import { constants, type StatsBase } from "node:fs";
import { sep } from "node:path";

type StatusField = "dev" | "mode" | "nlink" | "uid" | "gid" | "rdev" | "blksize" | "ino" | "size" | "blocks";
export type Status = Pick<StatsBase<number>, StatusField | "atimeMs" | "mtimeMs" | "ctimeMs" | "birthtimeMs">;

export type Attributes = Pick<Status, "mode"> | Pick<Status, "uid" | "gid"> | Pick<Status, "atimeMs" | "mtimeMs">;

/** Without a position, a read or write uses the file's offset, and advances it. */
export interface OpenFile {
  readonly path: string;
  read(target: Uint8Array, position: number | null): number;
  write(bytes: Uint8Array, position: number | null): number;
  truncate(size: number): void;
  /** @param beganMs - the virtual time at which the sync began. It need not cover later changes. */
  sync(beganMs?: number): void;
  stat(): Status;
  setAttributes(attributes: Attributes): void;
  close(): void;
}

/** All paths are absolute. `follows` says whether a symbolic link at the end of the path is followed. */
export interface FileSystem {
  open(path: string, flags: number, mode: number): OpenFile;
  stat(path: string, follows: boolean): Status;
  access(path: string, mode: number): void;
  list(path: string): string[];
  readlink(path: string): string;
  realpath(path: string): string;
  mkdir(path: string, mode: number): void;
  /** Returns the characters that it has appended to `prefix`. */
  mkdtemp(prefix: string): string;
  symlink(target: string, path: string): void;
  link(from: string, to: string): void;
  rename(from: string, to: string): void;
  unlink(path: string): void;
  rmdir(path: string): void;
  setAttributes(path: string, follows: boolean, attributes: Attributes): void;
}

/** Learns of each change, by the names of the events of `fs.watch`. */
export type ChangeListener = (event: "rename" | "change", path: string) => void;

export const WRITE_FLAGS: number = constants.O_WRONLY | constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC;

export function hasFlags(flags: number, wanted: number | undefined): boolean {
  return wanted !== undefined && (flags & wanted) === wanted;
}

/** Whether a link at the end of a path is followed. To create a file, Linux follows no name that ends in a slash. */
export type Following = boolean | "until-slash";

export function followsOnOpen(flags: number): Following {
  if (hasFlags(flags, constants.O_NOFOLLOW) || hasFlags(flags, constants.O_CREAT | constants.O_EXCL)) return false;
  return hasFlags(flags, constants.O_CREAT) ? "until-slash" : true;
}

/** Returns one of the constants `S_IF…`. */
export function typeOf({ mode }: Pick<Status, "mode">): number {
  return mode & constants.S_IFMT;
}

export function isDirectory(status: Status | undefined): boolean {
  return status !== undefined && typeOf(status) === constants.S_IFDIR;
}

/** A folder is within itself. */
export function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(folder.endsWith(sep) ? folder : folder + sep);
}
