/** Real processes for the tests of etcd's API: nodes of Quorate, and etcd itself. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn, type SpawnOptions } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { EtcdClient } from "@quorate/etcd/node";
import { freePorts } from "quorate";
import { BIN, finished } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";

const ETCD_TLS_FLAGS = {
  "cert-file": "pki/server.crt",
  "key-file": "pki/server.key",
  "trusted-ca-file": "pki/ca.crt",
  "client-cert-auth": true,
};

export const bytes = (text: string): Buffer => Buffer.from(text);
export const text = (value: Uint8Array): string => Buffer.from(value).toString();

export function toFlags(options: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(options).map(([name, value]) => `--${name}=${String(value)}`);
}

export async function kill(child: ChildProcess, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
  if (child.exitCode === null && child.signalCode === null && child.kill(signal)) await once(child, "exit");
}

/** A folder, and the processes and clients that end with it. */
export class Testbed {
  readonly folder = mkdtempSync(join(tmpdir(), "quorate-etcd-"));
  /** Kills the last etcd, and waits until it serves again. */
  restartEtcd = (): Promise<void> => Promise.reject(new Error("no etcd was started"));
  readonly #log = openSync(join(this.folder, "log"), "a");
  readonly #cleanUps: (() => unknown)[] = [() => rmSync(this.folder, { recursive: true })];
  #death: Error | null = null;

  constructor(scope: { after(cleanUp: () => Promise<void>): void }) {
    scope.after(async () => {
      for (const cleanUp of this.#cleanUps.toReversed()) await cleanUp();
    });
  }

  defer(cleanUp: () => unknown): void {
    this.#cleanUps.push(cleanUp);
  }

  start(program: string, args: readonly string[], options: SpawnOptions = {}): ChildProcess {
    const child = spawn(program, args, { cwd: this.folder, stdio: ["ignore", this.#log, this.#log], ...options });
    this.defer(() => kill(child));
    return child;
  }

  /** Returns what a program has printed, and throws if it fails. */
  async run(program: string, args: readonly string[], input = ""): Promise<string> {
    const child = this.start(program, args, { stdio: [input === "" ? "ignore" : "pipe", "pipe", "pipe"] });
    child.stdin?.end(input);
    const { code, stdout, stderr } = await finished(child);
    assert.equal(code, 0, stderr + stdout);
    return stdout;
  }

  /** Makes `until` fail at once if the program ends before it is killed. */
  requireAlive(child: ChildProcess): void {
    child.once("exit", (code, signal) => {
      if (child.killed) return;
      const lastLines = this.readLog().trimEnd().split("\n").slice(-3).join("\n");
      this.#death = new Error(`${child.spawnfile} has ended (${signal ?? code}):\n${lastLines}`);
    });
  }

  /** Repeats `attempt` until it does not throw. */
  async until<T>(attempt: () => Promise<T>): Promise<T> {
    for (const patience = AbortSignal.timeout(limitMs(180_000)); ; await delay(100)) {
      try {
        return await attempt();
      } catch (cause) {
        if (this.#death !== null) throw this.#death;
        if (patience.aborted) throw new Error(this.readLog().slice(-6_000), { cause });
      }
    }
  }

  connect(...args: ConstructorParameters<typeof EtcdClient>): EtcdClient {
    const client = new EtcdClient(...args);
    this.defer(() => client.close());
    return client;
  }

  /** Starts one member of etcd, and returns its URL. With `tls`, it takes the certificates of `createEtcdPki`. */
  async startEtcd({ tls = false, name = "etcd" } = {}): Promise<string> {
    const [address, peerAddress] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    const [url, peer] = [`http${tls ? "s" : ""}://${address}`, `http://${peerAddress}`];
    const flags = {
      "listen-client-urls": url,
      "advertise-client-urls": url,
      "listen-peer-urls": peer,
      "initial-advertise-peer-urls": peer,
      "initial-cluster": `default=${peer}`,
      "data-dir": name,
      ...(tls && ETCD_TLS_FLAGS),
    };
    let child = this.start("etcd", toFlags(flags));
    const untilServing = () =>
      this.until(() => this.connect(url, tls ? this.readEtcdPki("client") : {}).call("Range", { key: bytes("a") }));
    this.restartEtcd = async () => {
      await kill(child);
      child = this.start("etcd", toFlags(flags));
      await untilServing();
    };
    await untilServing();
    return url;
  }

  /** Writes an authority into the folder `pki`, a certificate `server`, and one for each name with these extensions. */
  async createEtcdPki(clients: Readonly<Record<string, string>> = { client: "" }, folder = "pki"): Promise<void> {
    mkdirSync(join(this.folder, folder));
    const create = (name: string, ...args: string[]) =>
      this.run("openssl", [
        ..."req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2".split(" "),
        ...["-subj", `/CN=${name}`, "-keyout", `${folder}/${name}.key`, "-out", `${folder}/${name}.crt`, ...args],
      ]);
    await create("ca");
    const signing = ["-CA", `${folder}/ca.crt`, "-CAkey", `${folder}/ca.key`, "-addext", "basicConstraints=CA:FALSE"];
    for (const [name, extension] of Object.entries({ server: "subjectAltName=IP:127.0.0.1", ...clients }))
      await create(name, ...signing, ...(extension === "" ? [] : ["-addext", extension]));
  }

  readEtcdPki(name: string, folder = "pki") {
    const read = (file: string) => readFileSync(join(this.folder, file));
    return { ca: read("pki/ca.crt"), cert: read(`${folder}/${name}.crt`), key: read(`${folder}/${name}.key`) };
  }

  /** What the processes have written. */
  readLog(): string {
    return readFileSync(join(this.folder, "log"), "utf8");
  }

  /** With `tls`, the folder `certs` has the certificates. */
  async startNodes({ count = 3, tls = false, args = [] as readonly string[] } = {}) {
    const addresses = (await freePorts(2 * count)).map((port) => `127.0.0.1:${port}`);
    const endpoints = addresses.splice(0, count);
    const common = toFlags({ cluster: "test", peers: endpoints.map((address, index) => `${index + 1}=${address}`) });
    if (tls) await this.run(process.execPath, [BIN, "certs", ...common]);
    const processes = new Map<number, ChildProcess>();
    const start = async (id: number): Promise<void> => {
      const own = toFlags({ id, data: `data/${id}`, etcd: addresses[id - 1], ...(tls && { tls: `certs/node-${id}` }) });
      const child = this.start(process.execPath, [BIN, "serve", ...common, ...own, ...args], {
        stdio: ["ignore", "pipe", this.#log],
      });
      processes.set(id, child);
      await once(child.stdout!, "readable");
      assert.match(String(child.stdout!.read()), /serves/u, this.readLog());
    };
    await Promise.all(endpoints.map((_, index) => start(index + 1)));
    const urls = addresses.map((address) => `http${tls ? "s" : ""}://${address}`);
    return { endpoints, urls, start, kill: (id: number, signal?: NodeJS.Signals) => kill(processes.get(id)!, signal) };
  }
}
