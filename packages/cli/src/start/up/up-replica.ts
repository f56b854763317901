import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { rename } from "node:fs/promises";
import type { LinkShapes } from "@quorate/net/node";
import { packageFile } from "@quorate/server/package-file";
import { STOPPED_BY_PARENT_VARIABLE } from "../serve/parent-channel.ts";
import { LINKS_VARIABLE } from "../serve/serve.ts";

const COMMAND_FILE = packageFile("bin/quorate.js");
/** Milliseconds after which a replica that does not stop is killed. */
const STOP_TIMEOUT_MS = 5_000;
const NOT_STARTED = "has not started yet";

/** State of a replica's process. */
export type ReplicaState = "runs" | "frozen" | "cut-off" | "ended";

/** Options of {@link UpReplica}. */
export interface UpReplicaOptions {
  readonly id: number;
  /** Where the replica listens, as `host:port`. */
  readonly address: string;
  readonly site: string | undefined;
  readonly data: string;
  /** The arguments of `quorate serve`. */
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Returns the present links to the nodes of other sites. */
  readonly links: () => LinkShapes;
  /** Called when the process has ended, for whatever reason. */
  onEnded(replica: UpReplica, code: number | null, signal: string | null): void;
}

/** A replica that `quorate up` runs as a process of its own. */
export class UpReplica {
  readonly id: number;
  readonly endpoint: string;
  readonly site: string | undefined;
  readonly data: string;
  args: readonly string[];
  readonly #options: UpReplicaOptions;
  process: ChildProcess;
  state: ReplicaState = "runs";
  /** Whether the live page killed the replica, so that its end is not reported as a failure. */
  isKilled = false;
  isReady = false;
  /** The latest reason why the replica does not serve yet. */
  waitsFor: string = NOT_STARTED;
  /** When the replica last made progress, by `performance.now()`. */
  lastProgressAtMs: number = performance.now();

  constructor(options: UpReplicaOptions) {
    this.id = options.id;
    this.endpoint = `ws://${options.address}`;
    this.site = options.site;
    this.data = options.data;
    this.args = options.args;
    this.#options = options;
    this.process = this.#spawn();
  }

  #spawn(): ChildProcess {
    const { env, links, onEnded } = this.#options;
    const child = spawn(process.execPath, [...process.execArgv, COMMAND_FILE, "serve", ...this.args], {
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      env: { ...process.env, ...env, [STOPPED_BY_PARENT_VARIABLE]: "1", [LINKS_VARIABLE]: JSON.stringify(links()) },
    });
    child.on("exit", (code, signal) => {
      this.state = "ended";
      onEnded(this, code, signal);
    });
    return child;
  }

  /**
   * Performs the action of a button on the live page. Returns why the action failed; empty if it
   * succeeded.
   */
  act(action: string): string {
    const { state, process: child } = this;
    if (action === "restart" && state === "ended") {
      this.process = this.#spawn();
      this.state = "runs";
      this.isKilled = false;
      this.isReady = false;
      this.waitsFor = NOT_STARTED;
      this.lastProgressAtMs = performance.now();
    } else if (action === "kill" && state !== "ended") {
      this.isKilled = true;
      child.kill("SIGKILL");
    } else if (action === "freeze" && state === "runs" && child.kill("SIGSTOP")) this.state = "frozen";
    else if (action === "resume" && state === "frozen" && child.kill("SIGCONT")) this.state = "runs";
    else if (action === "cut-off" && state === "runs" && child.send(action)) this.state = "cut-off";
    else if (action === "reconnect" && state === "cut-off" && child.send(action)) this.state = "runs";
    else return `node ${this.id} ${state === "runs" ? "runs" : `is ${state}`}: "${action}" is not possible`;
    return "";
  }

  /** Kills the process, and starts one that joins with an empty folder. The old folder gets another name. */
  async joinAnew(): Promise<void> {
    if (this.act("kill") === "") await once(this.process, "exit");
    await rename(this.data, `${this.data}-superseded-${Date.now()}`);
    if (!this.args.includes("--join")) this.args = [...this.args, "--join"];
    this.act("restart");
  }

  /** Tells the process that a link was cut or mended. */
  updateLinks(): void {
    // If the process has just ended, the message fails, and the next process gets the links at its start.
    if (this.process.connected) this.process.send(this.#options.links(), () => undefined);
  }

  /** Asks the process to stop, and kills it if it still runs after `STOP_TIMEOUT_MS`. */
  async stop(): Promise<void> {
    if (this.state === "ended") return;
    const child = this.process;
    await new Promise<void>((resolve) => {
      child.once("exit", () => resolve());
      if (this.state === "frozen") child.kill("SIGCONT");
      if (child.connected) child.send("stop");
      else child.kill("SIGTERM");
      setTimeout(() => child.kill("SIGKILL"), STOP_TIMEOUT_MS).unref();
    });
  }
}
