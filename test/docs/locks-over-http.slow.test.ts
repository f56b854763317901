import assert from "node:assert/strict";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, startTestCluster } from "quorate";
import { finished } from "../quorate/command.ts";
import { killLeader } from "../quorate/kill-leader.ts";
import { until } from "../server/embedded-cluster.ts";

const page = readFileSync(new URL("../../docs/guide/locks-over-http.md", import.meta.url), "utf8");
const NODES_OF_PAGE = "127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403";
const WORKERS = ["bash", "python", "go", "node"];
/** How often each worker must hold the lock before the kill, and again after it. */
const ROUNDS = 5;
const missing = ["curl", "jq", "openssl", "python3", "go"].filter((name) => spawnSync(name, ["--version"]).error);
const skip = missing.length > 0 && `needs ${missing.join(", ")}`;

function exampleIn(language: string, nodes: readonly string[]): string {
  const example = new RegExp(`\`\`\`${language}\\n([^]*?)\`\`\``, "u").exec(page)![1]!;
  assert.ok(example.includes(NODES_OF_PAGE));
  return example.replace(NODES_OF_PAGE, nodes.join(" "));
}

/**
 * A resource that checks fencing tokens. `/read` raises the fence, and `/write` stores what the worker has computed.
 * The reply to a write says whether the worker should go on.
 */
async function startCounter() {
  const state = { value: 0, fence: 0, refusals: 0, isOver: false, writes: [] as string[] };
  const server = createServer((request, response) => {
    const [, action, worker, token, value] = request.url!.split("/");
    if (Number(token) < state.fence) {
      state.refusals += 1;
      return void response.writeHead(409).end();
    }
    state.fence = Number(token);
    if (action === "read") return void response.end(`${state.value}`);
    state.value = Number(value);
    state.writes.push(worker!);
    response.end(state.isOver ? "stop" : "more");
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { state, url, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

function bashWorker(example: string, counter: string): string {
  return `write_report() {
  value=$(curl -fsS ${counter}/read/bash/$1) && next=$(curl -fsS ${counter}/write/bash/$1/$((value + 1))) || exit 1
}
while [ "$next" != stop ]; do
${example}
done`;
}

function pythonWorker(example: string, counter: string): string {
  return `import urllib.request
def write_report(token):
    global answer
    value = int(urllib.request.urlopen(f"${counter}/read/python/{token}").read())
    answer = urllib.request.urlopen(f"${counter}/write/python/{token}/{value + 1}").read()
answer = b""
while answer != b"stop":
    exec(${JSON.stringify(example)})`;
}

function goWorker(example: string, counter: string): string {
  return `package main
${example}
var answer string
func get(url string, result any) error {
	response, err := http.Get(url)
	if err != nil { return err }
	defer response.Body.Close()
	_, err = fmt.Fscan(response.Body, result)
	return err
}
func writeReport(token int64) error {
	var value int
	if err := get(fmt.Sprint("${counter}/read/go/", token), &value); err != nil { return err }
	return get(fmt.Sprint("${counter}/write/go/", token, "/", value+1), &answer)
}
func main() {
	for answer != "stop" { if err := report(); err != nil { panic(err) } }
}`;
}

test(
  "the examples and a Node client keep a fenced counter exact while the leader is killed",
  { skip },
  async (context) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-docs-http-"));
    const children: ChildProcess[] = [];
    context.after(() => {
      for (const child of children) child.kill("SIGKILL");
      rmSync(folder, { recursive: true });
    });
    await using cluster = await startTestCluster();
    await using q = connect(cluster.endpoints);
    await using counter = await startCounter();
    const { state, url } = counter;
    await q.kv.put("ready", "");
    // The examples begin with the leader, so the kill hits their requests.
    const reports = await Promise.all(cluster.endpoints.map((endpoint) => q.client.status(endpoint)));
    const isLeader = (endpoint: string): number =>
      Number(reports[cluster.endpoints.indexOf(endpoint)]!.role === "leader");
    const nodes = cluster.endpoints
      .toSorted((one, other) => isLeader(other) - isLeader(one))
      .map((endpoint) => endpoint.replace("ws://", ""));

    writeFileSync(join(folder, "main.go"), goWorker(exampleIn("go", nodes), url));
    const built = await finished(spawn("go", ["build", "-o", "worker", "main.go"], { cwd: folder }));
    assert.equal(built.code, 0, built.stderr);
    const env = { ...process.env, no_proxy: "127.0.0.1" };
    children.push(
      spawn("bash", ["-c", bashWorker(exampleIn("bash", nodes), url)], { env }),
      spawn("python3", ["-c", pythonWorker(exampleIn("python", nodes), url)], { env }),
      spawn(join(folder, "worker"), { env }),
    );
    const increment = async ({ token }: { readonly token: number }): Promise<string> => {
      const value = Number(await (await fetch(`${url}/read/node/${token}`)).text());
      return (await fetch(`${url}/write/node/${token}/${value + 1}`)).text();
    };
    const runInNode = async (): Promise<void> => {
      for (let answer = ""; answer !== "stop";) answer = await q.lock.withLock("report", increment, { timeoutMs: 0 });
    };
    const ended = Promise.all([
      runInNode(),
      ...children.map(async (child) => {
        const { code, stderr } = await finished(child);
        assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
      }),
    ]);
    const untilAllHaveWorked = (): Promise<unknown> => {
      const before = state.writes.length;
      const hasWorked = (worker: string): boolean =>
        state.writes.slice(before).filter((each) => each === worker).length >= ROUNDS;
      return Promise.race([ended, until("each worker has held the lock", () => WORKERS.every(hasWorked))]);
    };

    await untilAllHaveWorked();
    await killLeader(cluster, q);
    await untilAllHaveWorked();
    state.isOver = true;
    await ended;
    assert.deepEqual({ value: state.value, refusals: state.refusals }, { value: state.writes.length, refusals: 0 });
    const { occupantCount, waiterCount } = await q.lock.describe("report");
    assert.deepEqual({ occupantCount, waiterCount }, { occupantCount: 0, waiterCount: 0 });
  },
);
