/**
 * `npm run test:etcd [-- PATTERN]` runs etcd's own integration tests against Quorate. It needs Debian's golang-go and
 * golang-etcd-server-dev. An overlay makes their `NewClusterV3` ask this process for a new cluster.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { At } from "@quorate/machine";
import { createNode, freePorts, type QuorateNode } from "quorate";
import { EtcdStore } from "../../../packages/kv/src/etcd/etcd-store.ts";
import { finished } from "../../quorate/command.ts";

const GOPATH = "/usr/share/gocode";
const SOURCE = join(GOPATH, "src/go.etcd.io/etcd");
/** Tests that reach into etcd's members, configure them, or make calls that Quorate does not serve. */
const NEEDS_ETCD =
  /\.Members\b|[wW]aitLeader|NewClientV3|Learner|TLS|Quota|MaxRequestBytes|ProgressReportInterval|NotifyInterval|Auth\b|Role|User|\.Member(?:Add|Remove|Update)|\.Hash|\.Snapshot\(|\.Launch|MaxTxnOps|AlarmRequest_ACTIVATE/u;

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

function compile(name: string): string {
  const original = join(SOURCE, "integration/cluster.go");
  writeFileSync(
    join(folder, "cluster.go"),
    readFileSync(original, "utf8").replace("func NewClusterV3(", "func newEtcdCluster("),
  );
  const added = fileURLToPath(new URL("quorate.go", import.meta.url));
  const Replace = { [original]: join(folder, "cluster.go"), [join(SOURCE, "integration/quorate.go")]: added };
  writeFileSync(join(folder, "overlay.json"), JSON.stringify({ Replace }));
  const [program, env] = [join(folder, "tests"), { ...process.env, GOPATH, GO111MODULE: "off" }];
  const args = ["test", "-c", "-vet=off", "-overlay", join(folder, "overlay.json"), "-o", program];
  execFileSync("go", args, { cwd: join(SOURCE, name), env, stdio: "inherit" });
  return program;
}

/** Returns all tests of a package, each with its source and that of the functions which it calls. */
function readTests(name: string): readonly (readonly [test: string, source: string])[] {
  const files = readdirSync(join(SOURCE, name)).filter((file) => file.endsWith("_test.go"));
  const parts = files.flatMap((file) =>
    readFileSync(join(SOURCE, name, file), "utf8")
      .replace(/\/\/ .*/gu, "")
      .split(/^func /mu)
      .slice(1),
  );
  const functions = new Map(parts.map((part) => [part.slice(0, part.indexOf("(")), part]));
  return [...functions.keys()]
    .filter((each) => /^Test(?!Main$)/u.test(each))
    .map((test) => {
      const called = new Set([test]);
      for (const each of called)
        for (const [word] of functions.get(each)?.matchAll(/\w+(?=[()])/gu) ?? []) called.add(word);
      return [test, [...called].map((each) => functions.get(each)).join()];
    });
}

async function startCluster(size: number): Promise<string> {
  const data = mkdtempSync(join(folder, "data-"));
  const peers = new Map((await freePorts(size)).map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const options = {
    cluster: "test",
    peers,
    etcd: "127.0.0.1:0",
    limits: { segmentBytes: 8 << 20 },
    onWaiting: () => undefined,
  };
  const started = await Promise.all(
    [...peers.keys()].map((id) => createNode({ ...options, id, data: join(data, `${id}`) })),
  );
  nodes.push(...started);
  const urls = started.map((node) => node.status().etcd);
  for (const url of urls) await fetch(`${url}/v3/lease/leases`, { method: "POST" });
  // Given a URL, the client 3.4 sends an invalid `:authority` in some calls.
  return urls.map((url) => new URL(url!).host).join();
}

numberDensely();
const folder = mkdtempSync(join(tmpdir(), "quorate-etcd-tests-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const nodes: QuorateNode[] = [];
const control = createServer(
  ({ url }, response) => void startCluster(Number(url!.slice(1))).then((urls) => response.end(urls)),
);
await once(control.listen(0, "127.0.0.1"), "listening");
const env = { ...process.env, QUORATE_CLUSTERS: `http://127.0.0.1:${(control.address() as AddressInfo).port}` };
const counts = { passed: 0, failed: 0, "left out": 0 };
for (const name of ["integration", "clientv3/integration"]) {
  const program = compile(name);
  for (const [test, source] of readTests(name).filter(([each]) => new RegExp(process.argv[2] ?? "", "u").test(each))) {
    if (!source.includes("NewClusterV3(") || NEEDS_ETCD.test(source)) {
      counts["left out"] += 1;
      continue;
    }
    const { stdout, stderr } = await finished(
      spawn(program, ["-test.v", "-test.timeout=2m", `-test.run=^${test}$`], { cwd: folder, env }),
    );
    const outcome = stdout.includes(`--- PASS: ${test} `)
      ? "passed"
      : stdout.includes(`--- SKIP: ${test} `)
        ? "left out"
        : "failed";
    counts[outcome] += 1;
    console.log(`${outcome}: ${name} ${test}${outcome === "failed" ? `\n${(stdout + stderr).slice(0, 1_500)}` : ""}`);
    await Promise.all(nodes.splice(0).map((node) => node.close()));
    for (const data of readdirSync(folder))
      if (data.startsWith("data-")) rmSync(join(folder, data), { recursive: true });
  }
}
control.close();
console.log(counts);
process.exitCode = Number(counts.failed > 0 || counts.passed === 0);
