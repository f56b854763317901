/**
 * The files as one life sees them: its descriptors, its asynchronous calls, and the choice between its host's overlay and
 * the real file system.
 *
 * Invariant: a life changes a real file only in a shared folder. Links are resolved before that is decided.
 */
import { AsyncResource } from "node:async_hooks";
import { constants } from "node:fs";
import { isAbsolute, resolve, sep } from "node:path";
import { findDistantCallSite, onBehalfOf } from "../call-site.ts";
import { atEndOfLife, findContext, refuse, type RunScope, type VirtualPlatform } from "../context.ts";
import { halt } from "../death.ts";
import { Reference } from "../event-loop.ts";
import { findDevice, STANDARD_STREAMS } from "./devices.ts";
import { attempt, fail, systemCodeOf } from "../../files/errors.ts";
import {
  type FileSystem,
  type Following,
  followsOnOpen,
  isWithin,
  type OpenFile,
  typeOf,
  WRITE_FLAGS,
} from "../../files/file-system.ts";
import { Overlay } from "../../files/overlay.ts";
import type { FileSettings, FileStep } from "../../files/settings.ts";
import { RealFile, type RealFiles } from "../../files/real-files.ts";
import { showPath } from "./names.ts";
import { mayWrite, OPEN_IT_WITHIN, WRITES_FILE } from "./real-writes.ts";
import { finish, type Steps } from "./steps.ts";
import { type Job, ThreadPool } from "./thread-pool.ts";
import { isDots, type Location } from "../../files/tree.ts";
import type { Volume } from "../../files/volume.ts";

/** Far above the real descriptors. */
const FIRST_FD = 2 ** 30;
/** Lives may share variables, so the descriptor of one must not be valid in another. */
const FDS_PER_LIFE = 100_000;
const FD_RANGES = 10_000;

type Use = "read" | "write" | "mkdir" | "rmdir";
export type Outcome<T> = { readonly value: T } | { readonly error: unknown };

export interface Route {
  readonly system: FileSystem;
  readonly path: string;
}

/** An asynchronous call. */
export interface FileCall<T> {
  /** The key of its delays, such as `rename state.*`. */
  readonly site: string;
  readonly steps: Steps<T>;
  /** For a sync: the time from its first system call to its second. */
  readonly syncMs?: number | undefined;
}

const byProcess = new WeakMap<VirtualPlatform, ProcessFiles>();

/** Returns the files of the calling process, if there is one. */
export function findFiles(): ProcessFiles | undefined {
  const { run, process } = findContext() ?? {};
  if (process === undefined) return undefined;
  return byProcess.getOrInsertComputed(process, () => new ProcessFiles(run!, process));
}

export class ProcessFiles {
  readonly volume: Volume;
  readonly overlay: Overlay;
  readonly settings: FileSettings;
  umask = 0o022;
  readonly #run: RunScope;
  readonly #process: VirtualPlatform;
  readonly #shared: RealFiles;
  readonly #pool: ThreadPool;
  readonly #open: Map<number, OpenFile>;
  readonly #firstFd: number;
  /** Who makes the present system call. Tooling, such as a module loader, works for the test. */
  #caller: "synchronous" | "asynchronous" | "tooling" = "synchronous";
  /** Asynchronous calls are numbered as they are made. This is the one whose system call runs, or ran last. */
  #presentCall = 0;
  #calls = 0;
  /** By verb: the highest number of a call that has taken such a step. */
  readonly #newestCalls = new Map<FileStep["verb"], number>();

  constructor(run: RunScope, process: VirtualPlatform) {
    const { clock, identity, files: settings } = process;
    const { volume, role } = settings;
    const wallMs = (): number => clock.wallMs();
    this.#run = run;
    this.#process = process;
    this.#shared = run.volumes.share(wallMs);
    this.#pool = new ThreadPool(settings.after, new Reference(process.loop));
    this.#open = role === "test" ? run.volumes.descriptorsOfTest : new Map();
    this.#firstFd = FIRST_FD + FDS_PER_LIFE * (identity === undefined ? 0 : 1 + (identity.pid % FD_RANGES));
    this.settings = settings;
    this.volume = volume;
    this.overlay = new Overlay({
      volume,
      umask: () => this.umask,
      wallMs,
      takeStep: (step) => {
        if (process.isAlive()) settings.faults?.takeStep(step);
        if (!process.isAlive()) halt();
        this.#tell(step);
      },
      noteRead: (path, bytes) => this.#tell({ verb: "reads", path, bytes }),
      changed(event, path) {
        if (role === "function") run.volumes.privateWriters.set(path, settings.name);
        else if (role === "test") run.volumes.privateWriters.delete(path);
        for (const watcher of run.volumes.watchers) if (watcher.volume === volume) watcher.listener(event, path);
      },
    });
    atEndOfLife(findContext()!, () => this.#closeAll());
  }

  get isAsynchronous(): boolean {
    return this.#caller === "asynchronous";
  }

  later<T>(call: FileCall<T>, done: (outcome: Outcome<T>) => void): void {
    const { drawDelays } = this.settings;
    const job = this.#createJob(call, done);
    if (drawDelays === null) {
      this.#process.time.endTask();
      return process.nextTick(() => {
        while (job.advance() !== "result");
        job.complete();
      });
    }
    findContext()?.releaseImport?.();
    const drawMs = drawDelays(call.site);
    let delays = 0;
    this.#pool.submit({ ...job, drawDelayMs: () => (++delays === 2 ? call.syncMs : undefined) ?? drawMs() });
  }

  promise<T>(call: FileCall<T>): Promise<T> {
    return new Promise((fulfil, reject) =>
      this.later(call, (outcome) => ("error" in outcome ? reject(outcome.error) : fulfil(outcome.value))),
    );
  }

  /** Does an asynchronous call of the test's tooling at once, on the real files. */
  performForTooling<T>(steps: Steps<T>): Outcome<T> {
    return this.#perform("tooling", () => finish(steps));
  }

  /** Called when the process exits of its own accord. */
  finishPendingCalls(): void {
    this.#pool.drain(this.#process.isAlive);
  }

  /** Returns the duration of an asynchronous sync, if the life has a simulated disk. */
  beginSync(fd: number): number | undefined {
    const file = this.#open.get(fd);
    return file && this.settings.faults?.beginSync(file.path);
  }

  route(given: string, follows: Following, use: Use = "read"): Route {
    const route = this.#choose(absoluteOf(given), follows, use);
    if (use !== "read" && route.system !== this.overlay) this.#beforeRealWrite();
    return route;
  }

  /** For a rename or a link. A shared folder is like another mount. */
  routeBoth(from: string, to: string): { readonly system: FileSystem; readonly from: string; readonly to: string } {
    const source = this.route(from, false, "write");
    const target = this.route(to, false, "write");
    if (source.system !== target.system) fail("EXDEV");
    return { system: source.system, from: source.path, to: target.path };
  }

  open(given: string, flags: number, mode: number): number {
    let file = this.#caller === "tooling" ? undefined : findDevice(given);
    if (file === undefined) {
      const { system, path } = this.route(given, followsOnOpen(flags), (flags & WRITE_FLAGS) === 0 ? "read" : "write");
      file = system.open(path, flags, mode);
    }
    let fd = this.#firstFd;
    while (this.#open.has(fd)) fd += 1;
    // Tooling and `quorate/sqlite` go on to use their descriptors outside of the run.
    const isOfSqlite = this.#caller === "synchronous" && this.#run.files.has(file.path);
    if (file instanceof RealFile && (this.#caller === "tooling" || isOfSqlite)) fd = file.fd;
    this.#open.set(fd, file);
    return fd;
  }

  fileOf(fd: number, use: "read" | "write" = "read"): OpenFile {
    const file = this.#open.get(fd) ?? this.#findInherited(fd, use);
    if (use === "write" && file instanceof RealFile) this.#beforeRealWrite();
    return file;
  }

  close(fd: number): void {
    const file = this.fileOf(fd);
    if (!this.#open.delete(fd)) this.#run.volumes.descriptorsOfTest.delete(fd);
    file.close();
  }

  #createJob<T>({ steps }: FileCall<T>, done: (outcome: Outcome<T>) => void): Omit<Job, "drawDelayMs"> {
    // A stack is slow, and only reports and the refusal of a test's descriptor need it.
    const site = this.#run.tracesTicks || this.settings.role !== "entry" ? findDistantCallSite() : undefined;
    const scope = new AsyncResource("FileCall");
    const number = ++this.#calls;
    let outcome: Outcome<T>;
    const advance: Job["advance"] = () => {
      this.#presentCall = number;
      const step = onBehalfOf(site, () => this.#perform("asynchronous", () => steps.next()));
      if ("error" in step) outcome = { error: withoutFrames(step.error) };
      else if (step.value.done) outcome = { value: step.value.value };
      else return step.value.value ?? "system-call";
      return "result";
    };
    return {
      advance: () => scope.runInAsyncScope(advance),
      complete: () => {
        if (this.#process.isAlive()) scope.runInAsyncScope(done, undefined, outcome);
      },
    };
  }

  #perform<T>(caller: "asynchronous" | "tooling", work: () => T): Outcome<T> {
    const before = this.#caller;
    this.#caller = caller;
    try {
      return { value: work() };
    } catch (error) {
      return { error };
    } finally {
      this.#caller = before;
    }
  }

  #tell(step: FileStep): void {
    const { tell } = this.settings;
    if (tell === null) return;
    if (!this.isAsynchronous) return tell(step, false);
    const newest = Math.max(this.#presentCall, this.#newestCalls.get(step.verb) ?? 0);
    this.#newestCalls.set(step.verb, newest);
    tell(step, newest > this.#presentCall);
  }

  #findInherited(fd: number, use: "read" | "write"): OpenFile {
    const { volumes } = this.#run;
    const { role, sharedFolders } = this.settings;
    if (fd === 1 || fd === 2 || (fd === 0 && this.#caller !== "tooling")) return STANDARD_STREAMS[fd]!;
    if (isVirtual(fd)) {
      if (!this.#process.isAlive()) halt();
      return (role === "entry" ? undefined : volumes.descriptorsOfTest.get(fd)) ?? fail("EBADF");
    }
    if (this.#caller === "tooling") return volumes.real.adopt(fd);
    if (role === "entry") fail("EBADF");
    const file = this.#shared.adopt(fd);
    // A descriptor that is closed fails as usual. A terminal or `/dev/null` stores nothing.
    if (use === "write" && typeOf(file.stat()) !== constants.S_IFCHR && !mayWrite(this.#run, sharedFolders, file.path))
      refuse(WRITES_FILE, `${OPEN_IT_WITHIN}, or list the folder of ${file.path} in sharedFolders`);
    return file;
  }

  #choose(path: string, follows: Following, use: Use): Route {
    const { role, sharedFolders } = this.settings;
    const { tree } = this.volume;
    const isOfSqlite = this.#run.files.has(resolve(path));
    if (this.#caller === "tooling" || isOfSqlite) return { system: this.#run.volumes.real, path };
    if (role === "test" && use === "read") this.#refusePrivateFile(resolve(path));
    if (sharedFolders.length === 0) return { system: this.overlay, path };
    const at = tree.locate(path, follows);
    // Some calls follow a link that ends in a slash, although they follow no other.
    const end = at.endsInSlash ? (attempt(() => tree.locate(path, true)) ?? at) : at;
    const isShared = [at, end].every((each) => sharedFolders.some((folder) => isWithin(each.path, folder)));
    if (isShared) return { system: this.#shared, path: spell(at) };
    if (sharedFolders.some((folder) => isWithin(folder, at.path))) {
      if (use === "rmdir") fail("EBUSY");
      // `begin` may create a shared folder with its parents.
      if (use === "mkdir" && role === "test") return { system: this.#shared, path: spell(at) };
    }
    return { system: this.overlay, path };
  }

  /** An invariant that looks for the writes of a client would find none, and pass. */
  #refusePrivateFile(path: string): void {
    const writer = this.#run.volumes.privateWriters.get(path);
    if (writer === undefined) return;
    refuse(
      `reads "${showPath(path)}" in an invariant`,
      `But ${writer} has changed that file only on its own simulated host: list its folder in the option sharedFolders`,
    );
  }

  #beforeRealWrite(): void {
    if (this.#caller !== "tooling" && !this.#process.isAlive()) halt();
  }

  #closeAll(): void {
    for (const fd of this.#open.keys()) if (isVirtual(fd)) this.close(fd);
  }
}

/** In Node, the error of an asynchronous system call has no frames. Here they would all be the simulator's. */
function withoutFrames(error: unknown): unknown {
  return systemCodeOf(error) === undefined ? error : Object.assign(error as Error, { stack: String(error) });
}

function isVirtual(fd: number): boolean {
  return fd >= FIRST_FD;
}

/** Keeps the dots, because `..` after a link is not lexical. */
function absoluteOf(given: string): string {
  if (given === "") fail("ENOENT");
  if (sep !== "/") return resolve(given.replace(/^\\\\\?\\/u, ""));
  return isAbsolute(given) ? given : `${process.cwd()}/${given}`;
}

/** Without links, but with the ending on which errors depend. */
function spell({ path, parent, name, endsInSlash }: Location): string {
  return (isDots(name) ? parent.path + sep + name : path) + (endsInSlash ? sep : "");
}
