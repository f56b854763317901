/** Gives each simulated process the files of its host (`process-files.ts`) through `node:fs`. */
import fs, { type PathLike } from "node:fs";
import { attempt } from "../../files/errors.ts";
import { findFiles, type ProcessFiles } from "./process-files.ts";
import { ownFs } from "../../files/real-files.ts";
import { findDistantCallSite, isCalledFrom } from "../call-site.ts";
import { refuse, reportEscape } from "../context.ts";
import type { Method, Patch, PatchedCall } from "../patches.ts";
import { findBinding } from "../real-process.ts";
import { awaitLoader } from "../real-waits.ts";
import { callBack, listBindingPatches } from "./binding.ts";
import { prepareOpendir } from "./directories.ts";
import { forward, IMPORT_FIRST } from "./forwarders.ts";
import { listGuards, listGuardsWithoutBinding, NEEDS_NODE } from "./guards.ts";
import { listJobPatches } from "./jobs.ts";
import { finish } from "./steps.ts";
import { startWatching, unwatchFile, watchFile } from "./watchers.ts";

let patches: readonly Patch[] | undefined;
let hasBinding = false;

/** The first call must come before libraries store the functions of `node:fs`. */
export function listFilePatches(): readonly Patch[] {
  if (patches !== undefined) return patches;
  const binding = findBinding("fs");
  hasBinding = binding?.["kUsePromises"] !== undefined;
  patches = [
    ...listGuards(),
    ...(hasBinding
      ? [...listBindingPatches(binding!), ...listJobPatches(binding!), ...listBypasses(binding!)]
      : listGuardsWithoutBinding()),
  ];
  return patches;
}

/** Decides about a request or handle for files that Node creates in a simulated process. */
export function adoptFileResource(type: string, resource: object): void {
  const isOfOpendir = type === "DIRHANDLE" || (type === "FSREQCALLBACK" && isCalledFrom("node:internal/fs/dir"));
  // Node creates these before it calls a patched function, which never starts them.
  if (hasBinding && !isOfOpendir && type !== "FSREQPROMISE") return;
  if (findDistantCallSite().isTooling) return awaitLoader();
  const { settings, volume } = findFiles()!;
  if (type === "DIRHANDLE" && (!hasBinding || (settings.role !== "entry" && !volume.tree.isChanged))) return;
  reportEscape("uses a real file", hasBinding ? IMPORT_FIRST : `${NEEDS_NODE}. Here, use a synchronous call`);
  // The process must not go on in real time.
  if (isOfOpendir) Object.defineProperty(resource, "oncomplete", { get: () => () => undefined, set() {} });
}

/** The functions that bypass the binding. */
function listBypasses(binding: Readonly<Record<string, unknown>>): Patch[] {
  const callbacks = forward(fs, ["opendir", "opendirSync", "openAsBlob", "watchFile", "unwatchFile"]);
  const promises = forward(fs.promises, ["opendir"]);
  const prototypeOf = (type: unknown): object => (type as Method).prototype as object;
  return [
    inProcess(callbacks, "opendirSync", (files, { values }) =>
      finish(prepareOpendir(files, values[0], values[1]).steps),
    ),
    inProcess(promises, "opendir", async (files, { values }) =>
      files.promise(prepareOpendir(files, values[0], values[1])),
    ),
    inProcess(callbacks, "opendir", opendir),
    inProcess(callbacks, "openAsBlob", openAsBlob),
    inProcess(callbacks, "watchFile", watchFile),
    inProcess(callbacks, "unwatchFile", unwatchFile),
    inProcess(prototypeOf(findBinding("fs_event_wrap")!["FSEvent"]), "start", startWatching),
    inProcess(prototypeOf(binding["StatWatcher"]), "start", () => refuse("calls watchFile", IMPORT_FIRST)),
  ];
}

function inProcess(target: object, name: string, handle: (files: ProcessFiles, call: PatchedCall) => unknown): Patch {
  return {
    target,
    names: [name],
    handle: (call) => (call.context.process === undefined ? call.proceed() : handle(findFiles()!, call)),
  };
}

function opendir(files: ProcessFiles, { values: [path, second, third], proceed }: PatchedCall): unknown {
  const [options, callback] = typeof second === "function" ? [undefined, second] : [second, third];
  // Node throws its error.
  if (typeof callback !== "function") return proceed();
  return files.later(prepareOpendir(files, path, options), (outcome) => callBack(callback as Method, outcome));
}

function openAsBlob(_files: ProcessFiles, { values: [path, options], proceed }: PatchedCall): unknown {
  const bytes = attempt(() => ownFs.readFileSync(path as PathLike));
  // Node throws its error for a missing file.
  if (bytes === undefined) return proceed(["", options]);
  return Promise.resolve(new Blob([bytes], options as { type: string }));
}
