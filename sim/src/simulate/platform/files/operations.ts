/**
 * The functions of Node's native `fs` binding, for the files of a simulated process. Node's JavaScript has validated and
 * normalized their arguments. None of these reaches native code, which aborts the process at a wrong one.
 */
import { constants } from "node:fs";
import { dirname, sep } from "node:path";
import { attempt, fail, naming } from "../../files/errors.ts";
import { type Attributes, isDirectory, type OpenFile, type Status } from "../../files/file-system.ts";
import type { ProcessFiles, Route } from "./process-files.ts";
import { OverlayFile } from "../../files/overlay-file.ts";
import { realFs } from "../../files/real-files.ts";
import { bytesOf, direntTypeOf, type Encoding, encodeName, encodeStatus, type Path, textOf } from "./encoding.ts";
import { checkCopy, copyFile, copyFolder, overwriteFile } from "./copies.ts";
import { FileHandle } from "./file-handle.ts";
import { makeFolder, makeFolders, readAll, removeFolder, removeTree, statOf, withFile, writeAll } from "./sequences.ts";
import { namingSteps, oneStep, type Steps } from "./steps.ts";

type Operation<Result = unknown> = (files: ProcessFiles, ...values: never[]) => Result;

/** The results of {@link listMissingCodes}. */
const missingCodes: Record<string, string[]> = {};

/** Their first argument is a descriptor. */
const ON_DESCRIPTORS: Readonly<Record<string, Operation>> = {
  close: (files, fd: number) => naming({ syscall: "close" }, () => files.close(fd)),
  fstat: (files, fd: number, isBig: unknown) => onFile(files, "fstat", fd, (file) => encodeStatus(file.stat(), isBig)),
  read: (files, fd: number, view: ArrayBufferView, offset: number, length: number, position: number | bigint) =>
    onFile(files, "read", fd, (file) =>
      file.read(bytesOf(view).subarray(offset, offset + length), positionOf(Number(position))),
    ),
  readBuffers(files, fd: number, views: ArrayBufferView[], position: unknown) {
    if (views.length === 0) fail("EINVAL", { syscall: "read" });
    const start = positionOf(position);
    return onFile(files, "read", fd, (file) =>
      views.reduce((count, view) => count + file.read(bytesOf(view), start === null ? null : start + count), 0),
    );
  },
  writeBuffer(files, fd: number, view: ArrayBufferView, offset: number | null, length: number | null, at: unknown) {
    const rest = bytesOf(view).subarray(offset ?? 0);
    return write(files, fd, rest.subarray(0, length ?? rest.length), at);
  },
  writeBuffers: (files, fd: number, views: ArrayBufferView[], position: unknown) =>
    write(files, fd, Buffer.concat(views.map(bytesOf)), position),
  writeString: (files, fd: number, text: string, position: unknown, encoding: string) =>
    write(files, fd, Buffer.from(text, Buffer.isEncoding(encoding) ? encoding : "utf8"), position),
  ftruncate: (files, fd: number, size: number) => changeFile(files, "ftruncate", fd, (file) => file.truncate(size)),
  fchmod: (files, fd: number, mode: number) => changeFile(files, "fchmod", fd, (file) => file.setAttributes({ mode })),
  fchown: (files, fd: number, uid: number, gid: number) =>
    changeFile(files, "fchown", fd, (file) => file.setAttributes({ uid, gid })),
  futimes: (files, fd: number, atime: number, mtime: number) =>
    changeFile(files, "futime", fd, (file) => file.setAttributes(timesOf(atime, mtime))),
};

const ON_PATHS: Readonly<Record<string, Operation>> = {
  open,
  openFileHandle: (files, path: Path, flags: number, mode: number) =>
    new FileHandle(files, open(files, path, flags, mode)),
  readFileUtf8: (files, file: Path | number, flags: number) =>
    withPathOrFd(files, file, flags, 0o666, (fd) => onFile(files, "read", fd, readAll).toString()),
  writeFileUtf8: (files, file: Path | number, text: string, flags: number, mode: number) =>
    withPathOrFd(files, file, flags, mode, (fd) => {
      if (text !== "") changeFile(files, "write", fd, (opened) => writeAll(opened, Buffer.from(text)));
    }),
  stat: statOperation("stat"),
  lstat: statOperation("lstat"),
  statfs: (files, path: Path, isBig: unknown) =>
    naming({ syscall: "statfs", path: textOf(path) }, () => {
      statOf(files, textOf(path), true);
      return describeDisk(isBig === true);
    }),
  existsSync: (files, path: Path) => findStatus(files, textOf(path)) !== undefined,
  internalModuleStat(files, path: Path) {
    const status = findStatus(files, textOf(path));
    return status === undefined ? -2 : Number(isDirectory(status));
  },
  access: (files, given: Path, mode: number | null) =>
    onPath(files, "access", given, true, ({ system, path }) => system.access(path, mode ?? 0)),
  readlink: (files, given: Path, encoding: Encoding) =>
    onPath(files, "readlink", given, false, ({ system, path }) => encodeName(system.readlink(path), encoding)),
  realpath: (files, given: Path, encoding: Encoding) =>
    onPath(files, "realpath", given, true, ({ system, path }) => encodeName(system.realpath(path), encoding)),
  readdir(files, path: Path, encoding: Encoding, withTypes: boolean) {
    const names = list(files, path);
    const encoded = names.map((name) => encodeName(name, encoding));
    return withTypes ? [encoded, names.map((name) => typeAt(files, textOf(path) + sep + name))] : encoded;
  },
  readdirRecursive,
  mkdtemp(files, prefix: Path, encoding: Encoding) {
    const template = `${textOf(prefix)}XXXXXX`;
    return naming({ syscall: "mkdtemp", path: template }, () => {
      const { system, path } = files.route(template, false, "mkdir");
      return encodeName(textOf(prefix) + system.mkdtemp(path.slice(0, -"XXXXXX".length)), encoding);
    });
  },
  mkstemp,
  symlink: (files, target: Path, given: Path) =>
    naming({ syscall: "symlink", path: textOf(target), dest: textOf(given) }, () => {
      const { system, path } = files.route(textOf(given), false, "write");
      system.symlink(textOf(target), path);
    }),
  link: linkOperation("link"),
  rename: linkOperation("rename"),
  unlink: (files, given: Path) => changePath(files, "unlink", given, false, ({ system, path }) => system.unlink(path)),
  rmdir: (files, path: Path) =>
    naming({ syscall: "rmdir", path: textOf(path) }, () => removeFolder(files, textOf(path))),
  rmSync: (files, path: Path) => naming({ syscall: "rm", path: textOf(path) }, () => removeTree(files, textOf(path))),
  chmod: attributeOperation("chmod", true, (mode) => ({ mode })),
  chown: attributeOperation("chown", true, (uid, gid) => ({ uid, gid })),
  lchown: attributeOperation("lchown", false, (uid, gid) => ({ uid, gid })),
  utimes: attributeOperation("utime", true, timesOf),
  lutimes: attributeOperation("lutime", false, timesOf),
  cpSyncCheckPaths: checkCopy,
  cpSyncOverrideFile: overwriteFile,
  cpSyncCopyDir: copyFolder,
};

/** If these are asynchronous, other calls may come between their system calls. */
const IN_STEPS: Readonly<Record<string, Operation<Steps<unknown>>>> = {
  fsync: (files, fd: number) => namingSteps({ syscall: "fsync" }, sync(files, fd)),
  fdatasync: (files, fd: number) => namingSteps({ syscall: "fdatasync" }, sync(files, fd)),
  mkdir: (files, given: Path, mode: number, isRecursive: boolean) =>
    namingSteps<unknown>(
      { syscall: "mkdir", path: textOf(given) },
      isRecursive ? makeFolders(files, textOf(given), mode) : oneStep(() => makeFolder(files, textOf(given), mode)),
    ),
  copyFile,
};

/** Returns undefined for an unknown function. Nothing happens before the first step. */
export function findSteps(files: ProcessFiles, name: string, values: readonly unknown[]): Steps<unknown> | undefined {
  const operation = ON_DESCRIPTORS[name] ?? ON_PATHS[name];
  if (operation === undefined) return IN_STEPS[name]?.(files, ...(values as never[]));
  return oneStep(() => operation(files, ...(values as never[])));
}

export function isSync(name: string): boolean {
  return name === "fsync" || name === "fdatasync";
}

/** Throws Node's errors for the arguments that it validates natively. The real functions get an empty path, so they touch no file. */
export function validateArguments(name: string, [first, second, third]: readonly unknown[]): void {
  const isFd = Number.isInteger(first) && (first as number) >= 0 && (first as number) < 2 ** 31;
  if ((name in ON_DESCRIPTORS || isSync(name)) && !isFd) realFs.fstatSync(first as number);
  if (name === "access" && second !== undefined) attempt(() => realFs.accessSync("", second as number));
  if (name === "copyFile" && third !== undefined) attempt(() => realFs.copyFileSync("", "", third as number));
}

function* sync(files: ProcessFiles, fd: number): Steps<void> {
  const file = files.fileOf(fd);
  // Another thread may close a real descriptor before the second step.
  if (!(file instanceof OverlayFile)) return file.sync();
  const beganMs = files.volume.journal.nowMs();
  yield;
  file.sync(beganMs);
}

function onFile<T>(files: ProcessFiles, syscall: string, fd: number, work: (file: OpenFile) => T): T {
  return naming({ syscall }, () => work(files.fileOf(fd)));
}

function changeFile<T>(files: ProcessFiles, syscall: string, fd: number, work: (file: OpenFile) => T): T {
  return naming({ syscall }, () => work(files.fileOf(fd, "write")));
}

function onPath<T>(files: ProcessFiles, syscall: string, path: Path, follows: boolean, work: (route: Route) => T): T {
  return naming({ syscall, path: textOf(path) }, () => work(files.route(textOf(path), follows)));
}

function changePath(
  files: ProcessFiles,
  syscall: string,
  path: Path,
  follows: boolean,
  work: (route: Route) => void,
): void {
  naming({ syscall, path: textOf(path) }, () => work(files.route(textOf(path), follows, "write")));
}

function open(files: ProcessFiles, path: Path, flags: number, mode: number): number {
  return naming({ syscall: "open", path: textOf(path) }, () => files.open(textOf(path), flags, mode));
}

/** `request` is a symbol if the caller awaits a promise, and that caller gets a handle. */
function mkstemp(files: ProcessFiles, prefix: Path, encoding: Encoding, request: unknown): unknown {
  const flags = constants.O_RDWR | constants.O_CREAT | constants.O_EXCL;
  return naming({ syscall: "mkstemp", path: `${textOf(prefix)}XXXXXX` }, () => {
    for (;;) {
      const path = textOf(prefix) + files.volume.nextTemporaryName();
      const fd = attempt(() => files.open(path, flags, 0o600), ["EEXIST"]);
      if (fd === undefined) continue;
      return [encodeName(path, encoding), typeof request === "symbol" ? new FileHandle(files, fd) : fd];
    }
  });
}

function withPathOrFd<T>(
  files: ProcessFiles,
  file: Path | number,
  flags: number,
  mode: number,
  work: (fd: number) => T,
): T {
  return typeof file === "number" ? work(file) : withFile(files, open(files, file, flags, mode), work);
}

function write(files: ProcessFiles, fd: number, bytes: Uint8Array, position: unknown): number {
  return changeFile(files, "write", fd, (file) => file.write(bytes, positionOf(position)));
}

function positionOf(given: unknown): number | null {
  return Number.isSafeInteger(given) && (given as number) >= 0 ? (given as number) : null;
}

function timesOf(atimeSeconds: number, mtimeSeconds: number): Attributes {
  return { atimeMs: Math.round(atimeSeconds * 1e6) / 1e3, mtimeMs: Math.round(mtimeSeconds * 1e6) / 1e3 };
}

function findStatus(files: ProcessFiles, path: string): Status | undefined {
  return attempt(() => statOf(files, path, true));
}

function statOperation(syscall: "stat" | "lstat"): Operation {
  return (files, given: Path, isBig: unknown, _request: unknown, throwsIfMissing: unknown) => {
    const path = textOf(given);
    const stat = (): unknown => encodeStatus(statOf(files, path, syscall === "stat"), isBig);
    return naming({ syscall, path }, () =>
      throwsIfMissing === false ? attempt(stat, listMissingCodes(syscall)) : stat(),
    );
  };
}

/** Versions of Node differ in whether a path below a file counts as missing. */
function listMissingCodes(syscall: "stat" | "lstat"): string[] {
  const probe = (): unknown => realFs[`${syscall}Sync`](`${process.execPath}/below`, { throwIfNoEntry: false }) ?? null;
  missingCodes[syscall] ??= attempt(probe) === null ? ["ENOENT", "ENOTDIR"] : ["ENOENT"];
  return missingCodes[syscall];
}

function linkOperation(syscall: "link" | "rename"): Operation {
  return (files, source: Path, target: Path) =>
    naming({ syscall, path: textOf(source), dest: textOf(target) }, () => {
      // An error of the source comes first.
      if (syscall === "link") statOf(files, textOf(source), false);
      const { system, from, to } = files.routeBoth(textOf(source), textOf(target));
      system[syscall](from, to);
    });
}

function attributeOperation(
  syscall: string,
  follows: boolean,
  decode: (one: number, other: number) => Attributes,
): Operation {
  return (files, given: Path, one: number, other: number) =>
    changePath(files, syscall, given, follows, ({ system, path }) =>
      system.setAttributes(path, follows, decode(one, other)),
    );
}

function list(files: ProcessFiles, given: Path): string[] {
  return onPath(files, "scandir", given, true, ({ system, path }) => system.list(path));
}

/** Another real process may have removed the entry since it was listed. */
function typeAt(files: ProcessFiles, path: string): number {
  return direntTypeOf(attempt(() => statOf(files, path, false)) ?? { mode: constants.S_IFREG });
}

/** Breadth first, and through links. With types, it also returns each folder and the number of its entries. */
function readdirRecursive(files: ProcessFiles, base: Path, encoding: Encoding, withTypes: boolean): unknown {
  const folders = [""];
  const names: unknown[] = [];
  const types: number[] = [];
  const counts: number[] = [];
  for (const folder of folders) {
    const entries = list(files, folder === "" ? base : textOf(base) + sep + folder);
    counts.push(entries.length);
    for (const name of entries) {
      const relative = folder === "" ? name : folder + sep + name;
      const path = textOf(base) + sep + relative;
      names.push(encodeName(withTypes ? name : relative, encoding));
      types.push(typeAt(files, path));
      if (isDirectory(findStatus(files, path))) folders.push(relative);
    }
  }
  return withTypes ? [names, types, counts, folders.map((folder) => encodeName(folder, encoding))] : names;
}

/** An ext4 of 1 TiB, half of which is free. The real figures would differ between runs. */
function describeDisk(isBig: boolean): Float64Array | BigInt64Array {
  const hasFragmentSize = "frsize" in realFs.statfsSync(dirname(process.execPath));
  const fields = [0xef53, 4096, ...(hasFragmentSize ? [4096] : []), 2 ** 28, 2 ** 27, 2 ** 27, 2 ** 26, 2 ** 25];
  return isBig ? BigInt64Array.from(fields, BigInt) : Float64Array.from(fields);
}
