/**
 * `npm run test:etcd [-- PATTERN]` runs etcd's own integration tests against Quorate. It needs Debian's golang-go and
 * golang-etcd-server-dev. An overlay makes them ask this process for their clusters, and for the faults of the members.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { At } from "@quorate/machine";
import { freePorts } from "quorate";
import { EtcdStore } from "../../../packages/kv/src/etcd/etcd-store.ts";
import { BIN, finished } from "../../quorate/command.ts";
import { limitMs, limitText } from "../../real-time.ts";
import { LEFT_OUT } from "./left-out.ts";
import { Member } from "./member.ts";
import { REPEATED } from "./repeated.ts";

const GOPATH = "/usr/share/gocode";
const SOURCE = join(GOPATH, "src/go.etcd.io/etcd");
const PACKAGES = ["integration", "clientv3/integration"];
/** The functions of etcd's `cluster.go` that quorate.go replaces. */
const REPLACED =
  /^func (\(c \*cluster\) (?=Launch|waitLeader)|\(m \*member\) (?=(?:Stop|Terminate|Restart|WaitOK|Pause|Resume|\w+Connections|\w+lackhole|\w+Partition)\()|(?=NewClusterByConfig))/gmu;
/** etcd's tests shorten its election timeout to 100 ms, and sleep for multiples of it. Our nodes keep their defaults. */
const [SHORT_ELECTION, DEFAULT_ELECTION] = ["electionTicks = 10\n", "electionTicks = 100\n"];
/** The tests spend most of their time waiting. */
const TESTS_AT_ONCE = 3;

/** Many tests expect literal revisions. */
function numberDensely(): void {
  const { apply, expireLeases } = Object.getOwnPropertyDescriptors(EtcdStore.prototype);
  const next = (store: EtcdStore, at: At): At => ({ ...at, revision: store.revision + 1 });
  EtcdStore.prototype.apply = function (command, at) {
    const dense = command.kind === "open" ? { ...at, revision: 1 } : next(this, at);
    return apply.value!.call(this, command, command.kind === "grant" ? at : dense);
  };
  EtcdStore.prototype.expireLeases = function (at) {
    expireLeases.value!.call(this, next(this, at));
  };
}

/** Writes the files that replace or join etcd's, and returns the path of their list. */
function writeOverlay(): string {
  const Replace = {
    [join(SOURCE, "integration/quorate.go")]: fileURLToPath(new URL("quorate.go", import.meta.url)),
  };
  for (const file of ["integration/cluster.go", "clientv3/integration/kv_test.go"]) {
    const [original, changed] = [join(SOURCE, file), join(folder, basename(file))];
    const text = readFileSync(original, "utf8");
    assert.ok(text.includes(SHORT_ELECTION), `${file} sets the election timeout`);
    writeFileSync(changed, text.replace(REPLACED, "func $1ofEtcd").replace(SHORT_ELECTION, DEFAULT_ELECTION));
    Replace[original] = changed;
  }
  writeFileSync(join(folder, "overlay.json"), JSON.stringify({ Replace }));
  return join(folder, "overlay.json");
}

function compile(name: string): string {
  const [program, env] = [join(folder, name.replace("/", "-")), { ...process.env, GOPATH, GO111MODULE: "off" }];
  const args = ["test", "-c", "-vet=off", "-overlay", overlay, "-o", program];
  execFileSync("go", args, { cwd: join(SOURCE, name), env, stdio: "inherit" });
  return program;
}

/** The members of one test, and the server that takes its requests. */
class Clusters {
  readonly #data = mkdtempSync(join(folder, "data-"));
  readonly #members = new Map<string, Member>();
  readonly server = createServer(({ url }, response) => {
    const { pathname, searchParams } = new URL(url!, "http://test");
    this.#act(pathname.slice(1), searchParams).then(
      (answer) => response.end(`${answer ?? ""}`),
      (error) => response.writeHead(500).end(String(error)),
    );
  });

  async #act(action: string, parameters: URLSearchParams): Promise<string | number | undefined> {
    const members = parameters.getAll("member").map((address) => this.#members.get(address)!);
    if (action === "create") return this.#create(Object.fromEntries(parameters));
    return action === "untilLeader" ? untilLeader(members) : members[0]![action]();
  }

  async #create({ size, ...certificates }: Record<string, string>): Promise<string> {
    const data = mkdtempSync(join(this.#data, "cluster-"));
    const ports = await freePorts(3 * Number(size));
    const peers = new Map(ports.splice(0, Number(size)).map((port, index) => [index + 1, `127.0.0.1:${port}`]));
    const hasTls = "etcdCa" in certificates;
    const list = [...peers].map((peer) => peer.join("=")).join();
    if (hasTls)
      await finished(spawn(process.execPath, [BIN, "certs", "--cluster=test", `--peers=${list}`], { cwd: data }));
    const common = {
      cluster: "test",
      peers,
      limits: { segmentBytes: 8 << 20 },
      onWaiting: () => undefined,
      ...certificates,
    };
    const members = [...peers.keys()].map((id) => {
      const own = { id, data: join(data, `${id}`), ...(hasTls && { tls: join(data, `certs/node-${id}`) }) };
      return new Member({ ...common, ...own }, { inner: ports.pop()!, outer: ports.pop()! });
    });
    for (const member of members) this.#members.set(member.address, member);
    await Promise.all(members.map((member) => member.start().then(() => member.untilReady())));
    // By then, each node has opened the store for etcd's clients.
    while (members.some(({ node }) => node!.status().etcdProblem !== "")) await delay(10);
    await untilLeader(members);
    return members.map(({ address }) => address).join();
  }

  async close(): Promise<void> {
    this.server.close();
    this.server.closeAllConnections();
    await Promise.all([...this.#members.values()].map((member) => member.stop()));
    rmSync(this.#data, { recursive: true });
  }
}

/** Returns the index of the one of `members` that all running ones follow. */
async function untilLeader(members: readonly Member[]): Promise<number> {
  for (const patience = AbortSignal.timeout(limitMs(60_000)); ; await delay(20, null, { signal: patience })) {
    const states = members.map(({ node }) => node?.replica.state());
    const index = states.findIndex((state) => (state?.openBallot ?? 0) !== 0);
    if (index >= 0 && states.every((state) => state === undefined || state.leader === states[index]!.leader))
      return index;
  }
}

interface Result {
  readonly outcome: "passed" | "skipped" | "failed";
  /** What the test has printed, unless it has passed. */
  readonly output: string;
}

async function runTest({ name, program, test }: (typeof tests)[number]): Promise<Result> {
  const clusters = new Clusters();
  await once(clusters.server.listen(0, "127.0.0.1"), "listening");
  const env = {
    ...process.env,
    QUORATE_CLUSTERS: `http://127.0.0.1:${(clusters.server.address() as AddressInfo).port}`,
  };
  const args = ["-test.v", `-test.timeout=${limitText(180)}`, `-test.run=^${test}$`];
  const { stdout, stderr } = await finished(spawn(program, args, { cwd: join(SOURCE, name), env }));
  await clusters.close();
  const complaints = (stdout + stderr).split("\n").filter((line) => !line.startsWith('{"level"'));
  const verdict = new RegExp(`^--- (PASS|SKIP): ${test} `, "mu").exec(stdout)?.[1];
  if (verdict === "PASS") return { outcome: "passed", output: "" };
  return { outcome: verdict === "SKIP" ? "skipped" : "failed", output: `\n${complaints.join("\n").slice(0, 1_500)}` };
}

numberDensely();
const folder = mkdtempSync(join(tmpdir(), "quorate-etcd-tests-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const overlay = writeOverlay();
const tests = PACKAGES.flatMap((name) => {
  const program = compile(name);
  const listed = execFileSync(program, ["-test.list=^Test"], { cwd: join(SOURCE, name), encoding: "utf8" });
  return listed.match(/^Test\w+/gmu)!.map((test) => ({ name, program, test }));
});
assert.deepEqual(
  [...LEFT_OUT.keys(), ...REPEATED.keys()].filter((left) => tests.every(({ test }) => test !== left)),
  [],
  "these are no tests",
);
const chosen = tests.filter(({ test }) => new RegExp(process.argv[2] ?? "", "u").test(test));
const waiting = chosen.filter(({ test }) => !LEFT_OUT.has(test));
const counts = { passed: 0, skipped: 0, failed: 0, "left out": chosen.length - waiting.length };
const repeated: typeof tests = [];
const report = ({ name, test }: (typeof tests)[number], { outcome, output }: Result): void => {
  console.log(`${outcome}: ${name} ${test}${output}`);
  counts[outcome]++;
};
const runWaiting = async (): Promise<void> => {
  for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
    const result = await runTest(next);
    if (result.outcome === "failed" && REPEATED.has(next.test)) {
      console.log(`is repeated alone: ${next.name} ${next.test}. ${REPEATED.get(next.test)}${result.output}`);
      repeated.push(next);
    } else report(next, result);
  }
};
await Promise.all(Array.from({ length: TESTS_AT_ONCE }, runWaiting));
for (const each of repeated) report(each, await runTest(each));
console.log(counts, `${repeated.length} repeated`);
process.exitCode = Number(counts.failed > 0 || counts.passed === 0);
