import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { connect, createNode, election, freePorts, type Quorate } from "quorate";
import { releaseTest } from "../abridged.ts";
import { until } from "../compat/processes.ts";
import { lacks } from "../deploy/files.ts";
import { BIN, finished } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";
import { fileOfMode, PAGE, startHaproxy } from "./haproxy.ts";

const skip = lacks("haproxy", "-v") || lacks("openssl", "version");
const PATIENT = { timeoutMs: limitMs(20_000) };
const folder = mkdtempSync(join(tmpdir(), "quorate-balancer-"));
/** For each mode, the folder with the `ca.crt` that its clients trust. */
const TRUSTED = { tcp: join(folder, "certs", "client"), http: join(folder, "trusted") };

let node: Awaited<ReturnType<typeof createNode>>;
let direct: Quorate;
let token: string;
/** One node stands for all three. */
let nodes: readonly string[];

before(async () => {
  if (skip) return;
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const script = [
    `quorate() { "${process.execPath}" "${BIN}" "$@"; }`,
    ...Array.from(PAGE.matchAll(/```sh\n(.*?)\n```/gsu), (match) => `${match[1]} >&2`),
    "quorate token add app --all lock --tokens tokens.json",
  ];
  const env = { ...process.env, QUORATE_PEERS: `1=${address}` };
  const { code, stdout, stderr } = await finished(spawn("sh", ["-ec", script.join("\n")], { cwd: folder, env }));
  assert.equal(code, 0, stderr);
  token = stdout.trim();
  mkdirSync(TRUSTED.http);
  copyFileSync(join(folder, "balancer.crt"), join(TRUSTED.http, "ca.crt"));
  const security = { tls: join(folder, "certs", "node-1"), tokens: join(folder, "tokens.json") };
  node = await createNode({ cluster: "prod", id: 1, data: join(folder, "1"), peers: { 1: address }, ...security });
  nodes = [address, address, address];
  direct = connect({ endpoints: [address], tls: TRUSTED.tcp });
  // HAProxy drops a node whose first check fails.
  await until(
    "the node is ready",
    async () => (await send("tcp", `https://${address}/readyz`).reply).statusCode === 200,
  );
});
after(async () => {
  await direct?.close();
  await node?.close();
  rmSync(folder, { recursive: true });
});

function send(mode: "tcp" | "http", url: string, body?: object, bearer: string | null = token) {
  const sent = request(url, {
    method: body === undefined ? "GET" : "POST",
    ca: readFileSync(join(TRUSTED[mode], "ca.crt")),
    headers: bearer === null ? {} : { authorization: `Bearer ${bearer}` },
    agent: false,
  });
  const reply = once(sent.end(JSON.stringify(body)), "response").then(([response]) => response as IncomingMessage);
  return { reply, giveUp: () => sent.destroy() };
}

for (const mode of ["tcp", "http"] as const) {
  test(`behind HAProxy in mode ${mode}, with TLS, a waiter that gives up delays nobody`, { skip }, async () => {
    await using haproxy = await startHaproxy(fileOfMode(mode), folder, nodes);
    await using client = connect({ endpoints: [haproxy.endpoint], staysAtEndpoints: true, tls: TRUSTED[mode], token });
    const held = await client.lock.acquire(mode, PATIENT);
    const url = `https://${haproxy.endpoint}/v1/lock/acquire`;
    const terms = { lock: mode, ttlMs: 3_600_000, waitMs: 300_000 };
    const waiters = async (): Promise<number> => (await direct.lock.describe(mode)).waiterCount;
    assert.equal((await send(mode, url, terms, null).reply).statusCode, 401, "the balancer has no rights of its own");

    const leaving = [terms, { ...terms, requestId: crypto.randomUUID() }].map((body) => send(mode, url, body));
    await until("two callers wait", async () => (await waiters()) === 2);
    const staying = send(mode, url, terms);
    await until("three callers wait", async () => (await waiters()) === 3);
    for (const { reply, giveUp } of leaving) {
      giveUp();
      await assert.rejects(reply, { code: "ECONNRESET" });
    }
    await until("the two have left the queue", async () => (await waiters()) === 1);
    await held.release();
    const lease = (await json(await staying.reply)) as { token: number };
    assert.ok(await direct.lock.validate(mode, lease.token));
  });

  test(`the timeouts of HAProxy in mode ${mode} outlast the longest wait`, () => {
    const api = readFileSync(new URL("../../docs/reference/locks.openapi.yaml", import.meta.url), "utf8");
    const waitMsMax = Number(/waitMs:.*?maximum: (\d+)/su.exec(api)![1]);
    for (const side of ["client", "server"]) {
      const seconds = Number(new RegExp(`timeout ${side} (\\d+)s`, "u").exec(fileOfMode(mode))![1]);
      assert.ok(seconds * 1_000 > waitMsMax + 2_000, side);
    }
  });
}

releaseTest("locks and elections say that the certificate lacks the balancer's address", { skip }, async () => {
  await using haproxy = await startHaproxy(fileOfMode("tcp").replace("127.0.0.10", "127.0.0.11"), folder, nodes);
  const lacksName = /127\.0\.0\.11 is not in the cert's list/u;
  const warnings: string[] = [];
  const onWarning = (message: string): void => void warnings.push(message);
  await using client = connect({ endpoints: [haproxy.endpoint], staysAtEndpoints: true, tls: TRUSTED.tcp, onWarning });
  const stop = new AbortController();
  const campaign = election("a", client.client, client.lock).campaign(new Uint8Array(0), {
    timeoutMs: 0,
    signal: stop.signal,
  });
  await until("the client warns", () => warnings.some((message) => lacksName.test(message)));
  stop.abort();
  await assert.rejects(campaign, { code: "ABORTED", message: lacksName });
  await assert.rejects(client.lock.acquire("a", { timeoutMs: 100 }), { code: "DEADLINE", message: lacksName });

  const env = { ...process.env, QUORATE_ENDPOINTS: haproxy.endpoint, QUORATE_TLS: TRUSTED.tcp };
  for (const line of ["elect a -- true", "lock run a --timeout 0 -- true", "lock acquire a --ttl 1m --timeout 1s"]) {
    const { code, stderr } = await finished(spawn(process.execPath, [BIN, ...line.split(" ")], { env }));
    assert.equal(code, 69, line);
    assert.match(stderr, lacksName);
  }
});
