import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { STOPPED_BY_PARENT_VARIABLE, type ServeNotice } from "@quorate/cli/parent-channel";
import { packageFile } from "@quorate/server/package-file";
import { inheritedFlags } from "./node-flags.ts";

/** Options of {@link NodeProcess}. */
export interface NodeProcessOptions {
  readonly cluster: string;
  readonly node: number;
  /** The folder that gets the data folder of the node. */
  readonly folder: string;
  /** The addresses of the nodes, by id. */
  readonly peers: ReadonlyMap<number, string>;
  /** Files that export state machines. */
  readonly machines: readonly (string | URL)[];
  /** More arguments of `quorate serve`. */
  readonly arguments: readonly string[];
}

/** A node in a process of its own. It stops when this process ends. */
export class NodeProcess {
  readonly #node: number;
  readonly #child: ChildProcess;

  constructor({ cluster, node, folder, peers, machines, arguments: more }: NodeProcessOptions) {
    const serveArguments = [
      "serve",
      ...["--cluster", cluster, "--id", String(node), "--data", join(folder, String(node))],
      ...["--peers", [...peers].map(([id, address]) => `${id}=${address}`).join(",")],
      ...machines.flatMap((file) => ["--machine", file instanceof URL ? fileURLToPath(file) : file]),
      ...more,
    ];
    // Pass on the Node.js options of this process, such as loaders, only if the node imports files of
    // the caller.
    const nodeOptions = machines.length === 0 ? [] : inheritedFlags(process.execArgv);
    this.#node = node;
    this.#child = spawn(process.execPath, [...nodeOptions, packageFile("bin/quorate.js"), ...serveArguments], {
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      env: { ...process.env, [STOPPED_BY_PARENT_VARIABLE]: "1" },
    });
  }

  /** The process id. */
  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** Resolves once the node serves. Must be called when the process has just been started. */
  untilServing(): Promise<void> {
    const child = this.#child;
    return new Promise((resolve, reject) => {
      child.on("message", (message) => {
        const notice = message as ServeNotice;
        if (notice.kind === "ready") resolve();
        if (notice.kind === "failed") reject(new Error(`node ${this.#node} cannot start: ${notice.message}`));
      });
      child.on("exit", (code, signal) =>
        reject(new Error(`node ${this.#node} stopped (${signal ?? code}) before it was ready`)),
      );
    });
  }

  /** Kills the process with SIGKILL, as in a crash. Resolves once it has ended. */
  kill(): Promise<void> {
    return this.#end((child) => child.kill("SIGKILL"));
  }

  /** Stops the node cleanly. Resolves once its process has ended. */
  stop(): Promise<void> {
    return this.#end((child) => (child.connected ? child.send("stop") : child.kill("SIGKILL")));
  }

  async #end(endProcess: (child: ChildProcess) => void): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exited = once(this.#child, "exit");
    endProcess(this.#child);
    await exited;
  }
}
