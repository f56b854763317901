/** Finds the line of the user's code that has called into Quorate. */
import { basename } from "node:path";
import type { PlatformFunction } from "../../world/traps.ts";
import { isCompiledFrame, withSourcePlaces } from "./source-maps.ts";

export interface CallSite {
  /** Such as `shop.test.ts:12`; empty if the stack has no code of the user. */
  readonly line: string;
  /** The packages on the stack, innermost first. */
  readonly libraries: readonly string[];
  /** Differs for each path of calls that leads to the line. */
  readonly path: string;
  /** Whether a library of Quorate, such as a recipe, stands between the user's code and the caller. */
  readonly isIndirect: boolean;
  /** Whether a module loader, a test runner, Node's performance timeline or the transport of a logger stands between them. */
  readonly isTooling: boolean;
  /** The innermost caller, apart from Node and Quorate: a module that a simulated process has loaded, the test, or else a library. */
  readonly caller: "module" | "test" | "library";
}

/** The way from a promised timer to its step takes 15 frames, and a report names up to three callers. */
const FRAMES_MAX = 18;
const DISTANT_FRAMES_MAX = 64;
/** The trap of the patch, and its caller. */
const FRAMES_TO_CALLER_OF_PATCH = 2;
const TOOLING =
  /node:internal\/(?:modules|perf|test_runner)\/|node_modules[\\/](?:@?babel(?![\\/-]runtime)|esbuild|@?jest(?!-mock)|thread-stream|ts-(?:jest|node)|tsx|@?vite(?!st[\\/]spy))/u;
const FRAME = /^\s+at (?:.*? \(|async )?(?:file:\/\/)?(.+?):(\d+):\d+\)?$/u;
const LIBRARY = /.*node_modules[\\/]((?:@[^\\/]+[\\/])?[^\\/]+)/u;
const OWN_FOLDER = /^(.*)[\\/](?:sim[\\/](?:src|dist)[\\/]simulate|dist(?![\\/]simulate[\\/]))[\\/]/u;

/** Source maps make the text of a stack expensive, so each distinct stack is formatted once. */
const sites = new Map<string, CallSite>();
let deferredSite: CallSite | undefined;
let ownRoot: string | undefined;

/** @param callee - the function whose caller is wanted. */
export function findCallSite(callee: PlatformFunction = findCallSite): CallSite {
  return findWithin(FRAMES_MAX, callee);
}

/** Classifies the code that has called a patched method itself. Node and Quorate count as libraries. */
export function findDirectCaller(handle: PlatformFunction): CallSite["caller"] {
  return findWithin(FRAMES_TO_CALLER_OF_PATCH, handle).caller;
}

/** For a caller deep within Node or a library. */
export function findDistantCallSite(): CallSite {
  return deferredSite ?? findWithin(DISTANT_FRAMES_MAX, findDistantCallSite);
}

/** Runs the deferred work of an asynchronous call. Meanwhile, {@link findDistantCallSite} returns the site of that call. */
export function onBehalfOf<T>(site: CallSite | undefined, work: () => T): T {
  deferredSite = site;
  try {
    return work();
  } finally {
    deferredSite = undefined;
  }
}

/** @param file - the name of a module of Node. */
export function isCalledFrom(file: string): boolean {
  const names = captureStack(FRAMES_MAX, isCalledFrom, (_error, frames) =>
    frames.map((frame) => frame.getFileName()).join(),
  );
  return names.split(",").includes(file);
}

function findWithin(framesMax: number, callee: PlatformFunction): CallSite {
  const key = captureStack(framesMax, callee, (_error, frames) =>
    frames
      .map((frame) => `${frame.getScriptNameOrSourceURL()}:${frame.getLineNumber()}:${frame.getColumnNumber()}`)
      .join(),
  );
  let site = sites.get(key);
  if (site === undefined) {
    const rawFrames = captureStack(framesMax, callee)
      .split("\n")
      .filter((text) => FRAME.test(text));
    const frames = rawFrames.map(withSourcePlaces).filter((text) => FRAME.test(text));
    const lines = frames
      .filter(isUsersFrame)
      .map((text) => FRAME.exec(text)!)
      .map(([, file, line]) => `${basename(file!)}:${line}`);
    const libraries = [...new Set(frames.filter(isForeignFrame).flatMap((text) => LIBRARY.exec(text)?.[1] ?? []))];
    site = {
      line: lines[0] ?? "",
      libraries,
      path: lines.join(),
      isIndirect: !isUsersFrame(frames[0] ?? ""),
      isTooling: isCalledByTooling(rawFrames),
      caller: classify(rawFrames.find(isForeignFrame) ?? ""),
    };
    sites.set(key, site);
  }
  return site;
}

function classify(frame: string): CallSite["caller"] {
  if (isCompiledFrame(frame)) return "module";
  return isUsersFrame(frame) ? "test" : "library";
}

/** A compiler that a process has loaded as its own module belongs to that process, and not to the test's tooling. */
function isCalledByTooling(frames: readonly string[]): boolean {
  for (const text of frames) {
    if (isCompiledFrame(text)) return LIBRARY.exec(text)?.[1] === "thread-stream";
    if (isUsersFrame(text)) return false;
    if (TOOLING.test(text)) return true;
  }
  return false;
}

/** Leaves only the frames of the user and of libraries in the text of an error, if it has any of the user. */
export function withoutOwnFrames(stack: string): string {
  const lines = withSourcePlaces(stack).split("\n");
  const isShown = (line: string): boolean => !/^\s+at /u.test(line) || (isForeignFrame(line) && !TOOLING.test(line));
  return (lines.some(isUsersFrame) ? lines.filter(isShown) : lines).join("\n");
}

function isUsersFrame(text: string): boolean {
  return isForeignFrame(text) && !FRAME.exec(text)![1]!.includes("node_modules");
}

/** Whether it belongs to neither Node nor Quorate. */
function isForeignFrame(text: string): boolean {
  const file = FRAME.exec(text)?.[1];
  if (file === undefined || file.startsWith("node:")) return false;
  ownRoot ??= OWN_FOLDER.exec(FRAME.exec(captureStack(1, captureStack).split("\n")[1] ?? "")?.[1] ?? "")?.[1] ?? "";
  return !(file.startsWith(ownRoot) && /^[\\/](?:dist|packages|sim)[\\/]/u.test(file.slice(ownRoot.length)));
}

function captureStack(framesMax: number, callee: PlatformFunction, format?: typeof Error.prepareStackTrace): string {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const holder = { stack: "" };
  Object.assign(Error, { prepareStackTrace: format ?? prepareStackTrace, stackTraceLimit: framesMax });
  try {
    Error.captureStackTrace(holder, callee);
    return holder.stack;
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}
