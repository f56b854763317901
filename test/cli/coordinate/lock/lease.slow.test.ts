import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connect, freePorts, type Quorate, startTestCluster, type TestCluster } from "quorate";
import { type RawData, WebSocket, WebSocketServer } from "ws";
import { IS_ABRIDGED, sampleRows } from "../../../abridged.ts";
import { until } from "../../../compat/processes.ts";
import { lacks } from "../../../deploy/files.ts";
import { BIN, finished, quorate } from "../../../quorate/command.ts";

let cluster: TestCluster;
let q: Quorate;
let env: Record<string, string>;

before(async () => {
  cluster = await startTestCluster({ nodes: 1 });
  q = connect(cluster.endpoints);
  env = { QUORATE_ENDPOINTS: cluster.endpoints.join() };
});
after(async () => {
  await q.close();
  await cluster.stop();
});

const lock = (line: string, more = {}) => quorate(["lock", ...line.split(" ")], { ...env, ...more });
const start = (line: string, more = {}): ChildProcess =>
  spawn(process.execPath, [BIN, "lock", ...line.split(" ")], { env: { ...process.env, ...env, ...more } });
const shell = (script: string) =>
  finished(
    spawn("sh", ["-c", `quorate() { "${process.execPath}" "${BIN}" "$@"; }\n${script}`], {
      env: { ...process.env, ...env },
    }),
  );
const holders = async (name: string): Promise<number> => (await q.lock.describe(name)).occupantCount;
const waiters = async (name: string): Promise<number> => (await q.lock.describe(name)).waiterCount;

async function acquire(line: string) {
  const { code, stdout, stderr } = await lock(`acquire ${line} --json`);
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout);
}

const PAGE = readFileSync(new URL("../../../../docs/guide/leases.md", import.meta.url), "utf8");
const GUIDE_SCRIPT = /## From a shell script\n.*?```sh\n(.*?)```/su.exec(PAGE)![1]!;

/** Runs `main` in a project that has installed quorate, beside the scripts in `files`. */
async function runInProject(program: string, main: string, files: Record<string, string> = {}) {
  using project = mkdtempDisposableSync(join(tmpdir(), "quorate-lease-"));
  const bin = join(project.path, "node_modules", ".bin");
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, "quorate"), `#!/bin/sh\nexec "${process.execPath}" "${BIN}" "$@"`, { mode: 0o755 });
  for (const [name, text] of Object.entries({ ...files, "package.json": "{}", "main.sh": main }))
    writeFileSync(join(project.path, name), text);
  const npm = { npm_config_offline: "true", npm_config_yes: "false", npm_config_update_notifier: "false" };
  const variables = { ...process.env, ...env, ...npm, PATH: `${bin}:${process.env["PATH"]}` };
  return await finished(spawn(program, ["main.sh"], { cwd: project.path, env: variables }));
}

test("the script in the guide to leases prints what it says, and frees its lock", async () => {
  const script = IS_ABRIDGED ? GUIDE_SCRIPT.replaceAll("npx ", "") : GUIDE_SCRIPT;
  const { code, stdout, stderr } = await runInProject("sh", script);
  assert.deepEqual([code, stderr], [0, ""]);
  assert.match(
    stdout,
    /^migrate with the token (\d+)\nthe lease of deploy is valid for .*\ndeploy is held with the fencing token \1\nreleased deploy\n$/u,
  );
  assert.equal(await holders("deploy"), 0);
});

for (const program of sampleRows(["dash", "bash", "zsh"])) {
  const skip = lacks(program, "-c", "true");
  test(`in ${program}, neither a called script nor a subshell releases a lease by mistake`, { skip }, async () => {
    const [take, evaluate, trap] = GUIDE_SCRIPT.replaceAll("npx ", "").replace("deploy", program).split("\n");
    const trapFirst = [trap, take!.replace("--timeout 1m", "--try"), evaluate].join("\n");
    const main = `
      set -a
      ${[take, evaluate, trap].join("\n")}
      ${program} ends-early.sh
      (${trapFirst})
      afterwards=exported
      printenv afterwards QUORATE_LEASE_ID
      quorate lock validate ${program} "$QUORATE_FENCING_TOKEN"`;
    const { stdout, stderr } = await runInProject(program, main, { "ends-early.sh": `${trap}\nexit 1` });
    assert.match(stdout, new RegExp(`^exported\n${program} is held with .*\nreleased ${program}\n$`, "u"), stderr);
    assert.match(stderr, /nothing to release.*is busy.*nothing to release/su);
  });
}

test("a script that passes no id is refused, with advice that works", async () => {
  const script = `lease=$(quorate lock acquire no-id --ttl 1h) || exit
    eval "$lease"
    export QUORATE_LEASE_ID
    advice=$(quorate lock release 2>&1)
    echo "refused with $?"
    eval "$(echo "$advice" | grep -o 'echo .* --id -')"`;
  const { stdout, stderr } = await shell(script);
  assert.equal(stdout, "refused with 2\nreleased no-id\n", stderr);
});

test("a lease outlives its command, excludes others, and its id frees nothing once it has ended", async () => {
  const { id, token, names, validMs } = await acquire("life/b life/a --ttl 1h --owner ann");
  assert.deepEqual(names, ["life/a", "life/b"]);
  assert.ok(validMs > 3_400_000 && validMs < 3_600_000, String(validMs));
  const [tried, waited, quiet, run] = await Promise.all([
    lock("acquire life/b --ttl 1h --try"),
    lock("acquire life/a --ttl 1h --timeout 2s"),
    lock("acquire life/b --ttl 1h --try --quiet"),
    lock("run life/a --try -- true"),
  ]);
  for (const { code, stdout } of [tried, waited, quiet, run]) assert.deepEqual([code, stdout], [75, ""]);
  assert.match(tried.stderr, /life\/b is busy: ann has held it/u);
  assert.equal(quiet.stderr, "");
  assert.match(run.stderr, /life\/a is busy: ann has held it for .*, as a lease with .* left/u);

  const extended = JSON.parse((await lock(`extend --id ${id} --ttl 2h --json`)).stdout);
  assert.deepEqual({ ...extended, validMs: extended.validMs > 6_800_000 }, { token, names, validMs: true });
  assert.equal((await shell(`echo ${id} | quorate lock release --id -`)).stdout, "released life/a, life/b\n");

  const next = await acquire("life/a life/b --ttl 1h");
  const late = [`release --id ${id}`, `extend --id ${id}`, `validate life/a ${token}`];
  for (const { code, stderr } of await Promise.all(late.map((line) => lock(line)))) assert.equal(code, 76, stderr);
  assert.ok(await q.lock.validate("life/a", next.token));
});

test("leases and commands share locks and semaphores", async () => {
  await Promise.all([acquire("read --ttl 1h --shared"), acquire("gpus --ttl 1h --permits 2/3")]);
  const expected = {
    "run read --shared --try -- true": 0,
    "run read --try -- true": 75,
    "run gpus --permits 1/3 --try -- true": 0,
    "run gpus --permits 2/3 --try -- true": 75,
  };
  for (const [line, code] of Object.entries(expected)) assert.equal((await lock(line)).code, code, line);
});

test("a repetition with the same request id gets the same lease, even after its output was lost", async () => {
  const requestId = crypto.randomUUID();
  const first = start(`acquire again --ttl 1h --request-id ${requestId}`);
  first.stdout!.destroy();
  assert.match((await finished(first)).stderr, /may exist .* the same --request-id/u);
  const { token } = (await q.lock.describe("again")).occupants[0]!;
  const { stdout } = await shell(`echo ${requestId} | quorate lock acquire again --ttl 1h --request-id - --json`);
  assert.equal(JSON.parse(stdout).token, token);

  const byAnother = await lock(`acquire again --ttl 1h --request-id ${requestId} --owner ben`);
  assert.deepEqual([byAnother.code, byAnother.stdout], [1, ""]);
  assert.match(byAnother.stderr, /another token, owner/u);
  await q.lock.release(JSON.parse(stdout).id);
  assert.equal((await lock(`acquire again --ttl 1h --request-id ${requestId}`)).code, 76);
});

test("a lease whose id cannot be printed is not kept", async () => {
  const child = start("acquire unread --ttl 1h");
  child.stdout!.destroy();
  child.stderr!.destroy();
  assert.equal((await finished(child)).code, 1);
  const closed = await shell("quorate lock acquire unread --ttl 1h >&-");
  assert.equal(closed.code, 2);
  assert.match(closed.stderr, /standard output is closed/u);
  assert.equal(await holders("unread"), 0);
  assert.equal((await shell("quorate lock acquire unread --ttl 1h >/dev/null")).code, 0);
});

test("Ctrl-C takes a waiter out of the queue, and another waiter gets the lease", async () => {
  const held = await q.lock.acquire("queue");
  const first = start("acquire queue --ttl 1h --timeout 0");
  await until("the first waits", async () => (await waiters("queue")) >= 1);
  const second = finished(start("acquire queue --ttl 1h --timeout 0 --json"));
  await until("both wait", async () => (await waiters("queue")) >= 2);
  first.kill("SIGINT");
  assert.deepEqual(await finished(first), { code: 130, stdout: "", stderr: "" });
  assert.equal(await waiters("queue"), 1);
  await held.release();
  assert.ok(await q.lock.validate("queue", JSON.parse((await second).stdout).token));
});

/** Forwards connections to the node. After the first request that contains `text`, its connection gets no answers. */
async function startLossyProxy(text: string) {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  await once(server, "listening");
  let hasLost = false;
  server.on("connection", (client, request) => {
    const node = new WebSocket(`${cluster.endpoints[0]}${request.url}`, client.protocol);
    const opened = once(node, "open");
    let isDeaf = false;
    client.on("message", (bytes: Buffer) => {
      if (!hasLost && bytes.includes(text)) hasLost = isDeaf = true;
      void opened.then(() => node.send(bytes));
    });
    node.on("message", (bytes: RawData) => isDeaf || client.send(bytes));
    client.on("close", () => void opened.then(() => node.close()));
  });
  const { port } = server.address() as { port: number };
  const stop = (): void => {
    server.close();
    for (const client of server.clients) client.terminate();
  };
  return { env: { QUORATE_ENDPOINTS: `127.0.0.1:${port}` }, stop, [Symbol.dispose]: stop };
}

test("Ctrl-C releases a lease whose grant was on its way", async () => {
  using proxy = await startLossyProxy("in-flight");
  const child = start("acquire in-flight --ttl 1h --timeout 0 --owner ann", proxy.env);
  await until("the lease is granted", async () => (await holders("in-flight")) > 0);
  child.kill("SIGINT");
  const { code, stdout, stderr } = await finished(child);
  assert.deepEqual({ code, stdout, stderr }, { code: 130, stdout: "", stderr: "" });
  assert.equal(await holders("in-flight"), 0);
});

test("if a lease cannot be released after Ctrl-C, the message has the request id that finds it", async () => {
  using proxy = await startLossyProxy("cut-off");
  const child = start("acquire cut-off --ttl 1h --timeout 0", proxy.env);
  await until("the lease is granted", async () => (await holders("cut-off")) > 0);
  proxy.stop();
  child.kill("SIGINT");
  const { code, stderr } = await finished(child);
  assert.equal(code, 130, stderr);
  const { token } = (await q.lock.describe("cut-off")).occupants[0]!;
  assert.equal((await acquire(`cut-off --ttl 1h --try ${/--request-id \S+/u.exec(stderr)?.[0]}`)).token, token);
});

test("a forced release by name ignores the id in the environment, and lets a lease run to its end", async () => {
  const [mine, other] = await Promise.all([acquire("mine --ttl 1h"), acquire("forced --ttl 1h")]);
  const forced = await lock("release forced --force --json", { QUORATE_LEASE_ID: mine.id });
  assert.deepEqual([forced.code, JSON.parse(forced.stdout).revoked[0].isLease], [0, true]);
  assert.match(forced.stderr, /run to its end.*--now/u);
  assert.ok(await q.lock.validate("mine", mine.token));
  const extended = await lock(`extend --id ${other.id}`);
  assert.equal(extended.code, 76);
  assert.match(extended.stderr, /revoked/u);
  assert.equal((await lock("release forced --force --now")).code, 0);
  assert.equal((await lock("release forced --force")).code, 1);
});

test("wrong command lines are refused with advice, release nothing, and do not quote an id", async () => {
  const { id, token } = await q.lock.lease("kept", { ttlMs: 3_600_000 });
  const withId = { QUORATE_LEASE_ID: id };
  const rows = [
    { line: "release", more: withId, advice: /id of the lease is missing.*release --id -.*NAME --force/su },
    { line: "extend", more: withId, advice: /id of the lease is missing.*extend --id -/u },
    { line: `extend ${id}`, advice: /extend --id -/u },
    { line: `release ${id}`, advice: /needs --force.*release --id -/u },
    { line: "release kept", more: withId, advice: /needs --force/u },
    { line: "release --force", more: withId, advice: /--force needs the name/u },
    { line: `release --token ${token}`, more: withId, advice: /--token needs the name/u },
    { line: `release kept --id ${id}`, advice: /leave out the name/u },
    { line: `release kept --force --id ${id}`, advice: /cannot be used with/u },
    { line: `release --id ${token}`, advice: /not the id of a lease/u },
    { line: "acquire a", advice: /--ttl/u },
    { line: "acquire a --ttl 3600", advice: /write 3600s/u },
    { line: "acquire a --ttl 25h", advice: /from 100 ms to/u },
    { line: "acquire a --ttl 1h --request-id job-7", advice: /not a random UUID/u },
    { line: `acquire a --ttl 1h --request-id ${"0".repeat(32)}`, advice: /not a random UUID/u },
    { line: "acquire a --ttl 1h --permits 4/3", advice: /as in 1\/3/u },
    { line: "acquire a --ttl 1h --permits 1/3 --shared", advice: /cannot be used with/u },
    { line: "run a --shared --once-per 1h -- true", advice: /cannot be used with/u },
    { line: "run a --permits 1/3 --once-per 1h -- true", advice: /cannot be used with/u },
  ];
  for (const { line, more, advice } of rows) {
    const { code, stderr } = await lock(line, more);
    assert.equal(code, 2, line);
    assert.match(stderr, advice);
    assert.ok(!stderr.includes(id), line);
  }
  assert.ok(await q.lock.validate("kept", token));
});

test("without a cluster, each command for leases exits with 69", async () => {
  const { id } = await q.lock.lease("far", { ttlMs: 3_600_000 });
  const nowhere = { QUORATE_ENDPOINTS: `127.0.0.1:${(await freePorts(1))[0]}` };
  const lines = [
    "acquire far --ttl 1h",
    "acquire far --ttl 1h --timeout 300ms",
    `extend --id ${id}`,
    `release --id ${id}`,
    "validate far 1",
  ];
  for (const { code, stderr } of await Promise.all(lines.map((line) => lock(line, nowhere))))
    assert.equal(code, 69, stderr);
});
