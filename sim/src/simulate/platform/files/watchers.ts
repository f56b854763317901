/** `fs.watch` and `fs.watchFile`. They see the changes of their own host, and those that the run makes to real files. */
import { AsyncResource } from "node:async_hooks";
import { EventEmitter } from "node:events";
import type { BigIntStats, PathLike, Stats } from "node:fs";
import { basename, dirname, relative, resolve } from "node:path";
import { attempt, systemCodeOf } from "../../files/errors.ts";
import { type ChangeListener, isWithin } from "../../files/file-system.ts";
import type { ProcessFiles } from "./process-files.ts";
import { ownFs, realFs } from "../../files/real-files.ts";
import { atEndOfLife } from "../context.ts";
import { Reference } from "../event-loop.ts";
import { type Method, type PatchedCall, shadow } from "../patches.ts";
import { type Encoding, encodeName, type Path, textOf, validPathOf } from "./encoding.ts";

interface PollOptions {
  readonly interval?: number;
  readonly bigint?: boolean;
  readonly persistent?: boolean;
}

/** An event takes some time, or a listener that writes would stop the clock. */
const EVENT_MS = 1;
/** Node's default. */
const POLL_MS = 5007;
const COMPARED = ["ino", "size", "mode", "mtimeMs", "ctimeMs"] as const;

/** By path. Node's own table would be shared by all lives. */
const pollers = new WeakMap<ProcessFiles, Map<string, Poller>>();

/** Takes over the native handle of `fs.watch`. Returns an error number, or 0. */
export function startWatching(files: ProcessFiles, { context, self, values, proceed }: PatchedCall): number {
  const handle = self as Record<"onchange" | "close", Method>;
  const [given, isPersistent, isRecursive, encoding] = values as [Path, boolean, boolean, Encoding];
  // Node frees only a handle that was started and closed.
  proceed([process.execPath, false, false, "utf8"]);
  handle.close();
  let watched: string;
  try {
    watched = ownFs.realpathSync.native(textOf(given));
  } catch (error) {
    if (systemCodeOf(error) === undefined) throw error;
    return (error as { errno: number }).errno;
  }
  const { watchers } = context.run.volumes;
  const deliver = AsyncResource.bind((event: string, name: string) => {
    if (watchers.has(watcher)) handle.onchange(0, event, encodeName(name, encoding));
  });
  const listener: ChangeListener = (event, path) => {
    const isSeen = isRecursive ? isWithin(path, watched) : path === watched || dirname(path) === watched;
    if (isSeen) files.settings.after(EVENT_MS, () => deliver(event, relative(watched, path) || basename(path)));
  };
  const watcher = { volume: files.volume, listener };
  const reference = new Reference(context.process!.loop).setActive(true);
  if (!isPersistent) reference.unref();
  watchers.add(watcher);
  atEndOfLife(context, () => watchers.delete(watcher));
  shadow(handle, "initialized", true);
  shadow(handle, "ref", () => reference.ref());
  shadow(handle, "unref", () => reference.unref());
  shadow(handle, "close", () => {
    watchers.delete(watcher);
    reference.setActive(false);
  });
  return 0;
}

export function watchFile(files: ProcessFiles, { values: [given, second, third], proceed }: PatchedCall): unknown {
  const hasOptions = typeof second === "object" && second !== null;
  const listener = hasOptions ? third : second;
  // Node throws its error.
  if (typeof listener !== "function") return proceed();
  const path = resolve(validPathOf(given as PathLike));
  const own = pollers.getOrInsertComputed(files, () => new Map());
  return own
    .getOrInsertComputed(path, () => new Poller(path, hasOptions ? second : {}))
    .on("change", listener as Method);
}

export function unwatchFile(files: ProcessFiles, { values: [given, listener] }: PatchedCall): void {
  const path = resolve(validPathOf(given as PathLike));
  const poller = pollers.get(files)?.get(path);
  if (typeof listener === "function") poller?.off("change", listener as Method);
  else poller?.removeAllListeners("change");
  if (poller?.listenerCount("change") !== 0) return;
  poller.stop();
  pollers.get(files)!.delete(path);
}

class Poller extends EventEmitter {
  readonly #timer: NodeJS.Timeout;

  constructor(path: string, { interval = POLL_MS, bigint = false, persistent = true }: PollOptions) {
    super();
    const missing = createZeroStats(bigint);
    const look = (): Stats | BigIntStats => attempt(() => ownFs.statSync(path, { bigint })) ?? missing;
    let last = look();
    let lastFound = last;
    if (last === missing) setImmediate(() => this.emit("change", missing, missing));
    this.#timer = setInterval(() => {
      const current = look();
      const previous = lastFound;
      if (COMPARED.every((field) => current[field] === last[field])) return;
      last = current;
      if (current !== missing) lastFound = current;
      this.emit("change", current, previous);
    }, interval);
    if (!persistent) this.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    process.nextTick(() => this.emit("stop"));
  }

  ref(): this {
    this.#timer.ref();
    return this;
  }

  unref(): this {
    this.#timer.unref();
    return this;
  }
}

function createZeroStats(bigint: boolean): Stats | BigIntStats {
  const stats = realFs.statSync(process.execPath, { bigint });
  const zero = bigint ? 0n : 0;
  for (const [name, value] of Object.entries(stats))
    Reflect.set(stats, name, typeof value === "object" ? new Date(0) : zero);
  return stats;
}
