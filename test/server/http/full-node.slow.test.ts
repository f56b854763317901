/** Fills a real node with each kind of connection, and checks that it refuses the surplus, and cuts off nobody. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request as httpRequest } from "node:http";
import { connect as connectTcp, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { createSecureContext } from "node:tls";
import { freePorts } from "quorate";
import { encodeClientHello } from "@quorate/net/codec";
import { formatOwnerUri } from "@quorate/net/node";
import { WebSocket } from "ws";
import { makeAuthority, makeCertificate } from "../../../packages/cli/src/security/make-certificates.ts";
import { releaseTest } from "../../abridged.ts";
import { BIN } from "../../quorate/command.ts";
import { until } from "../embedded-cluster.ts";
import { begin, type OperationName, send, succeed } from "./lock-requests.ts";

const [lock, ttlMs, waitMs] = ["full", 3_600_000, 300_000];
const HOST = "127.0.0.1";
/** The addresses of callers. Taking thousands of ports of `HOST` would leave too few to other tests. */
const [FIRST, SECOND, THIRD] = ["127.0.4.1", "127.0.4.2", "127.0.4.3"];
/** How many connections a test opens at once. */
const BATCH = 8;
/** By how many connections a test may be ahead of its node. */
const PACE = 8 * BATCH;
const LINUX = { skip: process.platform !== "linux" && "only Linux reports the limit on open files" };

async function writeCertificates(folder: string): Promise<object> {
  const authority = await makeAuthority("c");
  const uri = formatOwnerUri("c", { node: 1 });
  const { cert, key } = await makeCertificate(authority, { name: "node-1", uri, hosts: [HOST], days: 1 });
  for (const [file, text] of Object.entries({ "ca.crt": authority.cert, "tls.crt": cert, "tls.key": key }))
    writeFileSync(join(folder, file), text, { mode: 0o600 });
  return { secureContext: createSecureContext({ ca: authority.cert, cert, key }) };
}

/** Starts a node with the default limits, which may open `files` files. */
async function startNode(context: TestContext, files: number, hasTls: boolean) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-full-node-"));
  const tls = hasTls ? await writeCertificates(folder) : {};
  const [port, etcdPort] = (await freePorts(2)) as [number, number];
  const serve = [BIN, "serve", "--cluster=c", "--id=1", `--data=${folder}/data`, `--peers=1=${HOST}:${port}`];
  serve.push(hasTls ? `--tls=${folder}` : `--etcd=${HOST}:${etcdPort}`);
  const child = spawn("sh", ["-c", `ulimit -n ${files} && exec "$@"`, "sh", process.execPath, ...serve]);
  const cleanup = new DisposableStack();
  const exited = once(child, "exit");
  context.after(async () => {
    cleanup.dispose();
    child.kill("SIGKILL");
    await exited;
    rmSync(folder, { recursive: true });
  });
  let log = "";
  child.stderr.on("data", (text) => (log += text));
  await Promise.race([once(child.stdout, "data"), exited.then(() => assert.fail(`the node did not start: ${log}`))]);
  child.stdout.resume();
  const endpoint = `${hasTls ? "wss" : "ws"}://${HOST}:${port}`;
  const call = (name: OperationName, fields: object) =>
    succeed(endpoint, name, fields, { ...tls, localAddress: FIRST });
  const holder = await call("acquire", { lock, ttlMs });
  /** The status or error code with which each waiting request has ended, by its number. */
  const ends = { acquire: new Map<number, unknown>(), describe: new Map<number, unknown>() };
  const counts = { acquire: 0, describe: 0 };
  const fieldsOf = { acquire: { lock, ttlMs, waitMs }, describe: { lock, knownToken: holder.token, waitMs } };
  const clients: WebSocket[] = [];

  const inBatches = async (count: number, open: () => Promise<unknown>, { isPaced = false } = {}): Promise<void> => {
    for (let done = 0; done < count; done += BATCH) {
      await Promise.all(Array.from({ length: Math.min(BATCH, count - done) }, open));
      // The system completes connections that the node has not accepted yet. A reply shows that the node has caught up.
      if (isPaced && done % PACE === 0) await call("describe", { lock });
    }
  };

  /** Resolves with "" once the node has greeted the client, or with the reason of its refusal. */
  const connectClient = (localAddress: string): Promise<string> => {
    const socket = new WebSocket(`${endpoint}/client`, ["quorate.v1"], { ...tls, localAddress });
    cleanup.defer(() => socket.terminate());
    return new Promise((resolve, reject) => {
      socket.on("open", () => socket.send(encodeClientHello({ cluster: "c", credential: "" })));
      socket.once("message", () => {
        clients.push(socket);
        resolve("");
      });
      socket.on("close", (_code, reason) => resolve(reason.toString() || "cut off")).on("error", reject);
    });
  };
  cleanup.use(setInterval(() => clients.forEach((socket) => socket.ping()), 10_000));

  return {
    endpoint,
    etcdPort,
    cleanup,
    connectClient,
    async addClients(count: number, localAddress: string): Promise<void> {
      await inBatches(count, async () => assert.equal(await connectClient(localAddress), ""));
    },
    async addWaiting(name: "acquire" | "describe", count: number, localAddress: string): Promise<void> {
      await inBatches(
        count,
        () => {
          const number = ++counts[name];
          const request = begin(endpoint, name, fieldsOf[name], { ...tls, localAddress });
          cleanup.defer(() => request.destroy());
          request.on("response", (response) => ends[name].set(number, response.resume().statusCode));
          request.on("error", (error: NodeJS.ErrnoException) => ends[name].set(number, error.code));
          return once(request, "finish");
        },
        { isPaced: true },
      );
      await until("all wait", async () => {
        assert.equal(ends[name].size, 0, `requests of ${name} have ended: ${[...ends[name]].slice(0, 10).join(" ")}`);
        return (await call("describe", { lock })).waiterCount === counts.acquire;
      });
    },
    async addSilent(count: number, localAddress: string): Promise<Socket[]> {
      const sockets: Socket[] = [];
      await inBatches(
        count,
        () => {
          const socket = connectTcp({ port, host: HOST, localAddress }).on("error", () => undefined);
          sockets.push(cleanup.adopt(socket.resume(), () => socket.destroy()));
          return once(socket, "connect");
        },
        { isPaced: true },
      );
      return sockets;
    },
    /** Opens connections that stay open after one request. */
    async addIdle(count: number, localAddress: string, to = { port, line: "GET /livez" }): Promise<Socket[]> {
      const sockets: Socket[] = [];
      await inBatches(count, async () => {
        const socket = connectTcp({ port: to.port, host: HOST, localAddress }).on("error", () => undefined);
        sockets.push(cleanup.adopt(socket, () => socket.destroy()));
        socket.write(`${to.line} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n`);
        assert.match(String(await once(socket, "data")), /^HTTP\/1\.1 200/u);
      });
      return sockets;
    },
    async expectRefusal(name: "acquire" | "describe", localAddress: string, message: RegExp): Promise<void> {
      const { status, body } = await send(endpoint, name, fieldsOf[name], { ...tls, localAddress });
      assert.equal(status, 429);
      assert.match(body.message, message);
    },
    /** Checks that nobody was cut off, and that the holder can hand the lock to the first waiter. */
    async expectHandover(): Promise<void> {
      await call("extend", { id: holder.id });
      await call("withdraw", { lock, requestId: crypto.randomUUID() });
      assert.deepEqual([...ends.acquire, ...ends.describe], []);
      assert.deepEqual(await call("release", { id: holder.id }), { released: true });
      await until("all are told", () => ends.acquire.size > 0 && ends.describe.size === counts.describe);
      assert.deepEqual([...ends.acquire], [[1, 200]]);
      assert.deepEqual(new Set(ends.describe.values()), new Set([200]));
      assert.ok(clients.every(({ readyState }) => readyState === WebSocket.OPEN));
    },
  };
}

function countClosed(sockets: readonly Socket[]): number {
  return sockets.filter(({ closed }) => closed).length;
}

test(
  "a node with TLS that is short of files refuses waiters and clients, and lets a release through",
  LINUX,
  async (context) => {
    // Half of the files are for clients, and three quarters of those for one address.
    const node = await startNode(context, 320, true);
    await node.addWaiting("acquire", 1, FIRST);
    await node.addWaiting("describe", 10, SECOND);
    await node.addWaiting("acquire", 119, FIRST);
    await node.expectRefusal("acquire", FIRST, /^Your address has 120 /u);
    await node.expectRefusal("describe", SECOND, /open files/u);
    await node.addClients(20, FIRST);
    await node.addWaiting("acquire", 10, SECOND);
    await node.expectRefusal("acquire", THIRD, /open files/u);
    assert.match(await node.connectClient(THIRD), /open files/u);
    const silent = await node.addSilent(200, FIRST);
    await until("only the spare files are in use", () => countClosed(silent) >= 160);
    await node.expectHandover();
  },
);

releaseTest(
  "a node takes the default numbers of clients, waiters and observers at once",
  LINUX,
  async (context: TestContext) => {
    const node = await startNode(context, 20_000, false);
    await node.addWaiting("acquire", 1, FIRST);
    for (const name of ["acquire", "describe"] as const) {
      await node.addWaiting(name, name === "acquire" ? 3_071 : 3_072, FIRST);
      await node.expectRefusal(name, FIRST, /^Your address has 3072 /u);
      await node.addWaiting(name, 1_024, SECOND);
      await node.expectRefusal(name, THIRD, /^This node has 4096 /u);
    }
    await node.addClients(3_072, FIRST);
    assert.match(await node.connectClient(FIRST), /your address has too many connections \(limit 3072\)/u);
    await node.addClients(1_024, SECOND);
    assert.match(await node.connectClient(THIRD), /^4096 clients are connected/u);
    const silent = await node.addSilent(3_100, FIRST);
    await until("the surplus is closed", () => countClosed(silent) >= 28);
    await node.expectHandover();
  },
);

releaseTest(
  "with TLS, an address may have the default number of waiters, and release",
  LINUX,
  async (context: TestContext) => {
    const node = await startNode(context, 20_000, true);
    await node.addWaiting("acquire", 1, FIRST);
    await node.addWaiting("acquire", 3_071, FIRST);
    await node.addWaiting("describe", 1, FIRST);
    await node.expectRefusal("acquire", FIRST, /^Your address has 3072 /u);
    await node.expectHandover();
  },
);

releaseTest(
  "a node keeps the default numbers of idle connections, and of etcd's",
  LINUX,
  async (context: TestContext) => {
    const node = await startNode(context, 20_000, false);
    const idle = await node.addIdle(3_072 + BATCH, FIRST);
    await until("the surplus of the address is closed", () => countClosed(idle) >= BATCH);
    idle.push(...(await node.addIdle(1_024 + BATCH, SECOND)));
    await until("the surplus of the node is closed", () => countClosed(idle) >= 2 * BATCH);
    assert.deepEqual([countClosed(idle.slice(0, 2 * BATCH)), countClosed(idle)], [2 * BATCH, 2 * BATCH]);

    const [silent] = await node.addSilent(1, THIRD);
    const etcd = { port: node.etcdPort, line: "POST http://localhost/v3/cluster/member/list" };
    const askEtcd = async (localAddress: string): Promise<number | undefined> => {
      const options = { host: HOST, port: etcd.port, method: "POST", path: "/v3/cluster/member/list", agent: false };
      const [response] = (await once(httpRequest({ ...options, localAddress }).end(), "response")) as [IncomingMessage];
      return response.resume().statusCode;
    };
    await node.addIdle(3_072, FIRST, etcd);
    assert.equal(await askEtcd(FIRST), 429);
    await node.addIdle(1_024, SECOND, etcd);
    assert.equal(await askEtcd(THIRD), 429);
    await until("a connection without a request is closed", () => silent!.closed);
    assert.equal(idle.at(-1)!.closed, false);
  },
);
