import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, freePorts, startTestCluster } from "quorate";
import { until } from "../../../compat/processes.ts";
import { BIN, quorate } from "../../../quorate/command.ts";
import { limitText } from "../../../real-time.ts";

test("a token lists all locks of its prefix, and an admin sees the forced releases", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-lock-list-"));
  const tokens = join(folder, "tokens.json");
  const addToken = async (...args: string[]) =>
    (await quorate(["token", "add", ...args, "--tokens", tokens])).stdout.trim();
  const admin = await addToken("admin", "--admin");
  const limited = await addToken("bills", "--lock", "bills/");
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  const node = await createNode({ cluster: "locks", id: 1, data: join(folder, "1"), peers: { 1: endpoint }, tokens });
  context.after(async () => {
    await node.close();
    rmSync(folder, { recursive: true });
  });
  const run = (token: string, ...args: string[]) =>
    quorate(["lock", ...args], { QUORATE_ENDPOINTS: endpoint, QUORATE_TOKEN: token });
  await using client = connect({ endpoints: [endpoint], token: admin });
  const names = Array.from({ length: 120 }, (_, index) => `bills/${100 + index}`);
  await Promise.all([...names, "other"].map((name) => client.lock.acquire(name)));

  assert.deepEqual((await run(limited, "list", "bills/")).stdout.match(/^\S+/gmu), ["lock", ...names]);
  assert.match((await run(limited, "list")).stderr, /lock list PREFIX[^]*DENIED/u);

  for (const name of ["bills/100", "other"]) await client.lock.forceRelease(name, { now: true, reason: "it\nhangs" });
  assert.match((await run(admin, "audit", "bills/")).stdout, /^lock .*\nbills\/100 +[\d.]+ s +at once .* it hangs\n$/u);
});

test("the metrics count waiters, waits and an expiry, and a replay counts nothing again", async () => {
  await using cluster = await startTestCluster({ nodes: 1 });
  await using client = connect(cluster.endpoints);
  const endpoint = cluster.endpoints[0]!.replace("ws://", "");
  const read = async (name: string): Promise<number> => {
    const page = await (await fetch(`http://${endpoint}/metrics`)).text();
    return Number(
      page
        .split("\n")
        .find((line) => line.startsWith(`${name} `))!
        .slice(name.length),
    );
  };
  const readTotals = async () => ({
    expired: await read('quorate_locks_lost_total{cause="expired"}'),
    granted: await read('quorate_lock_wait_duration_seconds_count{outcome="granted"}'),
  });
  {
    await using closed = connect(cluster.endpoints);
    await closed.lock.acquire("closed, not expired");
  }
  const args = ["lock", "run", "a", "--endpoints", endpoint, "--ttl", limitText(2), "--", "sh", "-c", "echo; cat"];
  const holder = spawn(process.execPath, [BIN, ...args]);
  await once(holder.stdout, "data");
  const waiting = client.lock.acquire("a", { timeoutMs: 0 });
  try {
    await until("the client has waited", async () => (await read("quorate_lock_longest_wait_seconds")) !== 0);
    assert.equal(await read("quorate_lock_waiters"), 1);
  } finally {
    holder.kill("SIGKILL");
  }
  await waiting;
  assert.deepEqual(await readTotals(), { expired: 1, granted: 1 });

  await cluster.kill(1);
  await cluster.start(1);
  await client.lock.acquire("c");
  assert.deepEqual(await readTotals(), { expired: 0, granted: 0 });
});

test("listings show leases and deadlines, their time passes in an idle cluster, and none has a secret", async () => {
  await using cluster = await startTestCluster({ nodes: 1 });
  const run = (line: string) => quorate(line.split(" "), { QUORATE_ENDPOINTS: cluster.endpoints.join() });
  const readLive = async () => (await fetch(`${cluster.endpoints[0]!.replace("ws:", "http:")}/live.json`)).json();
  const requestId = crypto.randomUUID();
  const acquired = await run(`lock acquire seat --ttl 1h --owner ann --json --request-id ${requestId}`);
  const { id } = JSON.parse(acquired.stdout);

  // Nobody has a session, so nothing is written.
  let first;
  await until("the page has the lease", async () => (first = await readLive()).lockCount === 1);
  await until("a second has passed", async () => (await readLive()).logTimeMs >= first.logTimeMs + 1_000);
  const [{ occupants, logTimeMs }] = JSON.parse((await run("lock list --json")).stdout).locks;
  assert.ok(occupants[0].isLease && occupants[0].endsAtMs - logTimeMs <= 3_599_000);

  await using client = connect(cluster.endpoints);
  await client.lock.acquire("limited", { holdMsMax: 7_200_000 });
  const { stdout } = await run("lock list");
  assert.match(stdout, /^limited +held .* 10 s +\d+ +\d+ +in 2[^-]*h/mu);
  assert.match(stdout, /^seat +held +ann .* min.* lease +in \d+ min/mu);

  await client.lock.extend(id);
  const lines = ["lock release seat --force", "lock list", "lock audit", "session list", "machine log lock"];
  const shown = await Promise.all([...lines, ...lines.map((line) => `${line} --json`)].map(run));
  await client.lock.release(id);
  let live;
  await until("the page shows all three commands", async () => {
    live = JSON.stringify(await readLive());
    return ["acquire a", "extend the", "release the"].every((words) => live.includes(`${words} lease of seat`));
  });
  const secret = requestId.replaceAll("-", "");
  for (const text of [live, ...shown.map((each) => each.stdout + each.stderr)])
    assert.ok(!text.includes(secret) && !text.includes(id), text);
});
