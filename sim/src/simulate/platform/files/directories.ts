/** `opendir`, whose own binding cannot be patched. A directory is listed when it is opened. */
import { AsyncResource } from "node:async_hooks";
import fs, { type Dirent, type OpenDirOptions, type PathLike } from "node:fs";
import { join } from "node:path";
import { naming } from "../../files/errors.ts";
import type { FileCall, Outcome, ProcessFiles } from "./process-files.ts";
import { ownFs, realFs } from "../../files/real-files.ts";
import type { Method } from "../patches.ts";
import { callBack } from "./binding.ts";
import { validPathOf } from "./encoding.ts";
import { siteOf } from "./names.ts";
import { oneStep } from "./steps.ts";

/** Throws for a wrong argument, and returns the call that opens the directory. */
export function prepareOpendir(files: ProcessFiles, given: unknown, options: unknown): FileCall<object> {
  const path = validPathOf(given as PathLike);
  const settings = (typeof options === "string" ? { encoding: options } : options) as OpenDirOptions | undefined;
  if (options !== undefined) realFs.opendirSync(join(process.execPath, ".."), settings).closeSync();
  const list = (folder: string): Dirent[] =>
    ownFs.readdirSync(folder, { withFileTypes: true, encoding: settings?.encoding ?? "utf8" });
  const open = (): object =>
    naming({ syscall: "opendir", path }, () => {
      const entries = list(path);
      for (const entry of settings?.recursive ? entries : [])
        if (entry.isDirectory()) for (const inner of list(join(entry.parentPath, entry.name))) entries.push(inner);
      return new Dir(files, path, entries.values());
    });
  return { site: siteOf("opendir", path), steps: oneStep(open) };
}

class Dir {
  readonly #files: ProcessFiles;
  readonly #path: string;
  /** Null once it is closed. */
  #entries: Iterator<Dirent, undefined> | null;
  /** Node runs the asynchronous calls on one directory one after the other. The first of these is running. */
  readonly #pending: (() => void)[] = [];

  static {
    if (typeof fs.Dir === "function") Object.setPrototypeOf(this.prototype, fs.Dir.prototype);
  }

  constructor(files: ProcessFiles, path: string, entries: Iterator<Dirent, undefined>) {
    this.#files = files;
    this.#path = path;
    this.#entries = entries;
  }

  get path(): string {
    return this.#path;
  }

  readSync(): Dirent | null {
    return (this.#entries ?? failAsClosed()).next().value ?? null;
  }

  closeSync(): void {
    if (this.#entries === null) failAsClosed();
    this.#entries = null;
  }

  read(callback?: Method): unknown {
    return this.#later(() => this.readSync(), callback);
  }

  close(callback?: Method): unknown {
    return this.#later(() => this.closeSync(), callback);
  }

  async *entries(): AsyncGenerator {
    try {
      for (let entry = await this.read(); entry !== null; entry = await this.read()) yield entry;
    } finally {
      await this.close();
    }
  }

  [Symbol.asyncIterator](): AsyncGenerator {
    return this.entries();
  }

  [Symbol.dispose](): void {
    this.#entries = null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#entries !== null) await this.close();
  }

  #later(work: () => unknown, callback: Method | undefined): unknown {
    if (callback !== undefined) return this.#enqueue(work, (outcome) => callBack(callback, outcome));
    return new Promise((fulfil, reject) =>
      this.#enqueue(work, (outcome) => ("error" in outcome ? reject(outcome.error) : fulfil(outcome.value))),
    );
  }

  #enqueue(work: () => unknown, done: (outcome: Outcome<unknown>) => void): void {
    const begin = (): void =>
      this.#files.later({ site: "read a directory", steps: oneStep(work) }, (outcome) => {
        this.#pending.shift();
        this.#pending[0]?.();
        done(outcome);
      });
    if (this.#pending.push(AsyncResource.bind(begin)) === 1) begin();
  }
}

function failAsClosed(): never {
  throw Object.assign(new Error("Directory handle was closed"), { code: "ERR_DIR_CLOSED" });
}
