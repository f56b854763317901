import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { freePorts } from "quorate";

const SERVER = fileURLToPath(new URL("../../examples/ledger/server.mjs", import.meta.url));

/** One process of `examples/ledger`, and its successors. */
export class Instance {
  readonly url: string;
  isServing: boolean = false;
  readonly #data: string;
  readonly #flags: readonly string[];
  #child!: ChildProcess;
  #exit!: Promise<unknown[]>;

  constructor(id: number, port: number, peers: string) {
    this.url = `http://127.0.0.1:${port}`;
    this.#data = mkdtempSync(join(tmpdir(), "quorate-ledger-"));
    this.#flags = ["--id", String(id), "--port", String(port), "--peers", peers, "--data", this.#data];
  }

  async start(...flags: string[]): Promise<void> {
    const child = spawn(process.execPath, [SERVER, ...this.#flags, ...flags]);
    this.#child = child;
    this.#exit = once(child, "close");
    let errors = "";
    child.stderr.on("data", (chunk: Buffer) => (errors += chunk.toString()));
    const [first] = await Promise.race([once(child.stdout, "data") as Promise<unknown[]>, this.#exit]);
    assert.match(String(first), /serves/u, errors);
    this.isServing = true;
  }

  /** Returns the exit code. */
  async stop(signal: NodeJS.Signals): Promise<unknown> {
    this.isServing = false;
    this.#child.kill(signal);
    return (await this.#exit)[0];
  }

  wipe(): void {
    rmSync(this.#data, { recursive: true, force: true });
  }

  async get<T>(path: string): Promise<T> {
    return (await (await fetch(this.url + path)).json()) as T;
  }

  /** Returns the HTTP status; 503 also if the connection fails. */
  async transfer(id: string, body: string): Promise<number> {
    try {
      const response = await fetch(`${this.url}/transfers/${id}`, { method: "PUT", body });
      await response.text();
      return response.status;
    } catch (error) {
      if (error instanceof TypeError && error.cause !== undefined) return 503;
      throw error;
    }
  }
}

export async function startInstances(t: TestContext): Promise<readonly Instance[]> {
  const ports = await freePorts(6);
  const peers = ports.slice(3).map((port) => `127.0.0.1:${port}`);
  const instances = [1, 2, 3].map((id) => new Instance(id, ports[id - 1]!, peers.join()));
  t.after(async () => {
    await Promise.all(instances.map((instance) => instance.stop("SIGKILL")));
    for (const instance of instances) instance.wipe();
  });
  await Promise.all(instances.map((instance) => instance.start()));
  return instances;
}
