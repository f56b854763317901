/**
 * Sends the calls of Node's native `fs` binding to the files of the calling process.
 *
 * Nearly all of `node:fs` is JavaScript on top of this binding. So validation, streams, `FileHandle`, `rm` and `glob` are
 * Node's own, and it does not matter when a library has stored a function. `patches.ts` lists what bypasses the binding.
 */
import { findFiles, type Outcome, type ProcessFiles } from "./process-files.ts";
import { ownFs } from "../../files/real-files.ts";
import { findDistantCallSite } from "../call-site.ts";
import { outsideOfRun, refuse } from "../context.ts";
import type { Method, Patch, PatchedCall } from "../patches.ts";
import { guardOutsideOfProcess } from "./guards.ts";
import { ON_DESCRIPTORS, ON_PATHS, validateArguments } from "./operations.ts";

type Binding = Readonly<Record<string, unknown>>;

interface Request {
  readonly oncomplete: Method;
  readonly context?: ReadFileContext;
}

/** The state of `fs.readFile` with a callback. */
interface ReadFileContext {
  readonly fd: number;
  readonly isUserFd: boolean;
  readonly encoding: BufferEncoding;
  readonly options?: object;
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
export function isTooling({ settings: { access } }: ProcessFiles): boolean {
  return !(access.kind === "isolated" && access.isEntry) && findDistantCallSite().isTooling;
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
  const operation =
    ON_DESCRIPTORS[name] ??
    ON_PATHS[name] ??
    refuse(
      `uses the file operation ${name}, which is new in this Node`,
      "Update Quorate, or use an earlier release of Node",
    );
  validateArguments(name, values);
  const work = (): unknown => operation(files, ...(values as never[]));
  if (isSynchronous)
    return files.settings.access.kind === "isolated" && isTooling(files) ? outsideOfRun(proceed) : work();
  const isOfTooling = isTooling(files);
  const ms = name === "fsync" || name === "fdatasync" ? files.beginSync(values[0] as number) : undefined;
  // `resources.ts` holds virtual time for the promises of a loader.
  if (request === undefined) return isOfTooling ? proceed() : files.promise(work, ms);
  const { context } = request;
  const opened = (): number => (name === "open" ? (work() as number) : context!.fd);
  const whole = context === undefined ? work : () => finishReadFile(files, context, opened());
  const done = (outcome: Outcome<unknown>): void => callBack(context?.callback ?? request.oncomplete, outcome, request);
  if (isOfTooling) return process.nextTick(done, files.perform("tooling", whole));
  return files.later(whole, done, ms);
}

/** `fs.readFile` has stored the binding's `read` and `close`, so its first request does all of its work. */
function finishReadFile(files: ProcessFiles, context: ReadFileContext, fd: number): unknown {
  const { signal, options, encoding, isUserFd } = context;
  try {
    if (!signal?.aborted) return ownFs.readFileSync(fd, options ?? { encoding });
    const error = new Error("The operation was aborted", { cause: signal.reason });
    throw Object.assign(error, { name: "AbortError", code: "ABORT_ERR" });
  } finally {
    if (!isUserFd) files.close(fd);
  }
}
