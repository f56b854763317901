import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { connect, startTestCluster } from "quorate";
import { CLIENTS, run, skipWithout, WITH_PYTHON_CLIENT } from "../clients/programs.ts";
import { finished } from "../quorate/command.ts";
import { killLeader } from "../quorate/kill-leader.ts";
import { limitMs } from "../real-time.ts";
import { until } from "../server/embedded-cluster.ts";

const pages = [
  readFileSync(new URL("../../docs/guide/locks-over-http.md", import.meta.url), "utf8"),
  readFileSync(new URL("../../docs/guide/go-and-python.md", import.meta.url), "utf8"),
].join("\n");
const WORKERS = ["bash", "python", "go", "node"];
/** How often each worker must hold the lock before the kill, and again after it. */
const ROUNDS = 5;
const skip = skipWithout("curl", "jq", "openssl", "python3", "go");

/** The first example of a language takes the lock, and the second follows it. */
function examplesIn(language: string, nodes: readonly string[]): string[] {
  const blocks = pages.matchAll(new RegExp(`\`\`\`${language}\\n([^]*?)\`\`\``, "gu"));
  return [...blocks].map(([, example]) =>
    example!.replaceAll(/127\.0\.0\.1:740([123])/gu, (_address, node: string) => nodes[Number(node) - 1]!),
  );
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

function goWorker([locking, observing]: readonly string[], counter: string): string {
  return `package main
import ("context"; "fmt"; "net/http"; "os"; "time"; "quorate")
func report(ctx context.Context) error {
${locking}
}
func observe(ctx context.Context, client *quorate.Client) error {
${observing}
}
var answer string
func get(url string, result any) error {
	response, err := http.Get(url)
	if err != nil { return err }
	defer response.Body.Close()
	_, err = fmt.Fscan(response.Body, result)
	return err
}
func writeReport(_ context.Context, token int64) error {
	var value int
	if err := get(fmt.Sprint("${counter}/read/go/", token), &value); err != nil { return err }
	return get(fmt.Sprint("${counter}/write/go/", token, "/", value+1), &answer)
}
func main() {
	if len(os.Args) > 1 {
		client, _ := quorate.New(quorate.Config{Endpoints: os.Args[1:]})
		panic(observe(context.Background(), client))
	}
	for answer != "stop" { if err := report(context.Background()); err != nil { panic(err) } }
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
    await q.kv.put("ready", "", { timeoutMs: limitMs(30_000) });
    // The examples begin with the leader, so the kill hits their requests.
    const reports = await Promise.all(cluster.endpoints.map((endpoint) => q.client.status(endpoint)));
    const isLeader = (endpoint: string): number =>
      Number(reports[cluster.endpoints.indexOf(endpoint)]!.role === "leader");
    const nodes = cluster.endpoints
      .toSorted((one, other) => isLeader(other) - isLeader(one))
      .map((endpoint) => endpoint.replace("ws://", ""));

    writeFileSync(join(folder, "main.go"), goWorker(examplesIn("go", nodes), url));
    const module = `module worker\ngo 1.19\nrequire quorate v0.0.0\nreplace quorate => "${CLIENTS}go"\n`;
    writeFileSync(join(folder, "go.mod"), module);
    await run(["go", "build"], { cwd: folder });
    const env = { ...WITH_PYTHON_CLIENT, no_proxy: "127.0.0.1" };
    const [locking, observing] = examplesIn("python", nodes);
    const workers = [
      spawn("bash", ["-c", bashWorker(examplesIn("bash", nodes)[0]!, url)], { env }),
      spawn("python3", ["-c", pythonWorker(locking!, url)], { env }),
      spawn(join(folder, "worker"), { env }),
    ];
    children.push(...workers);
    const increment = async ({ token }: { readonly token: number }): Promise<string> => {
      const value = Number(await (await fetch(`${url}/read/node/${token}`)).text());
      return (await fetch(`${url}/write/node/${token}/${value + 1}`)).text();
    };
    const runInNode = async (): Promise<void> => {
      for (let answer = ""; answer !== "stop";) answer = await q.lock.withLock("report", increment, { timeoutMs: 0 });
    };
    const ended = Promise.all([
      runInNode(),
      ...workers.map(async (child) => {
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

    const { token } = await q.lock.acquire("report", { value: Buffer.from("ann") });
    const client = `import quorate\nclient = quorate.Client(${JSON.stringify(nodes)})\n`;
    const observers = [spawn("python3", ["-c", client + observing!], { env }), spawn(join(folder, "worker"), nodes)];
    children.push(...observers);
    const outputs = observers.map(({ stdout }) => createInterface({ input: stdout })[Symbol.asyncIterator]());
    for (const lines of outputs) assert.equal((await lines.next()).value, `ann has the token ${token}`);
  },
);
