/**
 * Sends the calls of Node's native `fs` binding to the files of the calling process.
 *
 * Nearly all of `node:fs` is JavaScript on top of this binding. So validation, streams, `FileHandle`, `rm` and `glob` are
 * Node's own, and it does not matter when a library has stored a function. `patches.ts` lists what bypasses the binding.
 */
import { findFiles, type Outcome, type ProcessFiles } from "./process-files.ts";
import { naming } from "../../files/errors.ts";
import { ownFs } from "../../files/real-files.ts";
import { findDistantCallSite } from "../call-site.ts";
import { outsideOfRun, refuse } from "../context.ts";
import type { Method, Patch, PatchedCall } from "../patches.ts";
import { guardOutsideOfProcess } from "./guards.ts";
import { siteOf } from "./names.ts";
import { findSteps, isSync, validateArguments } from "./operations.ts";
import { readToSize } from "./sequences.ts";
import { finish, namingSteps, type Steps } from "./steps.ts";

type Binding = Readonly<Record<string, unknown>>;

interface Request {
  readonly oncomplete: Method;
  readonly context?: ReadFileContext;
}

/** The state of `fs.readFile` with a callback. */
interface ReadFileContext {
  readonly fd: number;
  readonly encoding?: BufferEncoding | null;
  readonly options: { readonly buffer?: unknown };
  readonly signal?: AbortSignal;
  readonly callback: Method;
}

/** Only the module loader calls these, and they only read. */
const OF_LOADER = new Set(["getFormatOfExtensionlessFile", "internalModuleReadJSON", "legacyMainResolve"]);

export function listBindingPatches(binding: Binding): Patch[] {
  return Object.keys(binding)
    .filter((name) => /^[a-z]/u.test(name) && typeof binding[name] === "function" && !OF_LOADER.has(name))
    .map((name) => ({ target: binding, names: [name], handle: (call) => dispatch(binding, name, call) }));
}

/** Whether a module loader or test runner calls on behalf of the test. An entry has a loader of its own. */
export function isTooling({ settings, isAsynchronous }: ProcessFiles): boolean {
  return settings.role !== "entry" && !isAsynchronous && findDistantCallSite().isTooling;
}

export function callBack(callback: Method, outcome: Outcome<unknown>, self?: unknown): void {
  if ("error" in outcome) callback.call(self, outcome.error);
  else if (outcome.value === undefined) callback.call(self, null);
  else callback.call(self, null, outcome.value);
}

function dispatch(binding: Binding, name: string, call: PatchedCall): unknown {
  const { values, proceed } = call;
  const request = values.find((value) => value instanceof (binding["FSReqCallback"] as Method)) as Request | undefined;
  const usesPromise = values.includes(binding["kUsePromises"]);
  const isSynchronous = request === undefined && !usesPromise;
  const files = findFiles();
  if (files === undefined) return guardOutsideOfProcess(name, call, isSynchronous);
  const steps =
    findSteps(files, name, values) ??
    refuse(
      `uses the file operation ${name}, which is new in this Node`,
      "Update Quorate, or use an earlier release of Node",
    );
  validateArguments(name, values);
  const isOfTooling = isTooling(files);
  if (isSynchronous) return isOfTooling ? outsideOfRun(proceed) : finish(steps);
  const site = siteOf(name, values[0]);
  const syncMs = isSync(name) ? files.beginSync(values[0] as number) : undefined;
  // `resources.ts` holds virtual time for the promises of a loader.
  if (request === undefined) return isOfTooling ? proceed() : files.promise({ site, steps, syncMs });
  const { context } = request;
  const whole = context === undefined ? steps : finishReadFile(files, context, name === "open" ? steps : null);
  const done = (outcome: Outcome<unknown>): void => callBack(context?.callback ?? request.oncomplete, outcome, request);
  if (isOfTooling) return process.nextTick(done, files.performForTooling(whole));
  return files.later({ site, steps: whole, syncMs }, done);
}

/**
 * `fs.readFile` has stored the binding's `read` and `close`, so its first request does all of its work.
 *
 * @param open - null if it has got a descriptor.
 */
function* finishReadFile(files: ProcessFiles, context: ReadFileContext, open: Steps<unknown> | null): Steps<unknown> {
  const { signal, options, encoding } = context;
  const fd = open === null ? context.fd : ((yield* open) as number);
  try {
    if (open !== null) yield "new-request";
    if (signal?.aborted) {
      const error = new Error("The operation was aborted", { cause: signal.reason });
      throw Object.assign(error, { name: "AbortError", code: "ABORT_ERR" });
    }
    if (options.buffer !== undefined) return ownFs.readFileSync(fd, options as object);
    const file = naming({ syscall: "fstat" }, () => files.fileOf(fd));
    const bytes = yield* namingSteps({ syscall: "read" }, readToSize(file));
    return encoding ? bytes.toString(encoding) : bytes;
  } finally {
    if (open !== null) files.close(fd);
  }
}
