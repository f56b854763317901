/** The forms in which Node's binding takes and returns paths, bytes and the status of files. */
import { constants, type PathLike } from "node:fs";
import { fileURLToPath } from "node:url";
import { attempt } from "../../files/errors.ts";
import { realFs } from "../../files/real-files.ts";
import { type Status, typeOf } from "../../files/file-system.ts";

export type Path = string | Uint8Array;
export type Encoding = BufferEncoding | "buffer" | null | undefined;

const { S_IFREG, S_IFDIR, S_IFLNK, S_IFIFO, S_IFSOCK, S_IFCHR, S_IFBLK } = constants;
/** In the order of libuv's `uv_dirent_type_t`, after its "unknown". */
const DIRENT_TYPES = [S_IFREG, S_IFDIR, S_IFLNK, S_IFIFO, S_IFSOCK, S_IFCHR, S_IFBLK];

export function textOf(path: Path): string {
  return typeof path === "string" ? path : Buffer.from(path).toString();
}

export function bytesOf({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

export function encodeName(name: string, encoding: Encoding): string | Buffer {
  return encoding === "buffer" ? Buffer.from(name) : Buffer.from(name).toString(encoding || "utf8");
}

export function direntTypeOf(status: Pick<Status, "mode">): number {
  return 1 + DIRENT_TYPES.indexOf(typeOf(status));
}

export function encodeStatus(status: Status, isBig: unknown): Float64Array | BigInt64Array {
  const { dev, mode, nlink, uid, gid, rdev, blksize, ino, size, blocks } = status;
  const times = [status.atimeMs, status.mtimeMs, status.ctimeMs, status.birthtimeMs].flatMap((ms) => {
    const seconds = Math.floor(ms / 1000);
    return [seconds, Math.round((ms - 1000 * seconds) * 1e6)];
  });
  const fields = [dev, mode, nlink, uid, gid, rdev, blksize, ino, size, blocks, ...times];
  return isBig === true ? BigInt64Array.from(fields, BigInt) : Float64Array.from(fields);
}

/** For the argument of a public function. Throws Node's error if that is not a path. */
export function validPathOf(given: PathLike): string {
  attempt(() => realFs.accessSync(given));
  return typeof given === "string" || ArrayBuffer.isView(given) ? textOf(given) : fileURLToPath(given);
}
