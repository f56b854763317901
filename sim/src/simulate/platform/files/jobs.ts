/**
 * Node reads and writes a whole file in one native job. A job does not tell its arguments, so the public function that
 * creates it notes them. A library may have stored that function, so the constructor of the job notes them too. That
 * works only for `fs.promises`, because the functions with a callback have stored the constructor.
 */
import fs, { type OpenMode, type PathLike, type WriteFileOptions } from "node:fs";
import { type FileCall, findFiles, type Outcome, type ProcessFiles } from "./process-files.ts";
import { ownFs } from "../../files/real-files.ts";
import { outsideOfRun, refuse } from "../context.ts";
import type { Method, Patch, PatchedCall } from "../patches.ts";
import { callBack, isTooling } from "./binding.ts";
import { bytesOf } from "./encoding.ts";
import { forward, IMPORT_FIRST } from "./forwarders.ts";
import { guardOutsideOfProcess } from "./guards.ts";
import { siteOf } from "./names.ts";
import { readToSize, withFileSteps, writeAll } from "./sequences.ts";
import { namingSteps, oneStep, type Steps } from "./steps.ts";

interface Arguments {
  readonly path: PathLike;
  readonly data: unknown;
  readonly options: Exclude<WriteFileOptions, string | null>;
}

/** The arguments of the call of `readFile`, `writeFile` or `appendFile` that is running. */
let noted: Arguments | undefined;

/** The key of a job's arguments, and of the mark of a wrapped constructor. Jest loads the simulator for each test file. */
const CONSTRUCTED = Symbol.for("quorate.sim.jobArguments");

export function listJobPatches(binding: Readonly<Record<string, unknown>>): Patch[] {
  const jobs = Object.keys(binding).filter((name) => name.endsWith("Job"));
  if (jobs.length === 0) return [];
  for (const name of jobs) noteConstructions(binding, name);
  const callbacks = forward(fs, ["readFile", "writeFile", "cp"]);
  const promises = forward(fs.promises, ["readFile", "writeFile", "appendFile", "cp"]);
  const runs: Record<string, Patch["handle"]> = { ReadFileJob: runRead, WriteFileJob: runWrite };
  return [
    ...[callbacks, promises].flatMap((target): Patch[] => [
      { target, names: ["readFile"], handle: (call) => noting(call, call.values[1], "r") },
      { target, names: ["writeFile"], handle: (call) => noting(call, call.values[2], "w") },
      { target, names: ["appendFile"], handle: (call) => noting(call, call.values[2], "a") },
      { target, names: ["cp"], handle: copyWithFilter },
    ]),
    ...jobs.map((name) => ({
      target: (binding[name] as Method).prototype as object,
      names: ["run"],
      handle: runs[name] ?? (() => refuse(`starts Node's ${name}`, IMPORT_FIRST)),
    })),
  ];
}

function noteConstructions(binding: object, name: string): void {
  const Job = Reflect.get(binding, name) as new (...values: unknown[]) => object;
  if (CONSTRUCTED in Job) return;
  const construct = (_Job: unknown, values: unknown[]): object =>
    Object.assign(new Job(...values), { [CONSTRUCTED]: values });
  Reflect.set(binding, name, new Proxy(Object.assign(Job, { [CONSTRUCTED]: true }), { construct }));
}

function findArguments({ self }: PatchedCall): Arguments | undefined {
  if (noted !== undefined) return noted;
  const constructed = Reflect.get(self as object, CONSTRUCTED) as [PathLike, string, number, unknown] | undefined;
  if (constructed === undefined) return undefined;
  const [path, flag, mode, data] = constructed;
  return { path, data, options: { flag, mode } };
}

/** For a function with a callback that was stored before the simulator was loaded. */
function runUnknown({ proceed }: PatchedCall, name: string): unknown {
  return isTooling(findFiles()!) ? outsideOfRun(proceed) : refuse(`calls ${name}`, IMPORT_FIRST);
}

function noting({ values, proceed }: PatchedCall, given: unknown, defaultFlag: string): unknown {
  const options = (typeof given === "string" ? { encoding: given } : { ...(given as object) }) as Arguments["options"];
  noted = { path: values[0] as PathLike, data: values[1], options: { ...options, flag: options.flag || defaultFlag } };
  try {
    return proceed();
  } finally {
    noted = undefined;
  }
}

/** Adds a filter that accepts everything, because Node then walks the folder in JavaScript instead of in a native job. */
function copyWithFilter({ values, proceed }: PatchedCall): unknown {
  const options = values[2] as { readonly recursive?: unknown; readonly filter?: unknown } | null | undefined;
  if (options?.recursive !== true || options.filter !== undefined) return proceed();
  return proceed(values.with(2, { ...options, filter: () => true }));
}

function runRead(call: PatchedCall): unknown {
  if (findFiles() === undefined) return call.proceed();
  const job = call.self as { readonly ondone: Method };
  const found = findArguments(call);
  // Earlier releases of Node 26 pass the path to `run`, too.
  const path = found?.path ?? (call.values[0] as PathLike | undefined);
  if (path === undefined) return runUnknown(call, "readFile");
  const flag = found?.options.flag ?? "r";
  // The descriptor −1 says that the job has read all, and closed the file.
  return run({ site: siteOf("readFile", path), steps: readFile(findFiles()!, path, flag) }, (outcome) => {
    if ("error" in outcome) job.ondone(outcome.error);
    else job.ondone(null, outcome.value, -1);
  });
}

function runWrite(call: PatchedCall): unknown {
  const found = findArguments(call);
  if (findFiles() === undefined)
    return guardOutsideOfProcess("writeFile", { ...call, values: [found?.path ?? ""] }, false);
  if (found === undefined) return runUnknown(call, "writeFile");
  const job = call.self as { readonly ondone: Method };
  const { path, data, options } = found;
  const bytes = typeof data === "string" ? Buffer.from(data, options.encoding ?? "utf8") : (data as Uint8Array);
  return run({ site: siteOf("writeFile", path), steps: writeFile(findFiles()!, path, bytes, options) }, (outcome) =>
    callBack(job.ondone, outcome, job),
  );
}

function* readFile(files: ProcessFiles, path: PathLike, flag: OpenMode): Steps<Buffer> {
  return yield* withFileSteps(files, ownFs.openSync(path, flag), (fd) =>
    namingSteps({ syscall: "read" }, readToSize(files.fileOf(fd))),
  );
}

function* writeFile(
  files: ProcessFiles,
  path: PathLike,
  bytes: ArrayBufferView,
  options: Arguments["options"],
): Steps<void> {
  const write = (fd: number): void => writeAll(files.fileOf(fd, "write"), bytesOf(bytes));
  yield* withFileSteps(files, ownFs.openSync(path, options.flag!, options.mode), (fd) =>
    namingSteps(
      { syscall: "write" },
      oneStep(() => write(fd)),
    ),
  );
}

function run(call: FileCall<unknown>, done: (outcome: Outcome<unknown>) => void): void {
  const files = findFiles()!;
  if (isTooling(files)) process.nextTick(done, files.performForTooling(call.steps));
  else files.later(call, done);
}
