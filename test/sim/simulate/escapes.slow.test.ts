import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { execFile, execFileSync } from "node:child_process";
import { generateKeyPair, pbkdf2, randomFill, scrypt } from "node:crypto";
import dgram from "node:dgram";
import dns from "node:dns/promises";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import zlib from "node:zlib";
import { findFailure } from "quorate/sim";

const ONE_RUN = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const runAlone = (client, options = {}) => findFailure({ ...ONE_RUN, clients: [client], ...options });
const OWN_LINE = String.raw`\S+\.slow\.test\.ts(?:\.mjs)?:\d+`;
const EMPTY_WASM = new Uint8Array([0, 97, 115, 109, 1, 0, 0, 0]);

function createFolder(t) {
  const folder = fs.mkdtempSync(join(tmpdir(), "quorate-escapes-"));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  return folder;
}

async function assertRefused(what, attempts) {
  for (const attempt of attempts) {
    const { failure } = await runAlone(async () => {
      await (async () => attempt())().catch(() => null);
    });
    assert.match(failure?.witness ?? "none", new RegExp(`^a client (?:${what}) at ${OWN_LINE}`, "u"), String(attempt));
  }
}

test("a real computation takes the same virtual time in each run, and its result arrives in order", async (t) => {
  const folder = createFolder(t);
  fs.writeFileSync(join(folder, "late.mjs"), "export const answer = 42;");
  const { now } = Date;
  const large = Buffer.alloc(200_000, "a");
  const works = {
    promisified: promisify(setTimeout).bind(null, 1),
    ticks: () => new Promise((resolve) => void setTimeout(() => process.nextTick(() => process.nextTick(resolve)), 1)),
    subtle: () => crypto.subtle.digest("SHA-256", large),
    scrypt: () => promisify(scrypt)("a", "b", 8, { N: 16 }),
    keys: () => promisify(generateKeyPair)("ed25519", {}),
    randomFill: () => promisify(randomFill)(Buffer.alloc(4)),
    gzip: async () => assert.deepEqual(await promisify(zlib.gunzip)(await promisify(zlib.gzip)(large)), large),
    damaged: () => assert.rejects(promisify(zlib.gunzip)(large), { code: "Z_DATA_ERROR" }),
    async streams() {
      const stream = Readable.from([large]).pipe(zlib.createGzip()).pipe(zlib.createGunzip());
      await sleep(20);
      assert.deepEqual(await buffer(stream), large);
    },
    web: () => buffer(new Blob([large]).stream().pipeThrough(new CompressionStream("gzip"))),
    wasm: () => WebAssembly.compile(EMPTY_WASM),
    import: async () => assert.equal((await import(pathToFileURL(join(folder, "late.mjs")).href)).answer, 42),
    async channel() {
      const { port1, port2 } = new MessageChannel();
      port1.postMessage("hello");
      await once(port2, "message");
    },
  };
  for (const [name, work] of Object.entries(works)) {
    const passed = [];
    const { failure } = await runAlone(async () => {
      await sleep(1);
      const beganMs = now();
      await work();
      passed.push(now() - beganMs);
      await sleep(1);
    });
    assert.equal(failure?.text, undefined, name);
    assert.ok(passed[0] < 60 && passed[0] === passed[1], `${name}: ${passed.join()}`);
  }
  const order = [];
  const derive = (rounds) => promisify(pbkdf2)("a", "b", rounds, 8, "sha256").then(() => order.push(rounds));
  await runAlone(() => Promise.all([derive(50_000), derive(1)]));
  assert.deepEqual(order, [50_000, 1, 50_000, 1]);
});

test("an imported module may wait for a timer, and a timer keeps its AsyncLocalStorage", async (t) => {
  const file = join(createFolder(t), "waits.mjs");
  const store = new AsyncLocalStorage();
  const queries = ["first run", "repetition"];
  fs.writeFileSync(file, "await new Promise((resolve) => setTimeout(resolve, 200));");
  const { failure } = await runAlone(async () => {
    const beganMs = Date.now();
    await import(`${pathToFileURL(file).href}?${queries.shift()}`);
    assert.equal(Date.now() - beganMs, 200);
    const seen = store.run(7, () => new Promise((resolve) => void setTimeout(() => resolve(store.getStore()), 1)));
    assert.equal(await seen, 7);
  });
  assert.equal(failure?.text, undefined);
});

test("no byte reaches a real server, also on a connection that was open before", async (t) => {
  const seen = [];
  const server = http.createServer((request, response) => response.end(String(seen.push(request.url))));
  const server2 = http2.createServer((request, response) => response.end(String(seen.push(request.url))));
  const [port, port2] = await Promise.all(
    [server, server2].map(async (each) => {
      await once(each.listen(0, "127.0.0.1"), "listening");
      t.after(() => each.close());
      return each.address().port;
    }),
  );
  const url = `http://127.0.0.1:${port}`;
  const [socket, session] = [net.connect(port, "127.0.0.1"), http2.connect(`http://127.0.0.1:${port2}`)];
  t.after(() => [socket.destroy(), session.destroy(), server.closeAllConnections()]);
  await Promise.all([once(socket, "connect"), once(session, "connect")]);
  let connections = 0;
  await text((await once(http.get(`${url}/before`), "response"))[0]);
  server.on("connection", () => connections++);
  await assertRefused("uses the real network|calls fetch|writes to a real socket or pipe", [
    () => net.connect(port, "127.0.0.1"),
    () => process.nextTick(net.connect, port, "127.0.0.1"),
    () => tls.connect(port, "127.0.0.1"),
    () => http.get(`${url}/leak`),
    () => fetch(`${url}/leak`),
    () => http2.connect(url),
    () => session.request({ ":path": "/leak" }),
    () => socket.write("GET /leak HTTP/1.1\r\nHost: a\r\n\r\n"),
    () => dgram.createSocket("udp4").send("leak", port, "127.0.0.1"),
    () => dns.lookupService("127.0.0.1", port),
    ...(globalThis.WebSocket === undefined ? [] : [() => once(new WebSocket(url), "close")]),
  ]);
  socket.write("GET /after HTTP/1.1\r\nHost: a\r\n\r\n");
  await once(socket, "data");
  await text(session.request({ ":path": "/after" }));
  assert.deepEqual({ seen, connections }, { seen: ["/before", "/after", "/after"], connections: 0 });
});

test("no real file is written, and no process is started", async (t) => {
  const folder = createFolder(t);
  const [kept, leak] = [join(folder, "kept"), join(folder, "leak")];
  const stream = fs.createWriteStream(kept);
  const [file] = await once(stream, "open");
  for (const write of [
    () => promisify(fs.appendFile)(leak, "a"),
    () => fs.promises.copyFile(kept, leak),
    () => fs.promises.writeFile(leak, "a"),
    () => promisify(fs.mkdir)(leak),
    () => fs.promises.unlink(kept),
    async () => fs.writeFileSync(leak, "a"),
    async () => fs.mkdirSync(leak),
    async () => fs.rmSync(folder, { recursive: true }),
  ])
    assert.equal((await runAlone(write)).failure?.text, undefined);
  await assertRefused("writes to a real file", [
    () => promisify(fs.write)(file, "a"),
    () => fs.writeSync(file, "a"),
    () => stream.write("a"),
  ]);
  const code = `require("fs").writeFileSync(${JSON.stringify(leak)}, "a")`;
  await assertRefused("starts a real process or thread", [
    () => execFileSync(process.execPath, ["-e", code]),
    () => execFile(process.execPath, ["-e", code]),
    () => new Worker(code, { eval: true }),
  ]);
  await once(stream.end(), "close");
  assert.deepEqual(fs.readdirSync(folder), ["kept"]);
  assert.equal((await runAlone(async () => assert.equal(fs.readFileSync(kept, "utf8"), ""))).failure, null);
});

test("an error that would end the process is a failure with its line", async () => {
  const fail = async () => assert.fail("stray");
  const runs = {
    "handled too late": () =>
      runAlone(async () => {
        const late = fail();
        await sleep(1);
        await late.catch(() => null);
      }),
    "in a tick": () => runAlone(async () => process.nextTick(() => assert.fail("stray"))),
    "in the last invariant": () => runAlone(() => sleep(1), { invariants: [async () => void fail()] }),
  };
  for (const [name, run] of Object.entries(runs))
    assert.match((await run()).failure?.text, new RegExp(`^X1 in seed 1: an un.*stray[^]*${OWN_LINE}`, "u"), name);
  async function forgetsAwait(q, { faults }) {
    faults.loseReply();
    void q.kv.put("a", "1", { timeoutMs: 200 });
    await sleep(500);
  }
  const { failure } = await runAlone(forgetsAwait, { nodes: 1 });
  assert.match(failure.witness, new RegExp(`unhandled rejection .* kv\\.put\\(.* at ${OWN_LINE} failed with`, "u"));
});

test("a loop that takes no time is a failure with its line", async () => {
  const loops = [
    async (q) => {
      for (;;) await q.kv.put("a", "1", { timeoutMs: -1 }).catch(() => null);
    },
    async (_q, { isLoaded }) => {
      while (isLoaded());
    },
    async () => {
      for (const endMs = Date.now() + 1; Date.now() < endMs;);
    },
  ];
  for (const loop of loops) {
    const { failure } = await runAlone(loop, { nodes: 1 });
    assert.match(failure.witness, new RegExp(`^a client is in a loop that takes no time at ${OWN_LINE}`, "u"));
  }
});

test("a fake of fetch is called, but cannot pass a request on to a real server", async (t) => {
  const server = net.createServer(() => assert.fail("a connection has arrived")).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const real = fetch;
  t.mock.method(globalThis, "fetch", async (url) => (url === "/pay" ? Response.json("paid") : real(url)));
  const faked = await runAlone(async () => assert.equal(await (await fetch("/pay")).json(), "paid"));
  assert.equal(faked.failure, null, faked.failure?.text);
  const passed = await runAlone(() => fetch(`http://127.0.0.1:${server.address().port}`));
  assert.equal(passed.failure?.invariant, "X1");
});
