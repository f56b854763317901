import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type IncomingMessage, request as httpRequest } from "node:http";
import { connect as connectTcp } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { Validator } from "@seriousme/openapi-schema-validator";
import type { EmbeddedNode, NodeOptions } from "quorate";
import { formatOwnerUri } from "@quorate/net/node";
import { OPERATIONS } from "../../../packages/server/src/http/locks/lock-api.ts";
import { hashOf, newToken } from "../../../packages/server/src/security/tokens.ts";
import { writeTokens } from "../../quorate/write-tokens.ts";
import { embeddedCluster, until } from "../embedded-cluster.ts";
import { CLUSTER, startSecured } from "../security/cluster.ts";
import {
  bearer,
  begin,
  isDocumented,
  OPENAPI,
  type OperationName,
  seenReplies,
  send,
  type SendOptions,
  succeed,
  summarize,
} from "./lock-requests.ts";

const ttlMs = 600_000;
const waitMs = 120_000;
const PAGE = "https://shop.example.org";

async function startThree(options: Partial<NodeOptions> = {}) {
  const cluster = await embeddedCluster(options);
  await Promise.all([1, 2, 3].map((id) => cluster.start(id)));
  return cluster;
}

async function startOne(options: Partial<NodeOptions> = {}) {
  const cluster = await embeddedCluster(options);
  return { ...cluster, node: await cluster.start(1, { peers: { 1: cluster.peers[1]! } }) };
}

const shared = await startThree({ origins: [`${PAGE}/`], http: (request, response) => response.end(request.url) });
after(() => shared[Symbol.asyncDispose]());
const q = shared.nodes.get(1)!;
const [one, two, three] = [1, 2, 3].map((id) => shared.nodes.get(id)!.endpoint) as [string, string, string];

function untilWaiting(node: EmbeddedNode, lock: string, count: number): Promise<void> {
  return until(`${count} wait for ${lock}`, async () => (await node.lock.describe(lock)).waiterCount === count);
}

/** Returns a valid request for each operation. */
function requestsFor(lock: string, id: string): [OperationName, object][] {
  return [
    ["acquire", { lock, ttlMs }],
    ["extend", { id }],
    ["release", { id }],
    ["withdraw", { lock, requestId: crypto.randomUUID() }],
    ["describe", { lock }],
    ["validate", { lock, token: 1 }],
  ];
}

test("any node extends, validates and releases a lease that another has granted", async () => {
  const lease = await succeed(one, "acquire", { lock: ["trip/b", "trip/ä &"], ttlMs });
  const { id, token } = lease;
  assert.deepEqual(lease.locks, ["trip/b", "trip/ä &"]);
  assert.ok(lease.validMs > ttlMs * 0.9 && lease.validMs < ttlMs * 1.1, `${lease.validMs}`);
  assert.equal(await q.lock.tryAcquire("trip/b"), null);
  assert.deepEqual(await succeed(two, "validate", { lock: "trip/ä &", token }), { valid: true });
  assert.deepEqual(await succeed(two, "validate", { lock: "trip/b", token: token + 1 }), { valid: false });
  const extended = await succeed(two, "extend", { id, ttlMs: 3 * ttlMs });
  assert.deepEqual([extended.id, extended.token, extended.validMs > 2 * ttlMs], [id, token, true]);
  assert.deepEqual(await succeed(three, "release", { id }), { released: true });
  assert.deepEqual(await succeed(three, "release", { id }), { released: false });
  assert.equal(summarize(await send(one, "extend", { id })), "410 LOCK_LOST lease-ended");
  assert.ok((await q.lock.acquire("trip/b")).token > token);
});

test("a busy lock names its holder, whether the caller waits briefly, longer, or not at all", async () => {
  await succeed(one, "acquire", { lock: "busy", ttlMs, waitMs: 1 });
  for (const wait of [{}, { waitMs: 1 }, { waitMs: 200 }, { waitMs: 1_000 }]) {
    const reply = await send(one, "acquire", { lock: "busy", ttlMs, ...wait });
    assert.equal(summarize(reply), "409 DEADLINE lock-busy");
    assert.match(reply.body.message, /^The lock busy is busy.* waitMs\.$/u);
    if (!("waitMs" in wait)) assert.match(reply.body.message, /"127\.0\.0\.1" acquired it .* s left/u);
  }
  await untilWaiting(q, "busy", 0);
});

test("HTTP callers and Node clients wait in one queue, which describe shows with ages", async () => {
  const held = await q.lock.acquire("queue");
  const first = succeed(two, "acquire", { lock: "queue", ttlMs, waitMs, owner: "ann" });
  await untilWaiting(q, "queue", 1);
  const second = q.lock.acquire("queue", { timeoutMs: 0 });
  await untilWaiting(q, "queue", 2);
  const before = await succeed(three, "describe", { lock: "queue" });
  assert.deepEqual([before.holders[0].isLease, before.holders[0].remainingMs], [false, null]);
  assert.deepEqual([before.waiters[0].owner, before.waiterCount], ["ann", 2]);
  await held.release();
  const { id, token } = await first;
  const { holders } = await succeed(three, "describe", { lock: "queue" });
  assert.deepEqual([holders[0].owner, holders[0].token, holders[0].isLease], ["ann", token, true]);
  assert.ok(holders[0].remainingMs > ttlMs / 2 && holders[0].remainingMs <= ttlMs);
  await succeed(one, "release", { id });
  assert.ok((await second).token > token);
});

test("the remaining time of a lease shrinks although nobody else writes", async () => {
  await using cluster = await startOne();
  const { endpoint } = cluster.node;
  await cluster.node.lock.lease("idle", { ttlMs });
  const remainingMs = async (): Promise<number> =>
    (await succeed(endpoint, "describe", { lock: "idle" })).holders[0].remainingMs;
  await until("a second has passed", async () => (await remainingMs()) < ttlMs - 1_000);
});

test("shared locks, permits and the lock delay are obeyed", async () => {
  for (const node of [one, two]) await succeed(node, "acquire", { lock: "readers", ttlMs, shared: true });
  assert.equal((await send(one, "acquire", { lock: "readers", ttlMs })).status, 409);
  const gpus = (take: number, of: number): object => ({ lock: "gpus", ttlMs, permits: { take, of } });
  await succeed(one, "acquire", gpus(2, 3));
  assert.equal((await send(one, "acquire", gpus(2, 3))).status, 409);
  assert.equal(summarize(await send(one, "acquire", gpus(1, 4))), "422 BAD_COMMAND");

  await succeed(one, "acquire", { lock: "delayed", ttlMs: 100, delayMs: 60_000 });
  const holder = async () => (await succeed(one, "describe", { lock: "delayed" })).holders[0];
  await until("the lease has expired", async () => (await holder()).state === "lost");
  assert.ok((await holder()).remainingMs > 1_000);
  assert.match((await send(one, "acquire", { lock: "delayed", ttlMs })).body.message, /lock delay/u);
});

test("a repetition at another node gets the same lease, or the same place in the queue", async () => {
  const fields = { lock: "again", ttlMs, requestId: crypto.randomUUID() };
  const { id } = await succeed(one, "acquire", fields);
  assert.equal((await succeed(two, "acquire", fields)).id, id);
  assert.equal(summarize(await send(two, "acquire", { ...fields, lock: "other" })), "422 REFUSED key-reused");
  const { requestId } = fields;
  assert.equal(summarize(await send(two, "withdraw", { lock: "other", requestId })), "422 REFUSED key-reused");
  await succeed(two, "withdraw", { lock: "other", requestId: crypto.randomUUID(), owner: null });

  const waiting = { ...fields, waitMs, requestId: crypto.randomUUID() };
  const original = succeed(one, "acquire", waiting);
  await untilWaiting(q, "again", 1);
  const repeated = succeed(two, "acquire", waiting);
  assert.equal(summarize(await send(three, "acquire", { ...waiting, waitMs: 1_000 })), "409 DEADLINE lock-busy");
  await succeed(one, "release", { id });
  assert.equal(await q.lock.validate("again", (await repeated).token), true);
  assert.equal((await original).id, (await repeated).id);
  assert.equal(summarize(await send(three, "acquire", fields)), "410 LOCK_LOST lease-ended");
});

test("a revoked lease cannot be extended", async () => {
  const { id, token } = await succeed(one, "acquire", { lock: "revoked", ttlMs });
  await q.lock.forceRelease("revoked", { token, reason: "test" });
  assert.equal(summarize(await send(two, "extend", { id })), "410 LOCK_LOST lock-revoked");
});

test("a waiter that disconnects leaves the queue", async () => {
  await q.lock.lease("left", { ttlMs });
  const request = begin(two, "acquire", { lock: "left", ttlMs, waitMs });
  await untilWaiting(q, "left", 1);
  await assert.rejects(once(request.destroy(), "response"), { code: "ECONNRESET" });
  await untilWaiting(q, "left", 0);
});

test("a lease whose reply cannot be sent is given back, and its request can be repeated", async () => {
  await using cluster = await startThree();
  const [node, other] = [cluster.nodes.get(1)!, cluster.nodes.get(2)!];
  await succeed(node.endpoint, "acquire", { lock: "warm", ttlMs });
  // Without a quorum, the node sees the end of both connections before the grants.
  node.cutOff(true);
  const requestId = crypto.randomUUID();
  for (const fields of [{ lock: "dropped" }, { lock: "repeated", requestId }]) {
    const body = JSON.stringify({ ...fields, ttlMs });
    const socket = connectTcp(Number(new URL(node.endpoint).port), "127.0.0.1");
    socket.end(`POST /v1/lock/acquire HTTP/1.1\r\nhost: node\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
    await once(socket.resume(), "close");
  }
  node.cutOff(false);
  // The node's session applies its commands in order, so both have been granted by now.
  await succeed(node.endpoint, "acquire", { lock: "later", ttlMs, waitMs });
  await other.lock.withLock(["dropped", "repeated"], () => undefined, { timeoutMs: waitMs });
  await succeed(node.endpoint, "acquire", { lock: "repeated", ttlMs, requestId });
});

test("the node and the OpenAPI file refuse the same fields", async () => {
  const valid = { lock: "fields", ttlMs };
  const cases: [OperationName, object, RegExp][] = [
    ["acquire", { ttlMs }, /lock is missing\. It must be a string/u],
    ["acquire", { lock: "fields" }, /ttlMs is missing\. It must be a whole number from 100 to 86400000/u],
    ["acquire", { ...valid, ttlMs: null }, /ttlMs is missing/u],
    ["acquire", { ...valid, ttlMs: 99 }, /ttlMs must be/u],
    ["acquire", { ...valid, ttlMs: "1000" }, /ttlMs must be .* Given: a string/u],
    ["acquire", { ...valid, timeoutMs: 5 }, /"timeoutMs" is unknown\. Did you mean "waitMs"/u],
    ["acquire", { ...valid, waitMs: 300_001 }, /waitMs must be/u],
    ["acquire", { ...valid, delayMs: 60_001 }, /delayMs must be/u],
    ["acquire", { ...valid, owner: "x".repeat(257) }, /owner must be/u],
    ["acquire", { ...valid, requestId: "order-17" }, /random UUID/u],
    ["acquire", { ...valid, permits: { take: 1 } }, /whose of is/u],
    ["acquire", [], /must be an object/u],
    ["extend", { token: 5 }, /Did you mean "id"/u],
    ["release", { id: 5 }, /id must be/u],
    ["withdraw", { lock: "a" }, /requestId is missing/u],
    ["describe", {}, /lock is missing/u],
    ["describe", { lock: "a", id: "b" }, /"id" is unknown/u],
    ["describe", { lock: "a", knownToken: 0, waitMs: 300_001 }, /waitMs must be/u],
    ["describe", { lock: "a", knownToken: -1, waitMs: 1 }, /decimal digits/u],
    ["validate", { lock: "a", token: "1e3" }, /decimal digits/u],
  ];
  for (const [name, fields, message] of cases) {
    const reply = await send(one, name, fields);
    assert.equal(summarize(reply), "400 BAD_OPTION", JSON.stringify(fields));
    assert.match(reply.body.message, message);
    assert.equal(isDocumented(name, fields), false, JSON.stringify(fields));
  }
  const largest = Array.from({ length: 16 }, (_, index) => `${index}`.padEnd(256, "\u0001"));
  const limits = { ttlMs: 86_400_000, waitMs: 300_000, delayMs: 60_000, owner: "\u0001".repeat(256) };
  const { id } = await succeed(one, "acquire", { lock: largest, ...limits });
  await succeed(one, "release", { id });
});

test("a malformed request gets a clear error, which quotes no id", async () => {
  const { id } = await succeed(one, "acquire", { lock: "malformed", ttlMs });
  const cases: [OperationName, SendOptions, RegExp][] = [
    ["release", { rawBody: `id=${id}` }, /is a form/u],
    ["release", { rawBody: "" }, /is empty/u],
    ["release", { rawBody: `{"id": "${id.slice(0, -2)}"}` }, /not the id of a lease/u],
    ["release", { rawBody: `{"id": "x", "id": "${id}"}` }, /"id" twice/u],
    ["release", { rawBody: "\u000b\u0002", headers: { "content-encoding": "br" } }, /is compressed/u],
    ["release", { rawQuery: `id=${id}` }, /takes no query/u],
    ["acquire", { rawBody: Buffer.from('{"lock": "\xff", "ttlMs": 1000}', "latin1") }, /not in UTF-8/u],
    ["acquire", { rawBody: '{"lock": "a", "ttlMs": 1000, "shared": true, "permits": {"take": 1, "of": 2}}' }, /both/u],
    ["acquire", { rawBody: '{"lock": [], "ttlMs": 1000}' }, /1 to 16 items/u],
    ["acquire", { rawBody: '{"lock": ["a", "a"], "ttlMs": 1000}' }, /named twice/u],
    ["describe", { rawQuery: "lock=100%" }, /percent-encoded/u],
    ["describe", { rawQuery: "lock=a&lock=b" }, /twice/u],
    ["describe", { rawBody: '{"lock": "a"}' }, /takes no body/u],
  ];
  for (const [name, options, message] of cases) {
    const reply = await send(one, name, {}, options);
    assert.equal(summarize(reply), "400 BAD_OPTION");
    assert.match(reply.body.message, message);
    assert.ok(!reply.body.message.includes(id.slice(0, 8)));
  }
  for (const [name, fields] of requestsFor("malformed", id))
    assert.equal((await send(one, name, fields, { method: "PUT" })).status, 405);
});

test("null means absent, as the JSON libraries of Java, C# and Go write it", async () => {
  const unset = { waitMs: null, owner: null, requestId: null, shared: null, permits: null, delayMs: null };
  const { id } = await succeed(one, "acquire", { lock: "null", ttlMs, ...unset });
  assert.ok((await succeed(one, "extend", { id, ttlMs: null })).validMs > ttlMs / 2);
  // Generated clients send the defaults of the OpenAPI file.
  await succeed(one, "acquire", { lock: "defaults", ttlMs, ...unset, shared: false, permits: { take: 1, of: 2 } });
});

test("each path takes a whole URL, whose host replaces the header, and HEAD wherever it takes GET", async () => {
  const base = one.replace("ws", "http");
  const ask = async (method: string, path: string, headers = {}, body?: string) => {
    const [response] = (await once(
      httpRequest(base, { method, path, headers, agent: false }).end(body),
      "response",
    )) as [IncomingMessage];
    return { status: response.statusCode, allow: response.headers.allow, body: await text(response) };
  };
  const describe = "/v1/lock/describe?lock=url";
  const paths = [describe, `${describe}&knownToken=0&waitMs=1`, "/v1/lock/validate?lock=url&token=1"];
  for (const path of [...paths, "/", "/livez", "/readyz", "/metrics", "/live.json"]) {
    assert.deepEqual(await ask("HEAD", path), { status: 200, allow: undefined, body: "" }, path);
    const { status, body } = await ask("GET", base + path, { host: "foreign.example" });
    assert.deepEqual([status, body.includes(path) && path !== "/"], [200, false], path);
  }
  assert.match((await ask("GET", base)).body, /<html/u);
  assert.equal((await ask("GET", `${base.toUpperCase()}/orders?id=1`)).body, "/orders?id=1");
  const acquired = await ask("POST", `${base}/v1/lock/acquire`, {}, JSON.stringify({ lock: "url", ttlMs }));
  assert.deepEqual(JSON.parse(acquired.body).locks, ["url"]);
  assert.equal((await ask("GET", `http://foreign.example${describe}`)).status, 403);
  assert.equal((await ask("HEAD", describe, { host: "foreign.example" })).status, 403);
  assert.equal((await ask("PUT", describe)).allow, "GET, HEAD");
  assert.deepEqual(await ask("HEAD", "/v1/lock/release"), { status: 405, allow: "POST", body: "" });
});

test("a body that is too large or too slow ends its connection", async () => {
  const keepAlive = { headers: { connection: "keep-alive" }, isUnfinished: true };
  const refuse = async (name: OperationName, rawBody: string, expected: string): Promise<void> => {
    const reply = await send(one, name, {}, { ...keepAlive, rawBody });
    assert.deepEqual([summarize(reply), reply.headers.connection], [expected, "close"]);
  };
  await Promise.all(
    (["acquire", "extend", "release", "withdraw"] as const).flatMap((name) => [
      refuse(name, " ".repeat(32 * 1_024 + 1), "413 TOO_LARGE"),
      refuse(name, "{", "408 DEADLINE"),
    ]),
  );
});

test("other paths reach the program's own handler, and the metrics count the replies", async () => {
  const base = one.replace("ws", "http");
  for (const path of ["/v1/lock/other", "/v1/lock/acquire/", "/orders?id=1"])
    assert.equal(await (await fetch(base + path)).text(), path);
  const count = async (): Promise<number> =>
    Number(
      /^quorate_http_lock_requests_total\{.*status="200"\} (\d+)$/mu.exec(
        await (await fetch(`${base}/metrics`)).text(),
      )![1],
    );
  const before = await count();
  await succeed(one, "describe", { lock: "counted" });
  assert.equal(await count(), before + 1);
});

test("foreign web pages are refused, and listed ones get CORS", async () => {
  const { id } = await succeed(one, "acquire", { lock: "page", ttlMs });
  const rebound = { origin: "http://foreign.example:7401", host: "foreign.example:7401" };
  for (const headers of [{ origin: "https://foreign.example" }, { origin: "null" }, rebound]) {
    for (const [name, fields] of requestsFor("page", id)) {
      const reply = await send(one, name, fields, { headers });
      assert.deepEqual([summarize(reply), reply.headers["access-control-allow-origin"]], ["403 DENIED", undefined]);
    }
  }
  const balancer = { headers: { host: "locks.example.org" } };
  assert.match((await send(one, "describe", { lock: "page" }, balancer)).body.message, /--origins/u);
  await succeed(one, "describe", { lock: "page" }, { headers: { host: "shop.example.org" } });
  await succeed(one, "extend", { id }, balancer);

  for (const origin of [PAGE, two.replace("ws", "http")]) {
    const url = `${one.replace("ws", "http")}/v1/lock/acquire`;
    const preflight = await fetch(url, { method: "OPTIONS", headers: { origin } });
    assert.deepEqual([preflight.status, preflight.headers.get("access-control-allow-origin")], [204, origin]);
    assert.equal(preflight.headers.get("access-control-allow-headers"), "authorization, content-type");
    const reply = await send(one, "acquire", { lock: "page", ttlMs }, { headers: { origin } });
    assert.deepEqual([reply.status, reply.headers["access-control-allow-origin"]], [409, origin]);
  }
});

test("with TLS, each request needs a certificate, or a token that covers all its locks", async (context) => {
  const cluster = await startSecured(3);
  context.after(() => cluster.stop());
  const node = cluster.nodes[1]!;
  const { endpoint } = node;
  const ca = readFileSync(join(cluster.trustOnly, "ca.crt"));
  const folder = await cluster.certify("client", formatOwnerUri(CLUSTER, { client: "ann" }));
  const certified = { ca, cert: readFileSync(join(folder, "tls.crt")), key: readFileSync(join(folder, "tls.key")) };
  const mail = { ca, ...bearer(cluster.addToken("mail", { lock: ["mail/"] })) };
  const jobs = { ca, ...bearer(cluster.addToken("jobs", { lock: ["jobs/"] })) };
  await until(
    "the node has the tokens",
    async () => (await send(endpoint, "describe", { lock: "jobs/" }, jobs)).status === 200,
  );

  const { id } = await succeed(endpoint, "acquire", { lock: "jobs/1", ttlMs }, jobs);
  const refusals: [SendOptions, number][] = [
    [{ ca }, 401],
    [{ ca, ...bearer(newToken()) }, 401],
    [{ ...certified, ...bearer("") }, 401],
    [mail, 403],
    [{ ...certified, ...mail }, 403],
  ];
  for (const [options, status] of refusals)
    for (const [name, fields] of requestsFor("jobs/1", id))
      assert.equal(summarize(await send(endpoint, name, fields, options)), `${status} DENIED`, name);
  assert.equal((await send(endpoint, "acquire", { lock: ["jobs/2", "mail/2"], ttlMs }, jobs)).status, 403);
  const viaBalancer = {
    ...certified,
    servername: "",
    checkServerIdentity: () => undefined,
    headers: { host: "locks.example.org" },
  };
  const { holders } = await succeed(endpoint, "describe", { lock: "jobs/1" }, viaBalancer);
  assert.equal(holders[0].owner, "jobs at 127.0.0.1");

  const observing = send(endpoint, "describe", { lock: "jobs/1", knownToken: holders[0].token, waitMs }, jobs);
  const waiting = send(endpoint, "acquire", { lock: "jobs/1", ttlMs, waitMs }, jobs);
  await untilWaiting(node, "jobs/1", 1);
  cluster.removeToken("jobs");
  assert.equal(summarize(await waiting), "401 DENIED");
  assert.equal(summarize(await observing), "401 DENIED");
  await untilWaiting(node, "jobs/1", 0);
  assert.deepEqual(await succeed(endpoint, "release", { id }, certified), { released: true });
  assert.ok(!cluster.logged.join().includes(id));
});

test("with tokens and no TLS, a token or an address cannot take all places of waiters, nor block a release", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-http-locks-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const secrets = { ann: newToken(), ben: newToken() };
  const none = { read: [], write: [], machines: [], metrics: false, admin: false };
  const tokens = join(folder, "tokens.json");
  writeTokens(
    tokens,
    Object.entries(secrets).map(([name, token]) => ({ ...none, name, sha256: hashOf(token), lock: [""] })),
  );
  await using cluster = await startOne({ tokens, limits: { connectionsMax: 4, connectionsPerAddressMax: 2 } });
  const { endpoint } = cluster.node;
  const ann = bearer(secrets.ann);
  const { id } = await succeed(endpoint, "acquire", { lock: "full", ttlMs }, ann);
  const wait = (token: string, localAddress: string) =>
    send(endpoint, "acquire", { lock: "full", ttlMs, waitMs, shared: true }, { ...bearer(token), localAddress });
  const waiters: ReturnType<typeof wait>[] = [];
  const enqueue = async (token: string, address: string): Promise<void> => {
    const count = waiters.push(wait(token, address));
    await until(
      "it waits",
      async () => (await succeed(endpoint, "describe", { lock: "full" }, ann)).waiterCount === count,
    );
  };
  const expectRefusal = async (token: string, address: string, message: RegExp): Promise<void> => {
    const reply = await wait(token, address);
    assert.equal(summarize(reply), "429 OVERLOADED");
    assert.match(reply.body.message, message);
  };
  await enqueue(secrets.ann, "127.0.0.1");
  await enqueue(secrets.ann, "127.0.0.1");
  await expectRefusal(secrets.ben, "127.0.0.1", /^Your address has 2 /u);
  await enqueue(secrets.ann, "127.0.0.2");
  await expectRefusal(secrets.ann, "127.0.0.3", /^The token "ann" has 3 /u);
  await enqueue(secrets.ben, "127.0.0.2");
  await expectRefusal(secrets.ben, "127.0.0.3", /^This node has 4 /u);
  await succeed(endpoint, "release", { id }, ann);
  for (const reply of await Promise.all(waiters)) assert.equal(reply.status, 200);
  assert.equal((await wait(secrets.ann, "127.0.0.1")).status, 200);
});

test("a node without a quorum fails each request in time, and serves again in a new session", async () => {
  await using cluster = await startThree({ limits: { connectionsPerAddressMax: 5 } });
  const [node, other] = [cluster.nodes.get(1)!, cluster.nodes.get(2)!];
  const { endpoint } = node;
  const { id, token } = await succeed(endpoint, "acquire", { lock: "cut", ttlMs });
  const spare = await succeed(endpoint, "acquire", { lock: "spare", ttlMs });
  const waiting = send(endpoint, "acquire", { lock: "cut", ttlMs, waitMs });
  await untilWaiting(other, "cut", 1);
  node.cutOff(true);
  await until("the node has noticed", async () => !(await node.ready()).isReady);
  const requests = requestsFor("spare", spare.id);
  // The probes come from another address, whose quota they fill until they fail too.
  const failing = requests.map(([name, fields]) => send(endpoint, name, fields));
  const probes = Array.from({ length: 6 }, () =>
    send(endpoint, "validate", { lock: "cut", token }, { localAddress: "127.0.0.2" }),
  );
  assert.equal((await Promise.race(probes)).status, 429);
  for (const [name, fields] of requests) {
    const reply = send(endpoint, name, fields, { localAddress: "127.0.0.2" });
    if (["extend", "release", "withdraw"].includes(name)) failing.push(reply);
    else assert.equal(summarize(await reply), "429 OVERLOADED");
  }
  for (const reply of await Promise.all(failing)) {
    assert.equal(reply.status, 503);
    assert.match(reply.body.message, /Repeat the request/u);
  }
  await Promise.all(probes);
  await untilWaiting(other, "cut", 0);
  node.cutOff(false);
  assert.equal(summarize(await waiting), "503 SESSION_ENDED");
  await until("the node is back", async () => (await node.ready()).isReady);
  assert.equal((await succeed(endpoint, "extend", { id })).token, token);
  await succeed(endpoint, "acquire", { lock: "later", ttlMs });
});

test("a node that takes no clients refuses each request", async () => {
  await shared.stop(3);
  await shared.start(3, { limits: { connectionsPerAddressMax: 0 } });
  const { id } = await succeed(one, "acquire", { lock: "closed", ttlMs });
  for (const [name, fields] of requestsFor("closed", id))
    assert.equal(summarize(await send(three, name, fields)), "429 OVERLOADED");
});

test("a node that stops sends its waiters away, and its leases stay", async () => {
  await using cluster = await startThree();
  const [node, other] = [cluster.nodes.get(1)!, cluster.nodes.get(2)!];
  const { token } = await succeed(node.endpoint, "acquire", { lock: "stop", ttlMs });
  const waiting = send(node.endpoint, "acquire", { lock: "stop", ttlMs, waitMs });
  await untilWaiting(other, "stop", 1);
  await cluster.stop(1);
  const reply = await waiting;
  assert.equal(summarize(reply), "503 CLOSED");
  assert.match(reply.body.message, /This node stops/u);
  await untilWaiting(other, "stop", 0);
  assert.equal(await other.lock.validate("stop", token), true);

  // Without a quorum, the node cannot take its waiter out of the queue in time.
  const stranded = send(other.endpoint, "acquire", { lock: "stop", ttlMs, waitMs });
  await untilWaiting(other, "stop", 1);
  await cluster.stop(3);
  await cluster.stop(2);
  assert.equal(summarize(await stranded), "503 CLOSED");
});

test("a node that waits for the others says so", async () => {
  await using cluster = await embeddedCluster();
  const { promise: isWaiting, resolve: onWaiting } = Promise.withResolvers<unknown>();
  const starting = cluster.start(1, { onWaiting });
  await isWaiting;
  const reply = await send(`ws://${cluster.peers[1]}`, "acquire", { lock: "early", ttlMs });
  assert.equal(summarize(reply), "503 NOT_FORMED");
  await Promise.all([starting, cluster.start(2), cluster.start(3)]);
});

test("the OpenAPI file is valid, and the tests above have met each of its operations and statuses", async () => {
  const { valid, errors } = await new Validator().validate(structuredClone(OPENAPI));
  assert.ok(valid, JSON.stringify(errors));
  const documented = Object.entries(OPENAPI.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ path, method: method.toUpperCase(), ...operation })),
  );
  assert.deepEqual(
    documented.map(({ method, path }) => `${method} ${path}`),
    Array.from(OPERATIONS, ([path, { method }]) => `${method} ${path}`),
  );
  const replies = documented.flatMap(({ operationId, responses }) =>
    Object.keys(responses).map((status) => `${operationId} ${status}`),
  );
  assert.deepEqual([...seenReplies].sort(), replies.sort());
});
