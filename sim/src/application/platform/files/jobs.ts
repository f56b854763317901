/**
 * Node 26 reads and writes a whole file in one native job. A job does not tell its arguments, so the public function that
 * creates it notes them.
 */
import fs, { type WriteFileOptions } from "node:fs";
import { findFiles, type Outcome } from "./process-files.ts";
import { ownFs } from "../../files/real-files.ts";
import { refuse } from "../context.ts";
import type { Method, Patch, PatchedCall } from "../patches.ts";
import { callBack, isTooling } from "./binding.ts";
import { forward, IMPORT_FIRST } from "./forwarders.ts";
import { guardOutsideOfProcess } from "./guards.ts";

interface Arguments {
  readonly data: unknown;
  readonly options: Exclude<WriteFileOptions, string | null>;
}

/** The arguments of the call of `readFile`, `writeFile` or `appendFile` that is running. */
let noted: Arguments | undefined;

export function listJobPatches(binding: Readonly<Record<string, unknown>>): Patch[] {
  const jobs = Object.keys(binding).filter((name) => name.endsWith("Job"));
  if (jobs.length === 0) return [];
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

function noting({ values, proceed }: PatchedCall, given: unknown, defaultFlag: string): unknown {
  const options = (typeof given === "string" ? { encoding: given } : { ...(given as object) }) as Arguments["options"];
  noted = { data: values[1], options: { ...options, flag: options.flag || defaultFlag } };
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

function runRead({ self, values: [path], proceed }: PatchedCall): unknown {
  if (findFiles() === undefined) return proceed();
  const job = self as { readonly ondone: Method };
  const flag = noted?.options.flag ?? "r";
  // The descriptor −1 says that the job has read all, and closed the file.
  return run(
    () => ownFs.readFileSync(path as string, { flag }),
    (outcome) => {
      if ("error" in outcome) job.ondone(outcome.error);
      else job.ondone(null, outcome.value, -1);
    },
  );
}

function runWrite(call: PatchedCall): unknown {
  if (findFiles() === undefined) return guardOutsideOfProcess("writeFile", call, false);
  const job = call.self as { readonly ondone: Method };
  const { data, options } = noted ?? refuse("calls writeFile", IMPORT_FIRST);
  const bytes = typeof data === "string" ? Buffer.from(data, options.encoding ?? "utf8") : (data as Uint8Array);
  return run(
    () => ownFs.writeFileSync(call.values[0] as string, bytes, options),
    (outcome) => callBack(job.ondone, outcome, job),
  );
}

function run(work: () => unknown, done: (outcome: Outcome<unknown>) => void): void {
  const files = findFiles()!;
  if (isTooling(files)) process.nextTick(done, files.perform("tooling", work));
  else files.later(work, done);
}
