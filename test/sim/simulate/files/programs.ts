/**
 * Draws programs of file operations, and runs them in the working directory.
 *
 * They also run on real files. So only the operations that read get a path with `..`, and no wrong argument is a valid path
 * or descriptor.
 */
import fs from "node:fs";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import * as fc from "fast-check";

const { O_APPEND, O_CREAT, O_DIRECTORY, O_NOFOLLOW, O_RDWR, O_TRUNC, O_WRONLY, COPYFILE_EXCL, X_OK } = fs.constants;
/** Stands for a closed descriptor, whose own number the test runner may have reused. */
const CLOSED_FD = 2 ** 31 - 2;
/** Times before this one were set by the program. */
const SET_TIMES_END_MS = 10_000;

export interface Step {
  readonly on: "path" | "descriptor";
  readonly name: string;
  /** With promises, a descriptor is a `FileHandle`. */
  readonly style: "sync" | "callback" | "promise";
  /** Counts back from the file that was opened last. */
  readonly file: number;
  readonly values: readonly unknown[];
}

const oneOf = (...values: unknown[]) => fc.constantFrom(...values);
const plain = oneOf("a", "b", "new", "dir", "dir/a", "dir/new", "empty", "link", "folder-link", "folder-link/a");
const odd = oneOf("dir/up", "dangling", "new/a", "new/b/c", "a/b", "a/", "new/", "dir/", "dir/.", "./dir//a", "ä ö");
const path = fc.oneof({ arbitrary: plain, weight: 3 }, odd);
const anyPath = fc.oneof({ arbitrary: path, weight: 4 }, oneOf(".", "dir/../a", "folder-link/..", "x".repeat(256)));
const copied = oneOf("a", "dir", "empty", "link", "folder-link", "dangling");
const flag = fc.oneof(
  oneOf("r", "r+", "w", "w+", "wx", "a", "a+", "ax", "as+"),
  oneOf("r+", "w+", "a+", O_CREAT, O_DIRECTORY, O_RDWR | O_NOFOLLOW, O_WRONLY | O_TRUNC, O_RDWR | O_APPEND),
);
const text = oneOf("", "x", "hello", "grüße", "0123456789".repeat(3));
const bytes = text.map((each) => Buffer.from(each as string));
const data = fc.oneof(text, bytes);
const size = fc.nat(40);
const position = fc.oneof({ arbitrary: size, weight: 2 }, oneOf(null, -1));
const target = fc.nat(12).map((length) => Buffer.alloc(length));
// These keep the owner's rights, which the overlay does not check.
const mode = oneOf(0o700, 0o755, 0o777);
const seconds = oneOf(0, 1, 2.5);
const encoding = oneOf(undefined, "utf8", "hex");
const options = (model: Record<string, fc.Arbitrary<unknown>>) =>
  fc.record(model, { requiredKeys: [], noNullPrototype: true });
const yes = fc.constant(true);
const wrong = oneOf(undefined, null, -(2 ** 32), 1.5, NaN, 2 ** 53, -1n, true, "a\0", {}, [], Symbol.for("wrong"));

type Table = [name: string, ...values: fc.Arbitrary<unknown>[]][];

const OPEN: Table = [["open", plain, flag]];
const ON_PATHS: Table = [
  ["open", path, flag, mode],
  ["readFile", anyPath, encoding],
  ["writeFile", path, data, options({ flag, mode, flush: yes })],
  ["appendFile", path, data],
  ["truncate", path, size],
  ["stat", anyPath, options({ bigint: yes, throwIfNoEntry: oneOf(false) })],
  ["lstat", anyPath, options({ bigint: yes, throwIfNoEntry: oneOf(false) })],
  ["access", anyPath, oneOf(undefined, X_OK)],
  ["readdir", anyPath, options({ withFileTypes: yes, recursive: yes })],
  ["opendir", anyPath],
  ["readlink", anyPath, encoding],
  ["realpath", anyPath],
  ["mkdir", path, options({ recursive: yes, mode })],
  ["rmdir", path],
  ["rm", path, options({ recursive: yes, force: yes })],
  ["unlink", path],
  // Kernels differ in the error for a target that ends in a slash and contains the source.
  ["rename", path, path.map((each) => (String(each).endsWith("/") ? "b/" : each))],
  ["rename", plain, plain],
  ["link", path, path],
  ["symlink", path, path],
  ["copyFile", path, path, oneOf(0, COPYFILE_EXCL)],
  ["cp", copied, oneOf("b", "new", "new/a", "empty"), options({ recursive: yes })],
  ["chmod", path, mode],
  ["utimes", path, seconds, seconds],
  ["lutimes", path, seconds, seconds],
  ["createReadStream", anyPath, options({ start: size, end: size, highWaterMark: oneOf(3) })],
  ["createWriteStream", path, options({ flags: flag, start: size, flush: yes })],
];
const ON_DESCRIPTORS: Table = [
  ["read", target, oneOf(0, 1), fc.nat(6), position],
  // Linux reads several empty buffers even from a directory.
  [
    "readv",
    fc.array(target, { maxLength: 3 }).filter((all) => all.length < 2 || Buffer.concat(all).length > 0),
    position,
  ],
  ["write", text, position],
  ["write", bytes, oneOf(0, 1), fc.nat(5), position],
  ["writev", fc.array(bytes, { maxLength: 3 }), position],
  ["readFile", encoding],
  ["writeFile", data],
  ["ftruncate", size],
  ["fstat"],
  ["fchmod", mode],
  ["futimes", seconds, seconds],
  ["fsync"],
  ["fdatasync"],
  ["close"],
];

function stepsOf(on: Step["on"], table: Table): fc.Arbitrary<Step> {
  const rows = table.map(([name, ...columns]) => {
    const right = fc.tuple(...columns);
    const spoiled = fc
      .tuple(right, fc.nat(), wrong)
      .map(([values, at, value]) => values.map((each, index) => (index === at % values.length ? value : each)));
    return fc.record({
      on: fc.constant(on),
      name: fc.constant(name),
      style: fc.constantFrom("sync", "callback", "promise"),
      file: fc.nat(2),
      values: fc.oneof({ arbitrary: right, weight: 7 }, spoiled),
    });
  });
  return fc.oneof(...rows);
}

export const programs: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    { arbitrary: stepsOf("path", OPEN), weight: 1 },
    { arbitrary: stepsOf("path", ON_PATHS), weight: 5 },
    { arbitrary: stepsOf("descriptor", ON_DESCRIPTORS), weight: 3 },
  ),
  { maxLength: 80, size: "max" },
);

/** Node's native copy of a folder drops modes and resolves links, unlike its other copies. A filter avoids it. */
export function avoidNativeCopy(step: Step): Step {
  const options = step.values[2] as fs.CopySyncOptions | undefined;
  if (step.name !== "cp" || options?.recursive !== true) return step;
  return { ...step, values: step.values.with(2, { ...options, filter: () => true }) };
}

/** Creates the files with which each program begins. */
export function createFiles(): void {
  fs.mkdirSync("dir");
  fs.mkdirSync("empty");
  for (const name of ["a", "b", "dir/a"]) fs.writeFileSync(name, `the real content of ${name}`);
  fs.symlinkSync("a", "link");
  fs.symlinkSync("dir", "folder-link");
  fs.symlinkSync("../b", "dir/up");
  fs.symlinkSync("new", "dangling");
}

export function describeTree(folder: string): unknown[] {
  return fs.readdirSync(folder).map((name) => {
    const each = `${folder}/${name}`;
    const stats = fs.lstatSync(each);
    if (stats.isDirectory()) return [name, describe(stats), describeTree(each)];
    return [name, describe(stats), stats.isFile() ? fs.readFileSync(each, "latin1") : fs.readlinkSync(each)];
  });
}

/** Returns the outcome of each step, and then the files that are left. */
export async function runProgram(steps: readonly Step[]): Promise<unknown[]> {
  const opened = [];
  const outcomes: unknown[] = [];
  for (const step of steps) {
    const values = step.values.map(copy);
    try {
      const result = await (step.on === "path" ? onPath : onDescriptor)(step, values, opened);
      outcomes.push({
        step: step.name,
        result: describe(result),
        buffers: describe(values.flat().filter(Buffer.isBuffer)),
      });
    } catch (error) {
      outcomes.push({ step: step.name, error: codeOf(error) });
    }
  }
  for (const file of opened) {
    if (typeof file !== "number") await file.close();
    else if (file !== CLOSED_FD) fs.closeSync(file);
  }
  return [...outcomes, describeTree("..")];
}

/** Node's native rmSync has an empty code for EINVAL and ELOOP. */
function codeOf({ code, name, message }): string {
  if (code !== "") return code ?? name;
  return message.includes("symbolic links") ? "ELOOP" : "EINVAL";
}

function call({ name, style }: Step, values: unknown[]): unknown {
  if (style === "sync") return fs[`${name}Sync`](...values);
  return (style === "callback" ? promisify(fs[name]) : fs.promises[name])(...values);
}

async function onPath(step: Step, values, opened): Promise<unknown> {
  if (step.name === "createReadStream") return buffer(fs.createReadStream(values[0], values[1]));
  if (step.name === "createWriteStream") return pipeline(["one", "two"], fs.createWriteStream(values[0], values[1]));
  // Which conflict ends such a copy depends on the order of the entries on the disk.
  if (step.name === "cp" && hasEntries(values[0]) && hasEntries(values[1])) return undefined;
  // An asynchronous copy looks at both paths at once, so either may give the error.
  if (step.name === "cp" && step.style !== "sync" && hasTwoErrors(values[0], values[1])) return undefined;
  const result = await call(step, values);
  if (step.name === "open") return void opened.unshift(result);
  if (step.name !== "opendir") return result;
  const names: string[] = [];
  for await (const { name } of result as fs.Dir) names.push(name);
  return names.sort();
}

async function onDescriptor(step: Step, values: unknown[], opened): Promise<unknown> {
  const index = step.file % Math.max(1, opened.length);
  const file = opened[index] ?? CLOSED_FD;
  if (typeof file !== "number") return file[step.name.replace(/^f/u, "")](...values);
  if (step.name === "close") opened[index] = CLOSED_FD;
  // Node's readFile ignores that fstat fails for a closed descriptor, and goes on with an arbitrary size.
  if (step.name === "readFile" && file === CLOSED_FD) return undefined;
  // With a callback, it also swallows the error of a read, which the simulator reports.
  const isSync = step.style === "sync" || (step.name === "readFile" && !isReadable(file));
  return call({ ...step, style: isSync ? "sync" : "callback" }, [file, ...values]);
}

function isReadable(fd: number): boolean {
  try {
    return fs.readSync(fd, Buffer.alloc(1), 0, 1, 0) >= 0;
  } catch {
    return false;
  }
}

function hasEntries(folder: unknown): boolean {
  return typeof folder === "string" && fs.existsSync(`${folder}/.`) && fs.readdirSync(folder).length > 0;
}

function hasTwoErrors(source: unknown, target: unknown): boolean {
  const errorOf = (path): string => {
    try {
      fs.lstatSync(path);
      return "";
    } catch (error) {
      return error.code;
    }
  };
  return errorOf(source) !== "" && ["ENOTDIR", "ELOOP"].includes(errorOf(target));
}

function copy(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(copy);
  return Buffer.isBuffer(value) ? Buffer.from(value) : value;
}

/** Leaves out what differs between real file systems too. */
function describe(value): unknown {
  if (Array.isArray(value)) return value.map(describe);
  if (Buffer.isBuffer(value)) return value.toString("latin1");
  if (value instanceof fs.Dirent) return [value.parentPath, value.name, value.isDirectory(), value.isSymbolicLink()];
  if (typeof value?.isDirectory !== "function") return value?.bytesRead ?? value?.bytesWritten ?? value;
  const { mode, size, nlink, mtimeMs } = value;
  // Some versions of libuv copy the times of an empty file.
  const isTimeSet = mtimeMs < SET_TIMES_END_MS && (size > 0 || value.isDirectory());
  return { mode, mtimeMs: isTimeSet ? mtimeMs : "now", ...(!value.isDirectory() && { size, nlink }) };
}
