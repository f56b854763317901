/** A user's project with this checkout as `quorate`, and the clusters that the examples of one manual presume. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts, startTestCluster, type TestClusterOptions } from "quorate";
import { Testbed } from "../../etcd/servers.ts";
import { BIN, finished } from "../../quorate/command.ts";
import { limitMs } from "../../real-time.ts";
import { ROOT } from "../releases.ts";
import { V8_FLAGS } from "../../v8-flags.ts";
import type { Expectation } from "./expectations.ts";
import { type Program, toJavaScript } from "./programs.ts";

interface Access {
  readonly endpoints: readonly string[];
  readonly token?: string;
  stop?(): Promise<void>;
}

export class Project {
  readonly #bed: Testbed;
  readonly #modules: Readonly<Record<string, string>>;
  readonly #ports = new Map<string, number>();
  #cluster: Promise<Access> | undefined;
  #securedNode: Promise<Access> | undefined;
  #otherClusters: Promise<Access[]> | undefined;

  constructor(scope: ConstructorParameters<typeof Testbed>[0], programs: readonly Program[]) {
    this.#bed = new Testbed(scope);
    mkdirSync(this.#pathOf("node_modules"));
    symlinkSync(ROOT, this.#pathOf("node_modules/quorate"));
    for (const library of ["drizzle-orm", "fast-check", "kysely", "pg", "zod"])
      symlinkSync(join(ROOT, "node_modules", library), this.#pathOf(`node_modules/${library}`));
    const ofClients = programs.filter(({ source }) => !/createNode|processes:|quorate\/paxos/u.test(source));
    this.#modules = Object.assign({}, ...ofClients.map(({ modules }) => modules));
    this.#write(this.#modules);
  }

  /** Runs a program, and checks what it prints. */
  async check(program: Program, expected: Expectation): Promise<void> {
    const { prints = program.prints ?? "", isEndless, needs, findsBug } = expected;
    // Pages have different modules of the same name.
    this.#write(program.modules);
    const cluster = await this.#clusterFor(program, expected);
    const { endpoints, token } = cluster;
    const others = needs === "three clusters" || needs === "four clusters" ? [...(await this.#twoMoreClusters())] : [];
    if (needs === "four clusters") others.push(await this.#startCluster({ cluster: "south", groups: 1 }));
    const sites = [endpoints, ...others.map((other) => other.endpoints)];
    const source = await this.#adapt(program.source, expected, endpoints[0]!.split("//")[1]!);
    const globals = `Object.assign(globalThis, ${JSON.stringify({ endpoints, sites })});`;
    this.#write({ program: `${globals}\n${source}` });
    const child = this.#bed.start(process.execPath, [...V8_FLAGS, "program.mjs", ...(program.args ?? [])], {
      stdio: ["ignore", "pipe", "pipe"],
      env: {
        PATH: process.env["PATH"],
        NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
        QUORATE_ENDPOINTS: endpoints.join(),
        QUORATE_TOKEN: token,
      },
      timeout: limitMs(240_000),
      killSignal: "SIGKILL",
    });
    const ended = finished(child);
    let printed = "";
    child.stdout!.on("data", (text: string) => {
      printed += text;
      if (isEndless && (typeof prints === "string" ? printed.length >= prints.length : prints.test(printed)))
        child.kill();
    });
    const { code, stdout, stderr } = await ended;
    // An idle node still takes CPU time from the examples that follow.
    if (needs === "own cluster" || expected.machines !== undefined) await cluster.stop!();
    if (findsBug !== undefined) {
      assert.match(`${stdout}${stderr}`, findsBug);
      assert.equal(code, 1);
      return;
    }
    assert.ok(code === 0 || (isEndless && child.signalCode === "SIGTERM"), `${stdout}${stderr}`);
    if (typeof prints === "string") assert.equal(stdout, prints, stderr);
    else assert.match(stdout, prints);
    if (/^export const \w+ = (?:room|table|queue)\(/mu.test(program.source))
      await this.#quorate("deploy", "program.ts", "--dry-run", "--force", `--endpoints=${await this.#emptyCluster()}`);
  }

  /** Leaves no address in the program but those of this test. The page of a node stands for a web server. */
  async #adapt(source: string, { prelude = "", edit }: Expectation, nodeAddress: string): Promise<string> {
    if (edit !== undefined) assert.ok(source.includes(edit.from), edit.why);
    let text = `${prelude}\n${edit === undefined ? source : source.replace(edit.from, edit.to)}`
      .replaceAll('connect("127.0.0.1:7401")', "connect()")
      .replaceAll(/(?<!\.)connect\(\)/gu, "connect(globalThis.endpoints)")
      .replaceAll(/\[(?:"[\d.]+:740\d"(?:, )?)+\]/gu, "globalThis.endpoints")
      .replaceAll("10.0.0.7:8080", nodeAddress)
      .replaceAll("10.0.0.7", "127.0.0.1");
    for (const address of text.match(/(?<=")127\.0\.0\.1:7[45]\d\d(?=")/gu) ?? []) {
      if (!this.#ports.has(address)) this.#ports.set(address, (await freePorts(1))[0]!);
      text = text.replace(`"${address}"`, `"127.0.0.1:${this.#ports.get(address)}"`);
    }
    assert.doesNotMatch(toJavaScript(text), /10\.0\.0\.|:7[45]\d\d\b/u);
    const staysConnected = /(?<!\.)connect\(/u.test(text) && !/close\(\)|await using/u.test(text);
    return staysConnected ? `${text}\nprocess.exit();` : text;
  }

  #clusterFor({ modules }: Program, { needs, machines }: Expectation): Promise<Access> {
    if (needs === "tls") return (this.#securedNode ??= this.#startSecuredNode());
    if (machines !== undefined) {
      const exports = Object.entries(machines).map(([name, machine]) => `export const ${name} = ${machine};`);
      this.#write({ presumed: `import { fromReducer, keyed } from "quorate"; ${exports.join("")}` });
      return this.#startClusterWith(["presumed"]);
    }
    if (needs === "own cluster") return this.#startClusterWith(Object.keys(modules));
    return (this.#cluster ??= this.#startClusterWith(Object.keys(this.#modules)));
  }

  #startClusterWith(modules: readonly string[]): Promise<Access> {
    return this.#startCluster({
      machines: modules.filter((name) => name !== "app").map((name) => this.#pathOf(`${name}.mjs`)),
      actors: true,
      groups: 2,
      ...(modules.includes("app") && { app: this.#pathOf("app.ts") }),
    });
  }

  #twoMoreClusters(): Promise<Access[]> {
    const start = (cluster: string) => this.#startCluster({ cluster, allowDeploy: true, groups: 1 });
    return (this.#otherClusters ??= Promise.all(["west", "north"].map(start)));
  }

  async #emptyCluster(): Promise<string> {
    return (await this.#twoMoreClusters())[0]!.endpoints.join();
  }

  async #startCluster(options: TestClusterOptions): Promise<Access> {
    const cluster = await startTestCluster({ nodes: 1, ...options });
    this.#bed.defer(() => cluster.stop());
    return cluster;
  }

  async #startSecuredNode(): Promise<Access> {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const cluster = ["--cluster=prod", `--peers=1=${address}`];
    await this.#quorate("certs", ...cluster);
    for (const name of ["web", "app"])
      cpSync(this.#pathOf("certs/client"), this.#pathOf(`certs/${name}`), { recursive: true });
    const rights = ["--read=greeting", "--read-room=accounts/", "--deploy"];
    const token = (await this.#quorate("token", "add", "web", "--tokens=tokens.json", ...rights)).trim();
    writeFileSync(this.#pathOf("web.token"), token);
    const flags = [
      "--id=1",
      "--data=secured",
      "--tls=certs/node-1",
      "--tokens=tokens.json",
      "--allow-deploy",
      "--groups=1",
    ];
    const node = this.#bed.start(process.execPath, [BIN, "serve", ...cluster, ...flags], {
      stdio: ["ignore", "pipe", "ignore"],
    });
    await once(node.stdout!, "readable");
    const access = [`--endpoints=${address}`, "--tls=certs/web", "--token-file=web.token", "--timeout=1m"];
    if ("app" in this.#modules) await this.#quorate("deploy", "app.ts", ...access);
    return { endpoints: [`wss://${address}`], token };
  }

  #quorate(...args: string[]): Promise<string> {
    return this.#bed.run(process.execPath, [BIN, ...args]);
  }

  #write(modules: Readonly<Record<string, string>>): void {
    for (const [name, source] of Object.entries(modules)) {
      writeFileSync(this.#pathOf(`${name}.ts`), source);
      writeFileSync(this.#pathOf(`${name}.mjs`), toJavaScript(source));
    }
  }

  #pathOf(name: string): string {
    return join(this.#bed.folder, name);
  }
}
