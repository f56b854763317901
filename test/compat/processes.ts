import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { quorate } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";
import type { Release } from "./releases.ts";

/** The nodes of one cluster as processes. Each may run another release. */
export class Processes {
  readonly endpoints: readonly string[];
  /** What all nodes have logged. */
  log = "";
  /** Rejects when a node ends by itself. */
  readonly crashed: Promise<never>;
  readonly #folder: string;
  readonly #flags: readonly string[];
  readonly #running = new Map<number, ChildProcess>();
  readonly #releases = new Map<number, Release>();
  #onCrash: (error: Error) => void = () => undefined;

  constructor(folder: string, ports: readonly number[], flags: readonly string[]) {
    this.#folder = folder;
    this.#flags = flags;
    this.endpoints = ports.map((port) => `127.0.0.1:${port}`);
    this.crashed = new Promise((_, reject) => (this.#onCrash = reject));
  }

  /** Resolves when the node serves. */
  async start(id: number, release: Release): Promise<void> {
    const peers = this.endpoints.map((endpoint, index) => `${index + 1}=${endpoint}`).join(",");
    const args = ["serve", "--id", String(id), "--data", join(this.#folder, String(id)), "--peers", peers];
    const child = spawn(process.execPath, [release.bin, ...args, "--machine", release.machines, ...this.#flags]);
    this.#running.set(id, child);
    this.#releases.set(id, release);
    let log = "";
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      log += text;
      this.log += text;
    });
    child.once("close", (code, signal) => {
      if (this.#running.get(id) !== child) return;
      this.#running.delete(id);
      this.#onCrash(new Error(`node ${id} of ${release.name} ended with ${code ?? signal}:\n${log.slice(-2000)}`));
    });
    await Promise.race([once(child.stdout, "data"), this.crashed]);
  }

  async stop(id: number, signal: NodeJS.Signals): Promise<void> {
    const child = this.#running.get(id)!;
    this.#running.delete(id);
    child.kill(signal);
    const [code] = await once(child, "close");
    if (signal !== "SIGKILL") assert.equal(code, 0, `node ${id} did not stop in good order:\n${this.log.slice(-2000)}`);
  }

  /** Returns the release with which each node was last started, in the order of `endpoints`. */
  listReleases(): Release[] {
    return this.endpoints.map((_, index) => this.#releases.get(index + 1)!);
  }

  /** Returns the paths of the files of a node's log. */
  listSegments(id: number): string[] {
    const folder = join(this.#folder, String(id), "wal");
    return readdirSync(folder).flatMap((name) => (name.endsWith(".seg") ? join(folder, name) : []));
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((id) => this.stop(id, "SIGKILL")));
  }

  /** Runs a command of `release` against the cluster, and returns its output. */
  async run(release: Release, ...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await quorate(args, { QUORATE_ENDPOINTS: this.endpoints.join(",") }, release.bin);
    assert.equal(code, 0, `quorate ${args.join(" ")} of ${release.name}\n${stdout}${stderr}`);
    return stdout;
  }
}

/** Polls another process. Fails if that takes minutes. */
export async function until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
  const limit = AbortSignal.timeout(limitMs(120_000));
  while (!(await isTrue())) {
    assert.ok(!limit.aborted, `waited in vain until ${what}`);
    await setTimeout(20, undefined, { ref: false });
  }
}
