/**
 * The temporary folder of one server, and the programs that run in it.
 *
 * A watchdog, which is a shell in a session of its own, cleans up. It learns the process group of each program on its
 * standard input. That ends with `remove`, or when the test dies in any way. It then kills the group, and deletes the folder.
 */
import { type ChildProcess, spawn } from "node:child_process";
import {
  chmodSync,
  closeSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  writeFileSync,
} from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@quorate/paxos";
import { realProcess } from "../platform/real-process.ts";

/** The watchdog's script. It tries `rm` twice, because a killed process may still create a file during the first attempt. */
const WATCHDOG = `
while read -r line; do group=$line; done
[ -z "$group" ] || kill -9 "-$group"
rm -rf "$1" || { sleep 1; rm -rf "$1"; }`;
const NOBODY = { uid: 65_534, gid: 65_534 };
const ADVICE_FOR_NOBODY =
  ". It refuses root, so it runs as the user nobody. Install it outside root's home, where all users may run it.";
const LOG_BYTES_MAX = 2_000;

export interface Program {
  readonly child: ChildProcess;
  /** Resolves to null after the exit code 0, and otherwise to a text such as "was killed by SIGSEGV". */
  readonly ended: Promise<string | null>;
  /** Returns the end of its output, until the next program starts. */
  readLog(): string;
  /** Kills it with all its children. */
  kill(): void;
}

interface Launch {
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string;
}

export class Workspace {
  /** Without symbolic links, so that it begins each path that the server derives from its working directory. */
  readonly #folder = realpathSync(mkdtempSync(join(tmpdir(), "quorate-db-")));
  readonly #user: typeof NOBODY | undefined;
  readonly #watchdog: ChildProcess;
  readonly #removed: Promise<string | null>;
  #running: Program | null = null;

  constructor(refusesRoot: boolean) {
    this.#user = refusesRoot && realProcess.getuid!() === 0 ? NOBODY : undefined;
    this.#watchdog = spawn("/bin/sh", ["-c", WATCHDOG, "quorate-watchdog", this.#folder], {
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    this.#removed = awaitEnd(this.#watchdog);
    this.#watchdog.unref();
    // A broken pipe means that the watchdog was killed, which `remove` reports.
    (this.#watchdog.stdin as Socket).on("error", () => undefined).unref();
    if (this.#user !== undefined) chmodSync(this.#folder, 0o711);
  }

  pathOf(...names: readonly string[]): string {
    return join(this.#folder, ...names);
  }

  /** Lets the server's user own a file. */
  handOver(path: string): void {
    if (this.#user !== undefined) lchownSync(path, this.#user.uid, this.#user.gid);
  }

  addFolder(path: string): void {
    mkdirSync(path, { mode: 0o700 });
    this.handOver(path);
  }

  addFile(path: string, content: string | Uint8Array): void {
    writeFileSync(path, content, { mode: 0o600 });
    this.handOver(path);
  }

  /** Starts a program as the server's user. It sees none of the test's variables, such as `PGHOST`. */
  start(file: string, args: readonly string[], { env, input }: Launch): Program {
    must(this.#running === null, "the watchdog knows the only running program");
    // A pipe would fill up while a synchronous `setUp` blocks the event loop.
    const logPath = this.pathOf("log");
    const log = openSync(logPath, "w");
    const child = spawn(file, args, {
      ...this.#user,
      // All children inherit the last pipe, so `ended` waits for them too.
      stdio: ["pipe", log, log, "pipe"],
      cwd: this.#folder,
      env: { PATH: realProcess.env["PATH"], TZ: "UTC", LC_ALL: "C", ...env },
      detached: true,
    });
    closeSync(log);
    // A broken pipe means that the program has ended, which `ended` reports.
    child.stdin!.on("error", () => undefined).end(input);
    (child.stdio[3] as Socket).resume();
    const program: Program = {
      child,
      ended: awaitEnd(child, this.#user === undefined ? "" : ADVICE_FOR_NOBODY).finally(() => this.#watch(null)),
      readLog: () => readFileSync(logPath).subarray(-LOG_BYTES_MAX).toString().trim(),
      kill: () => killGroup(child),
    };
    // A killed server leaves its children behind.
    child.on("exit", (_code, signal) => signal !== null && killGroup(child));
    this.#watch(program);
    return program;
  }

  async remove(): Promise<void> {
    const running = this.#running;
    running?.kill();
    await running?.ended;
    this.#watchdog.ref();
    this.#watchdog.stdin!.end();
    const problem = await this.#removed;
    if (problem !== null)
      throw new Error(`The shell that removes ${this.#folder} ${problem}. Remove the folder yourself.`);
  }

  #watch(program: Program | null): void {
    this.#running = program;
    this.#watchdog.stdin!.write(`${program?.child.pid ?? ""}\n`);
  }
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) realProcess.kill(-pid, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

function awaitEnd(child: ChildProcess, adviceIfDenied = ""): Promise<string | null> {
  return new Promise((resolve) => {
    child.on("error", ({ code, message }: NodeJS.ErrnoException) =>
      resolve(`could not start (${message})${code === "EACCES" ? adviceIfDenied : ""}`),
    );
    child.on("close", (code, signal) => {
      if (signal !== null) resolve(`was killed by ${signal}`);
      else resolve(code === 0 ? null : `has exited with the code ${code}`);
    });
  });
}
