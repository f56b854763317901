/**
 * The files as one life sees them: its descriptors, its asynchronous calls, and the choice between its host's overlay and
 * the real file system.
 *
 * Invariants:
 * - An asynchronous call takes effect when it completes, in virtual time and in the order of the calls. It never does if
 *   the life dies first.
 * - An isolated life changes a real file only in a shared folder. Links are resolved before that is decided.
 */
import { AsyncResource } from "node:async_hooks";
import { isAbsolute, resolve, sep } from "node:path";
import { findDistantCallSite, onBehalfOf } from "../call-site.ts";
import { atEndOfLife, findContext, findProcess, type RunScope, type VirtualPlatform } from "../context.ts";
import { halt } from "../death.ts";
import { Reference } from "../event-loop.ts";
import { findDevice, STANDARD_STREAMS } from "../../files/devices.ts";
import { attempt, fail } from "../../files/errors.ts";
import {
  type FileSystem,
  type Following,
  followsOnOpen,
  isWithin,
  type OpenFile,
  WRITE_FLAGS,
} from "../../files/file-system.ts";
import { Overlay } from "../../files/overlay.ts";
import type { FileSettings } from "../../files/settings.ts";
import { RealFile } from "../../files/real-files.ts";
import { noteRealWrite, refuseRealWrite } from "./real-writes.ts";
import { isDots, type Location } from "../../files/tree.ts";
import type { Volume } from "../../files/volume.ts";

/** The duration of a call that the page cache serves. */
const CALL_MS = 0.05;
/** Far above the real descriptors. */
const FIRST_FD = 2 ** 30;
/** Lives may share variables, so the descriptor of one must not be valid in another. */
const FDS_PER_LIFE = 100_000;
const FD_RANGES = 10_000;

/** A new folder gets no warning, which is kept for the file in it. */
type Use = "read" | "write" | "mkdir";
export type Outcome<T> = { readonly value: T } | { readonly error: unknown };

export interface Route {
  readonly system: FileSystem;
  readonly path: string;
}

const byProcess = new WeakMap<VirtualPlatform, ProcessFiles>();

/** Returns the files of the calling process, if there is one. */
export function findFiles(): ProcessFiles | undefined {
  const { run, process } = findContext() ?? {};
  if (process === undefined) return undefined;
  if (!byProcess.has(process)) byProcess.set(process, new ProcessFiles(run!, process));
  return byProcess.get(process);
}

export class ProcessFiles {
  readonly volume: Volume;
  readonly overlay: Overlay;
  readonly settings: FileSettings;
  umask = 0o022;
  /** Keeps the process alive while a call is pending. */
  readonly #reference: Reference;
  readonly #run: RunScope;
  readonly #process: VirtualPlatform;
  readonly #open = new Map<number, OpenFile>();
  readonly #firstFd: number;
  readonly #calls: { readonly ms: number; readonly complete: () => void }[] = [];
  /** Who makes the present system call. Tooling, such as a module loader, works for the test. */
  #caller: "synchronous" | "asynchronous" | "tooling" = "synchronous";

  constructor(run: RunScope, process: VirtualPlatform) {
    const { clock, time, identity } = process;
    const volume = run.volumes.volumeOf(identity?.host ?? 0, () => time.nowMs);
    this.#reference = new Reference(findProcess()!.loop);
    this.#run = run;
    this.#process = process;
    this.#firstFd = FIRST_FD + FDS_PER_LIFE * ((identity?.pid ?? 0) % FD_RANGES);
    this.settings = process.files;
    this.volume = volume;
    this.overlay = new Overlay({
      volume,
      umask: () => this.umask,
      wallMs: () => clock.wallMs(),
      takeStep: (step) => {
        if (process.isAlive()) this.settings.faults?.takeStep(step);
        if (!process.isAlive()) halt();
      },
      changed(event, path) {
        for (const watcher of run.volumes.watchers) if (watcher.volume === volume) watcher.listener(event, path);
      },
    });
    atEndOfLife(findContext()!, () => this.#closeAll());
  }

  get isAsynchronous(): boolean {
    return this.#caller === "asynchronous";
  }

  /** Makes an asynchronous call, whose system calls `work` makes synchronously. */
  later<T>(work: () => T, done: (outcome: Outcome<T>) => void, ms: number = CALL_MS): void {
    // A stack is slow, and only reports and the messages about real files need it.
    const site = this.#run.tracesTicks || this.settings.access.kind !== "isolated" ? findDistantCallSite() : undefined;
    const complete = AsyncResource.bind(() => {
      const outcome = onBehalfOf(site, () => this.perform("asynchronous", work));
      if (this.#process.isAlive()) done(outcome);
    });
    // The calls of `begin` depend on what earlier runs have left behind, so they must take no virtual time.
    if (this.settings.access.kind === "real") {
      this.#process.time.endTask();
      return process.nextTick(complete);
    }
    findContext()?.releaseImport?.();
    this.#reference.setActive(true);
    this.#calls.push({ ms, complete });
    if (this.#calls.length === 1) this.#beginCall();
  }

  promise<T>(work: () => T, ms?: number): Promise<T> {
    return new Promise((fulfil, reject) =>
      this.later(work, (outcome) => ("error" in outcome ? reject(outcome.error) : fulfil(outcome.value)), ms),
    );
  }

  perform<T>(caller: "asynchronous" | "tooling", work: () => T): Outcome<T> {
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

  /** Returns the duration of an asynchronous sync. */
  beginSync(fd: number): number {
    const file = this.#open.get(fd);
    return (file && this.settings.faults?.beginSync(file.path)) ?? CALL_MS;
  }

  route(given: string, follows: Following, use: Use = "read"): Route {
    const route = this.#choose(absoluteOf(given), follows);
    if (use !== "read" && route.system !== this.overlay) this.#beforeRealWrite(route.path, use);
    return route;
  }

  /** For a rename or a link. A shared folder is like another mount. */
  routeBoth(from: string, to: string): { readonly system: FileSystem; readonly from: string; readonly to: string } {
    const source = this.route(from, false);
    const target = this.route(to, false);
    if (source.system === target.system) {
      if (target.system !== this.overlay) this.#beforeRealWrite(target.path, "write");
      return { system: source.system, from: source.path, to: target.path };
    }
    if (this.settings.access.kind === "isolated") fail("EXDEV");
    return { system: this.overlay, from: source.path, to: target.path };
  }

  open(given: string, flags: number, mode: number): number {
    let file = this.#mayUseTestsDescriptors() ? undefined : findDevice(given);
    if (file === undefined) {
      const { system, path } = this.route(given, followsOnOpen(flags), (flags & WRITE_FLAGS) === 0 ? "read" : "write");
      file = system.open(path, flags, mode);
    }
    let fd = this.#firstFd;
    while (this.#open.has(fd)) fd += 1;
    // The test may go on to use such a descriptor.
    if (file instanceof RealFile && this.#mayUseTestsDescriptors()) fd = file.fd;
    this.#open.set(fd, file);
    return fd;
  }

  fileOf(fd: number, use: Use = "read"): OpenFile {
    const file = this.#open.get(fd) ?? this.#findInherited(fd, use);
    if (use !== "read" && file instanceof RealFile) this.#beforeRealWrite(file.path, use);
    return file;
  }

  close(fd: number): void {
    const file = this.fileOf(fd);
    this.#open.delete(fd);
    file.close();
  }

  #findInherited(fd: number, use: Use): OpenFile {
    if (fd === 1 || fd === 2 || (fd === 0 && !this.#mayUseTestsDescriptors())) return STANDARD_STREAMS[fd]!;
    if (!this.#process.isAlive() && isVirtual(fd)) halt();
    if (isVirtual(fd) || (this.settings.access.kind === "isolated" && this.#caller !== "tooling")) fail("EBADF");
    const file = this.#run.volumes.real.adopt(fd);
    if (use !== "read" && this.#caller === "asynchronous" && this.settings.access.kind === "mixed") {
      // A descriptor that is closed fails as usual.
      file.stat();
      refuseRealWrite();
    }
    return file;
  }

  #mayUseTestsDescriptors(): boolean {
    return this.#caller === "tooling" || (this.#caller === "synchronous" && this.settings.access.kind !== "isolated");
  }

  #choose(path: string, follows: Following): Route {
    const { access } = this.settings;
    const { real } = this.#run.volumes;
    const { tree } = this.volume;
    const isOfSqlite = this.#run.files.has(resolve(path));
    if (access.kind === "real" || this.#caller === "tooling" || isOfSqlite) return { system: real, path };
    if (access.kind === "mixed") {
      const isPrivate = this.#caller === "asynchronous" || (tree.isChanged && tree.locate(path, follows).isChanged);
      return { system: isPrivate ? this.overlay : real, path };
    }
    if (access.sharedFolders.length === 0) return { system: this.overlay, path };
    const at = tree.locate(path, follows);
    // Some calls follow a link that ends in a slash, although they follow no other.
    const end = at.endsInSlash ? (attempt(() => tree.locate(path, true)) ?? at) : at;
    const isShared = [at, end].every((each) => access.sharedFolders.some((folder) => isWithin(each.path, folder)));
    return isShared ? { system: real, path: spell(at) } : { system: this.overlay, path };
  }

  #beforeRealWrite(path: string, use: Use): void {
    if (this.#caller === "tooling") return;
    const isIsolated = this.settings.access.kind === "isolated";
    if (isIsolated && !this.#process.isAlive()) halt();
    if (!isIsolated && use === "write") noteRealWrite(this.#run, path);
  }

  #beginCall(): void {
    this.settings.after(this.#calls[0]!.ms, () => {
      const { complete } = this.#calls.shift()!;
      if (this.#calls.length > 0) this.#beginCall();
      else this.#reference.setActive(false);
      complete();
    });
  }

  #closeAll(): void {
    for (const fd of this.#open.keys()) if (isVirtual(fd)) this.close(fd);
  }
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
