import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { STOPPED_BY_PARENT_VARIABLE } from "../../packages/cli/src/start/serve/parent-channel.ts";
import { freePorts } from "../../packages/quorate/src/free-ports.ts";
import { cpuMicros } from "../cpu-time.ts";
import { bytesIn } from "../folder-size.ts";
import { residentMiB } from "../resident-memory.ts";

const PROBE_FILE = fileURLToPath(new URL("probe.cjs", import.meta.url));
const DROP_CACHE = 'for file in "$0"/*/snapshot/*.snap; do dd if="$file" iflag=nocache count=0 2>/dev/null; done; true';

export interface CappedOptions {
  /** A built checkout of Quorate. */
  readonly checkout: string;
  readonly folder: string;
  readonly nodes: number;
  readonly limits: Readonly<Record<string, number>>;
  /** The operating system refuses a node more memory than this, in KiB. Linux only. */
  readonly cap: number | "unlimited";
}

/** Nodes under `ulimit -d`, with a probe for their reads. The figures are sums over all nodes. */
export class CappedCluster implements AsyncDisposable {
  readonly endpoints: readonly string[];
  readonly folder: string;
  readonly #options: CappedOptions;
  #children: ChildProcess[] = [];

  private constructor(options: CappedOptions, ports: readonly number[]) {
    this.#options = options;
    this.folder = mkdtempSync(join(resolve(options.folder), "quorate-test-disk-"));
    this.endpoints = ports.map((port) => `127.0.0.1:${port}`);
  }

  static async create(options: CappedOptions): Promise<CappedCluster> {
    return new CappedCluster(options, await freePorts(options.nodes));
  }

  async start(): Promise<void> {
    this.#children = this.endpoints.map((_endpoint, index) => this.#spawn(index + 1));
    await Promise.all(this.#children.map((child) => nextMessage(child, "ready")));
  }

  /** @param how - `stop` lets the nodes save their changes. */
  async end(how: "stop" | "kill"): Promise<void> {
    const running = this.#children.splice(0).filter(isRunning);
    const exits = running.map((child) => once(child, "exit"));
    for (const child of running) {
      if (how === "stop") child.send("stop");
      else child.kill("SIGKILL");
    }
    await Promise.all(exits);
  }

  get cpuMicros(): number {
    return this.#sum((pid) => cpuMicros(pid) ?? NaN);
  }

  get residentMiB(): number {
    return this.#sum(residentMiB);
  }

  get writtenBytes(): number {
    return this.#sum((pid) => Number(/^write_bytes: (\d+)/mu.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]));
  }

  /** The size of the snapshots, without the space that is reserved for the next ones. */
  get snapshotBytes(): number {
    const folders = this.endpoints.map((_endpoint, index) => join(this.folder, String(index + 1), "snapshot"));
    return folders.reduce((sum, folder) => sum + bytesIn(folder, ".snap"), 0);
  }

  /** Returns the bytes that the nodes have read from snapshots. Each such read takes `delayMs` longer from now on. */
  async probe(delayMs?: number): Promise<number> {
    const answers = this.#children.map((child) => nextMessage(child, "probe"));
    for (const child of this.#children) child.send({ probe: { delayMs } });
    return (await Promise.all(answers)).reduce((sum, { readBytes }) => sum + Number(readBytes), 0);
  }

  /** Drops the snapshots from the page cache, which the cap does not limit. */
  async dropCache(): Promise<void> {
    await promisify(execFile)("sh", ["-c", DROP_CACHE, this.folder]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end("kill");
    rmSync(this.folder, { recursive: true });
  }

  #sum(valueOf: (pid: number) => number): number {
    const ended = this.#children.findIndex((child) => !isRunning(child));
    if (ended >= 0) throw new Error(`node ${ended + 1} has ended by itself`);
    return this.#children.reduce((sum, { pid }) => sum + valueOf(pid!), 0);
  }

  #spawn(node: number): ChildProcess {
    const { checkout, limits, cap } = this.#options;
    const command = [
      ...[process.execPath, "--require", PROBE_FILE, join(checkout, "bin/quorate.js"), "serve"],
      ...["--cluster", "bench", "--id", String(node), "--data", join(this.folder, String(node))],
      ...["--peers", this.endpoints.map((endpoint, index) => `${index + 1}=${endpoint}`).join(",")],
      ...["--machine", join(checkout, "bench/values-machine.mjs")],
      ...Object.entries(limits).flatMap(([name, value]) => ["--limit", `${name}=${value}`]),
    ];
    return spawn("sh", ["-c", `ulimit -d ${cap} && exec "$@"`, "sh", ...command], {
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      env: { ...process.env, [STOPPED_BY_PARENT_VARIABLE]: "1" },
    });
  }
}

function isRunning({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode === null && signalCode === null;
}

function nextMessage(child: ChildProcess, kind: string): Promise<Readonly<Record<string, unknown>>> {
  return new Promise((settle, reject) => {
    const onExit = (code: number | null, signal: string | null): void =>
      reject(new Error(`a node has ended (${signal ?? code})`));
    const onMessage = (message: Readonly<Record<string, unknown>>): void => {
      if (message["kind"] !== kind) return;
      child.off("message", onMessage).off("exit", onExit);
      settle(message);
    };
    child.on("message", onMessage).on("exit", onExit);
  });
}
