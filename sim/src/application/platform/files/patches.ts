import { AsyncResource } from "node:async_hooks";
import fs from "node:fs";
import { findDistantCallSite } from "../call-site.ts";
import { describeEscape, outsideOfRun, refuse, reportEscape, USE_A_FAKE } from "../context.ts";
import type { Method, Patch, PatchedCall } from "../patches.ts";
import { noteWrite } from "../real-databases.ts";
import { findBinding } from "../real-process.ts";
import { holdTime } from "../real-waits.ts";

export const INSTEAD_OF_FILES: string = `${USE_A_FAKE}, the disk of the process's tools, or a synchronous call. Files are not simulated`;
const WRITES_FILE = "writes to a real file";
const FILES_OUTLAST_RUNS = "Files get no faults, and outlast the run: if your code reads them, reset them in begin.";

const { O_WRONLY, O_RDWR, O_CREAT, O_TRUNC } = fs.constants;
const WRITE_FLAGS = O_WRONLY | O_RDWR | O_CREAT | O_TRUNC;
const FILE_WRITES = "writeBuffer writeBuffers writeString writeFileUtf8".split(" ");
const FILE_CHANGES = "chmod chown fchmod fchown ftruncate futimes lchown lutimes rmdir rmSync unlink utimes".split(" ");
/** Their second argument is the file that they write. */
const FILE_COPIES = "copyFile cpSyncCopyDir cpSyncOverrideFile link rename symlink".split(" ");

export function listFilePatches(): Patch[] {
  const target = findBinding("fs");
  const isAsynchronous = (values: readonly unknown[]): boolean =>
    values.some((value) => value === target!["kUsePromises"] || value instanceof (target!["FSReqCallback"] as Method));
  /** `findFile` returns null if the call writes no file. */
  const guard =
    (findFile: (values: readonly unknown[]) => unknown): Patch["handle"] =>
    (call) => {
      const file = findFile(call.values);
      if (file === null) return call.proceed();
      return isAsynchronous(call.values) ? refuseIf(WRITES_FILE)(call) : writeWithWarning(call, file);
    };
  const findOpened = ([file, flags]: readonly unknown[]): unknown =>
    (Number(flags) & WRITE_FLAGS) === 0 ? null : file;
  return [
    { target: fs, names: ["write", "writev", "fsync"], handle: writeOutputByNumber },
    { target, names: ["open", "openFileHandle"], handle: guard(findOpened) },
    { target, names: FILE_WRITES, handle: guard(([file]) => (isOutput(file) ? null : file)) },
    { target, names: FILE_CHANGES, handle: guard(([file]) => file) },
    { target, names: FILE_COPIES, handle: guard(([, file]) => file) },
    // The warning is kept for the file in the new folder.
    { target, names: ["mkdir", "mkdtemp"], handle: refuseIf(WRITES_FILE, isAsynchronous) },
    { target: fs.WriteStream.prototype, names: ["write", "end"], handle: dropWrite(WRITES_FILE) },
  ];
}

function writeWithWarning({ context: { run }, proceed }: PatchedCall, file: unknown): unknown {
  const { warnOfFile } = run;
  if (run.files.has(pathOf(file) ?? "")) return proceed();
  if (typeof file === "string") noteWrite(file);
  if (warnOfFile !== null && !findDistantCallSite().isTooling) {
    const warning = describeEscape(`writes to the real file ${nameFile(file)}`, FILES_OUTLAST_RUNS);
    run.warnOfFile = null;
    outsideOfRun(() => warnOfFile(warning));
  }
  return proceed();
}

function nameFile(file: unknown): string {
  const path = pathOf(file);
  return path === null ? `with the descriptor ${String(file)}` : `"${path}"`;
}

/** Only Linux tells the path of a file descriptor. */
function pathOf(file: unknown): string | null {
  if (typeof file !== "number") return String(file);
  const link = `/proc/self/fd/${file}`;
  return fs.existsSync(link) ? fs.readlinkSync(link) : null;
}

function refuseIf(what: string, applies: (values: readonly unknown[]) => boolean = () => true): Patch["handle"] {
  return ({ values, proceed }) => {
    if (!applies(values)) return proceed();
    return findDistantCallSite().isTooling ? outsideOfRun(proceed) : refuse(what, INSTEAD_OF_FILES);
  };
}

/** An exception would leave the stream corked, or in the middle of a write, for its users outside of the run. */
function dropWrite(what: string): Patch["handle"] {
  return ({ context, proceed }) => {
    if (findDistantCallSite().isTooling) return outsideOfRun(proceed);
    if (context.process === undefined) refuse(what, INSTEAD_OF_FILES);
    reportEscape(what, INSTEAD_OF_FILES);
    return true;
  };
}

function isOutput(file: unknown): boolean {
  return file === 1 || file === 2;
}

/** The callback runs even if the process dies first, because other processes may share its logger. */
function writeOutputByNumber({ context, values, proceed }: PatchedCall): unknown {
  const callback = values.at(-1);
  if (!isOutput(values[0]) || typeof callback !== "function") return proceed();
  if (context.process?.time === undefined) return outsideOfRun(proceed);
  const release = holdTime("its output");
  const done = AsyncResource.bind((...results: unknown[]) => {
    release();
    (callback as Method)(...results);
  });
  try {
    return outsideOfRun(() => proceed([...values.slice(0, -1), done]));
  } catch (error) {
    release();
    throw error;
  }
}
