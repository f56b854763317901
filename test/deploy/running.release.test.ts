import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { freePorts } from "quorate";
import { parse, parseAllDocuments } from "yaml";
import { BIN, type Ended, finished } from "../quorate/command.ts";
import { limitText } from "../real-time.ts";
import { readExample } from "./files.ts";

type Environment = Readonly<Record<string, string>>;

/** A container of an example. */
interface Container {
  /** Its name and port in the addresses of the example, such as `node1:7401`. */
  readonly address: string;
  readonly command: readonly string[];
  readonly env: Environment;
  /** The folder that it sees at each path. */
  readonly mounts: Environment;
}

/**
 * Runs commands as containers would run them, but as processes on this machine. Names of containers
 * and paths become ports and folders of this machine.
 */
class Machine {
  readonly folder: string = mkdtempSync(join(tmpdir(), "quorate-deploy-"));
  readonly #addresses: ReadonlyMap<string, string>;
  readonly #started: ChildProcess[] = [];
  /** What all containers have written to standard error. */
  log = "";

  private constructor(addresses: ReadonlyMap<string, string>) {
    this.#addresses = addresses;
    mkdirSync(join(this.folder, "bin"));
    symlinkSync(BIN, join(this.folder, "bin/quorate"));
    // All files belong to the user who runs this test.
    symlinkSync("/bin/true", join(this.folder, "bin/chown"));
  }

  static async create(addresses: readonly string[]): Promise<Machine> {
    const ports = await freePorts(addresses.length);
    return new Machine(new Map(addresses.map((address, index) => [address, `localhost:${ports[index]}`])));
  }

  /** Returns the folder of this machine that stands for a volume. */
  volume(name: string): string {
    const folder = join(this.folder, "volumes", name);
    mkdirSync(folder, { recursive: true });
    return folder;
  }

  start({ address, command, env, mounts }: Container): ChildProcess {
    const local = (text: string): string => {
      let result = text.replace("0.0.0.0:7401", this.#addresses.get(address) ?? "");
      for (const [name, place] of this.#addresses) result = result.replaceAll(name, place);
      for (const [path, folder] of Object.entries(mounts)) {
        // Only where the path begins, not inside of another one.
        result = result.replaceAll(new RegExp(`(?<!\\w)${path}\\b`, "gu"), folder);
      }
      return result;
    };
    const localEnv = Object.fromEntries(Object.entries(env).map(([name, value]) => [name, local(value)]));
    const PATH = `${join(this.folder, "bin")}:${dirname(process.execPath)}:${process.env["PATH"]}`;
    const [program, ...args] = command.map(local);
    const child = spawn(program!, args, { env: { ...localEnv, PATH }, stdio: ["ignore", "pipe", "pipe"] });
    child.stderr!.setEncoding("utf8").on("data", (text: string) => (this.log += text));
    this.#started.push(child);
    return child;
  }

  run(container: Container): Promise<Ended> {
    return finished(this.start(container));
  }

  async stop(): Promise<void> {
    for (const child of this.#started) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      child.kill("SIGKILL");
      await once(child, "exit");
    }
    rmSync(this.folder, { recursive: true });
  }
}

/**
 * Starts all nodes. Waits until the first one answers its operator, and checks that a client
 * without a token is refused.
 *
 * @param tls - where the first one finds its certificates.
 */
async function formCluster(machine: Machine, nodes: readonly Container[], tls: string): Promise<void> {
  for (const node of nodes) machine.start(node);
  const first = nodes[0]!;
  const wait = ["quorate", "member", "wait", "1", "--timeout", limitText(60), "--tls", tls];
  const asked = await machine.run({ ...first, command: wait });
  assert.equal(asked.code, 0, machine.log);
  const stranger = {
    QUORATE_ENDPOINTS: `wss://${first.env["QUORATE_ENDPOINTS"]!.replaceAll(",", ",wss://")}`,
    NODE_EXTRA_CA_CERTS: `${tls}/ca.crt`,
  };
  const refused = await machine.run({ ...first, env: stranger, command: ["quorate", "kv", "get", "a"] });
  assert.match(refused.stderr, /a token or a certificate is needed here/u);
}

interface ComposeService {
  readonly environment: Environment;
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly healthcheck: { readonly test: readonly string[] };
  readonly volumes: readonly string[];
}

test("the services of the compose file form a healthy cluster that refuses strangers", async () => {
  const { services } = parse(readExample("compose.yaml"), { merge: true }) as {
    services: Readonly<Record<string, ComposeService>>;
  };
  const { secrets, ...nodes } = services;
  const imageEnv = Object.fromEntries(
    [...readExample("Dockerfile").matchAll(/^ENV (\w+)=(.*)$/gmu)].map(([, name, value]) => [name, value]),
  ) as Environment;
  const machine = await Machine.create(Object.keys(nodes).map((name) => `${name}:7401`));
  try {
    const container = (name: string, service: ComposeService, command: readonly string[]): Container => {
      const mounts = service.volumes.map((volume) => {
        const [source, target] = volume.split(":");
        return [target!, machine.volume(source!)] as const;
      });
      const env = { ...imageEnv, ...service.environment };
      return { address: `${name}:7401`, command, env, mounts: Object.fromEntries(mounts) };
    };
    // A volume that a container sees inside of another one.
    for (const volume of secrets!.volumes) {
      const [source, path] = volume.split(":");
      if (path !== "/data") symlinkSync(machine.volume(source!), join(machine.volume("authority"), basename(path!)));
    }
    const script = [...secrets!.entrypoint!, ...secrets!.command!].map((text) => text.replaceAll("$$", "$"));
    // It runs at each start of the cluster.
    for (let start = 1; start <= 2; start++) {
      const made = await machine.run(container("secrets", secrets!, script));
      assert.equal(made.code, 0, made.stderr);
    }
    const containers = Object.entries(nodes).map(([name, service]) => container(name, service, ["quorate", "serve"]));
    await formCluster(machine, containers, "/tls");
    for (const [name, service] of Object.entries(nodes)) {
      const [, ...check] = service.healthcheck.test;
      const checked = container(
        name,
        service,
        check.map((text) => text.replace("127.0.0.1:7401", `${name}:7401`)),
      );
      while ((await machine.run(checked)).code !== 0);
    }
  } finally {
    await machine.stop();
  }
});

interface PodSpec {
  readonly containers: readonly [
    {
      readonly command: readonly string[];
      readonly env: readonly { readonly name: string; readonly value: string }[];
      readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
    },
  ];
  readonly volumes: readonly {
    readonly name: string;
    readonly projected?: {
      readonly sources: readonly {
        readonly secret: { readonly name: string; readonly items: readonly { key: string; path: string }[] };
      }[];
    };
  }[];
}

test("the pods of the StatefulSet form a cluster that refuses strangers", async () => {
  const resources = parseAllDocuments(readExample("kubernetes.yaml")).map(
    (document) => document.toJS() as { kind: string; spec: { template: { spec: PodSpec } } },
  );
  const { containers, volumes } = resources.find(({ kind }) => kind === "StatefulSet")!.spec.template.spec;
  const { command, env, volumeMounts } = containers[0];
  const pods = ["quorate-0", "quorate-1", "quorate-2"];
  const machine = await Machine.create(pods.map((pod) => `${pod}.quorate:7401`));
  try {
    const settings = Object.fromEntries(env.map(({ name, value }) => [name, value]));
    const operator: Container = {
      address: "",
      command: [],
      env: settings,
      mounts: { "/tokens": machine.volume("tokens") },
    };
    const certs = join(machine.folder, "certs");
    const made = ["quorate", "certs", "--cluster", "prod", "--peers", settings["QUORATE_PEERS"]!, "--folder", certs];
    assert.equal((await machine.run({ ...operator, command: made })).code, 0);
    assert.equal(
      (await machine.run({ ...operator, command: ["quorate", "token", "add", "app", "--read", ""] })).code,
      0,
    );
    for (const { secret } of volumes.find(({ name }) => name === "tls")!.projected!.sources) {
      for (const { key, path } of secret.items) {
        const mounted = join(machine.volume("tls"), path);
        mkdirSync(dirname(mounted), { recursive: true });
        copyFileSync(join(certs, secret.name.replace("quorate-", ""), key), mounted);
      }
    }
    const nodes = pods.map((pod): Container => {
      const folder = (volume: string): string => machine.volume(volume === "data" ? `data-${pod}` : volume);
      const mounts = Object.fromEntries(volumeMounts.map(({ name, mountPath }) => [mountPath, folder(name)]));
      return { address: `${pod}.quorate:7401`, command, env: { ...settings, HOSTNAME: pod }, mounts };
    });
    await formCluster(machine, nodes, "/tls/node-1");
  } finally {
    await machine.stop();
  }
});
