/**
 * A real database server that belongs to one test.
 *
 * 1. `start` compiles the preloaded library, creates the data folder, and lets `setUp` fill it through a server that runs freely.
 * 2. That server shuts down, and its folder is saved.
 * 3. Each run restores the folder, and starts a new server in lockstep. So even transaction ids and OIDs repeat.
 *    A restart within the run begins with the files that the last server has left.
 *
 * No process of the server exists between two runs.
 */
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { chmodSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { QuorateError } from "@quorate/base";
import { WALL_START_MS } from "../../world/machine-clocks.ts";
import { printToStderr, realProcess, realTimers } from "../platform/real-process.ts";
import { Lockstep } from "./lockstep.ts";
import { PRELOAD_SOURCE } from "./preload/library.ts";
import { findProgram } from "./programs.ts";
import { SavedFolder } from "./saved-folder.ts";
import type { Installation, ServerKind, StartSettings } from "./server-kind.ts";
import { awaitDisconnects, findFreePort } from "./set-up-port.ts";
import { type Program, Workspace } from "./workspace.ts";

/** The real time for a start, a shutdown or `initdb`. */
export const START_MS_MAX = 120_000;
/** The date during `setUp` is just before that of a run, so its rows are in the past, and its TTLs have hardly begun. */
const SET_UP_US = 1000 * (WALL_START_MS - 1);
/** The seeds of runs are higher, or a run would draw the UUIDs of `setUp` again. */
const SET_UP_SEED = 0;
/** The size of `sun_path` on Linux, less the terminator. */
const SOCKET_PATH_BYTES_MAX = 107;
const LOG_POLL_MS = 5;
const READY = /ready to accept connections/iu;

/** One life of the server in a run. */
export interface RunningServer {
  readonly lockstep: Lockstep;
  readonly settings: StartSettings;
  /** Ends it as a kill does. */
  stop(this: void): Promise<void>;
  /** Call it after `stop`. See `LogTail.cutPower`. */
  cutPower(this: void, luck: number): boolean;
}

export class PrivateServer {
  readonly kind: ServerKind;
  readonly #installation: Installation;
  readonly #library: string;
  readonly #refusalPath: string;
  #saved: SavedFolder | null = null;
  #removed: Promise<void> | null = null;

  private constructor(kind: ServerKind, program: string) {
    const workspace = new Workspace(kind.refusesRoot);
    this.kind = kind;
    this.#library = workspace.pathOf("preload.so");
    this.#refusalPath = workspace.pathOf("run", "refusal");
    this.#installation = {
      workspace,
      program,
      dataFolder: workspace.pathOf("data"),
      socketFolder: workspace.pathOf("run"),
      run: (file, args, input = "") => expectSuccess(workspace.start(file, args, { input })),
    };
  }

  static async start(kind: ServerKind, setUp?: (url: string) => unknown): Promise<PrivateServer> {
    const { program, compiler } = findPrograms(kind);
    const server = new PrivateServer(kind, program);
    try {
      await server.#install(compiler);
      await server.#setUp(setUp);
      await server.#tryLockstep();
      return server;
    } catch (cause) {
      const escape = server.describeEscape();
      await server.stop();
      const why = cause instanceof Error ? cause.message : String(cause);
      throw refusal(kind, escape === null ? why : `${why}\nThe server ${escape}`, cause);
    }
  }

  get isStopped(): boolean {
    return this.#removed !== null;
  }

  /** Tells how the latest server has first tried to reach the real world, if it has. */
  describeEscape(): string | null {
    if (!existsSync(this.#refusalPath)) return null;
    return `has tried to ${readFileSync(this.#refusalPath, "utf8")}. ${STAY_INSIDE}`;
  }

  /** The caller settles the lockstep, and so waits for the start. */
  async boot(seed: number, nowUs: number, isRestart: boolean): Promise<RunningServer> {
    const { dataFolder, socketFolder } = this.#installation;
    const control = join(socketFolder, "control");
    const lockstep = new Lockstep(join(socketFolder, this.kind.socketName), nowUs);
    if (this.isStopped) throw new Error("was stopped");
    if (!isRestart) this.#saved!.restore();
    const settings = this.kind.prepareStart(this.#installation);
    await lockstep.listen(control);
    const args = this.kind.listArguments(this.#installation, null);
    const server = this.#launch(args, SET_UP_SEED + 1 + seed, nowUs, { QUORATE_CONTROL: control });
    void server.ended.then((how) => {
      if (how !== null || !lockstep.noteExit()) lockstep.fail(new Error(describeEnd(server, how ?? "has shut down")));
    });
    const stop = async (): Promise<void> => {
      if (!lockstep.isIdle && !lockstep.hasExited) server.kill();
      lockstep.close();
      await server.ended;
    };
    let stopped: Promise<void> | undefined;
    return {
      lockstep,
      settings,
      stop: () => (stopped ??= stop()),
      cutPower: (luck) => lockstep.log.cutPower(dataFolder, this.kind.log, luck),
    };
  }

  stop(): Promise<void> {
    return (this.#removed ??= this.#installation.workspace.remove());
  }

  async #install(compiler: string): Promise<void> {
    const { workspace, dataFolder, socketFolder } = this.#installation;
    if (
      Buffer.byteLength(join(socketFolder, this.kind.socketName)) > SOCKET_PATH_BYTES_MAX ||
      /[\s:,'"]/u.test(socketFolder)
    )
      throw new Error(
        `the server cannot use the folder ${socketFolder}. Set TMPDIR to a short, plain path such as /tmp.`,
      );
    workspace.addFolder(dataFolder);
    workspace.addFolder(socketFolder);
    const source = workspace.pathOf("preload.c");
    writeFileSync(source, PRELOAD_SOURCE);
    await promisify(execFile)(compiler, ["-shared", "-fPIC", "-o", this.#library, source, "-ldl"]).catch(
      (cause: Error) => {
        throw new Error(`the C compiler has failed. ${INSTALL_COMPILER}\n${cause.message}`, { cause });
      },
    );
    chmodSync(this.#library, 0o755);
  }

  async #setUp(setUp: ((url: string) => unknown) | undefined): Promise<void> {
    const { kind } = this;
    const installation = this.#installation;
    const access = { port: await findFreePort(), password: randomUUID() };
    await kind.initialize(installation, access);
    const server = this.#launch(kind.listArguments(installation, access), SET_UP_SEED, SET_UP_US);
    await withLimit(server, awaitReady(server));
    try {
      await setUp?.(kind.urlOf(access));
    } catch (cause) {
      throw new Error(`setUp has failed: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
    }
    // Some tools return before their connection has closed, and would crash at its end by the server.
    if (!(await awaitDisconnects(access.port)))
      printToStderr(
        `start${kind.name}: warning: setUp has left a connection open. The server ends it now, which your driver may report as an uncaught error. Close all connections and pools in setUp.`,
      );
    await withLimit(server, kind.save(installation, server, access));
    await expectSuccess(server);
    this.#saved = new SavedFolder(installation.workspace, installation.dataFolder);
  }

  /** A setting of `setUp` that keeps the server from starting should fail here, and not in each run. */
  async #tryLockstep(): Promise<void> {
    const { lockstep, stop } = await this.boot(0, 1000 * WALL_START_MS, false);
    const limit = realTimers.setTimeout(() => lockstep.fail(new Error("does not start in lockstep")), START_MS_MAX);
    try {
      await lockstep.settleWithoutDelays();
    } catch (cause) {
      throw new Error(`after setUp, the server ${(cause as Error).message}`, { cause });
    } finally {
      realTimers.clearTimeout(limit);
      await stop();
    }
  }

  #launch(args: readonly string[], seed: number, nowUs: number, env: Readonly<Record<string, string>> = {}): Program {
    const { workspace, program } = this.#installation;
    const preload = {
      LD_PRELOAD: this.#library,
      QUORATE_SEED: String(seed),
      QUORATE_NOW_US: String(nowUs),
      QUORATE_FOLDER: workspace.pathOf(),
      QUORATE_REFUSAL: this.#refusalPath,
      QUORATE_LOG: this.kind.log.pattern,
    };
    rmSync(this.#refusalPath, { force: true });
    return workspace.start(program, args, { env: { ...preload, ...env } });
  }
}

const STAY_INSIDE =
  "A simulated database opens no connection, runs no program, and writes only in its own folder. " +
  "Keep all data in the server itself, and move it through your driver.";
const INSTALL_COMPILER = "On Debian or Ubuntu, run: apt-get install gcc libc6-dev";

function findPrograms(kind: ServerKind): { program: string; compiler: string } {
  if (realProcess.platform !== "linux")
    throw refusal(kind, `it needs Linux, and this is ${realProcess.platform}. Run the test in a container.`);
  const program = kind.findProgram();
  const compiler = findProgram(["cc", "gcc", "clang"]);
  if (program === undefined) {
    const advice = `On Debian or Ubuntu, run: apt-get install ${kind.packageName}`;
    throw refusal(kind, `${kind.name} is not installed, or not on the PATH. ${advice}`);
  }
  if (compiler === undefined)
    throw refusal(kind, `it needs a C compiler, but none is on the PATH. ${INSTALL_COMPILER}`);
  return { program, compiler };
}

function refusal({ name }: ServerKind, why: string, cause?: unknown): QuorateError {
  const error = new QuorateError("BAD_OPTION", `start${name}: ${why}`, { outcome: "not-applied" });
  return cause === undefined ? error : Object.assign(error, { cause: (cause as Error).cause ?? cause });
}

function describeEnd(program: Program, how: string): string {
  const log = program.readLog();
  return log === "" ? how : `${how}. Its log ends with:\n${log}`;
}

/** Kills a program that keeps `work` waiting for too long. */
async function withLimit<T>(program: Program, work: Promise<T>): Promise<T> {
  const limit = realTimers.setTimeout(() => program.kill(), START_MS_MAX);
  return work.finally(() => realTimers.clearTimeout(limit));
}

async function expectSuccess(program: Program): Promise<void> {
  const problem = await withLimit(program, program.ended);
  if (problem !== null) throw new Error(`${program.child.spawnfile} ${describeEnd(program, problem)}`);
}

async function awaitReady(server: Program): Promise<void> {
  for (;;) {
    const log = server.readLog();
    // The loader only warns if it cannot map the library.
    if (log.includes("cannot be preloaded"))
      throw new Error("the temporary folder allows no programs. Set TMPDIR to a folder without noexec.");
    if (/monotonic clock: (?!POSIX)/u.test(log))
      throw new Error("this build reads the processor's clock, which cannot be simulated. Use Debian's redis-server.");
    if (READY.test(log)) return;
    const pause = new Promise<undefined>(
      (resolve) => void realTimers.setTimeout(() => resolve(undefined), LOG_POLL_MS),
    );
    const how = await Promise.race([server.ended, pause]);
    if (how !== undefined) throw new Error(`the server ${describeEnd(server, how ?? "has shut down")}`);
  }
}
