import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import dgram from "node:dgram";
import dns from "node:dns";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import { createRequire } from "node:module";
import net from "node:net";
import { test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { findFailure } from "quorate/sim";
import { collectGarbage } from "../../collect-garbage.ts";
import { limitMs } from "../../real-time.ts";
import { writeProject } from "./modules/project.ts";

const ONE_RUN = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const HOST = "127.0.0.1";

/** Returns the function that wakes `work` after its run. */
async function leaveBehind(work) {
  let open;
  const gate = new Promise((resolve) => (open = resolve));
  const { failure } = await findFailure({ ...ONE_RUN, processes: { web: () => void gate.then(work) } });
  assert.equal(failure, null, failure?.text);
  return open;
}

function runNode(file) {
  return execFileSync(process.execPath, [fileURLToPath(file)], { cwd: new URL(".", file), encoding: "utf8" });
}

for (const moment of ["between runs", "during a later run"])
  test(`code that wakes ${moment} changes nothing, and its errors stay hidden`, async (t) => {
    const kept = writeProject(t, { kept: "data" });
    const leak = fileURLToPath(new URL("leak", kept));
    const requests = [];
    const server = http.createServer((request, response) => response.end(void requests.push(request.url)));
    await once(server.listen(0, HOST), "listening");
    const { port } = server.address();
    const socket = net.connect(port, HOST);
    await Promise.all([once(server, "connection"), once(socket, "connect")]);
    server.on("connection", () => requests.push("a connection"));
    t.after(() => [socket.destroy(), server.close()]);
    const code = `require("fs").writeFileSync(${JSON.stringify(leak)}, "a")`;
    const attempts = [
      () => fetch(`http://${HOST}:${port}/leak`),
      () => once(http.get(`http://${HOST}:${port}/leak`), "response"),
      () => once(net.connect(port, HOST), "connect"),
      () => once(tls.connect(port, HOST), "connect"),
      () => new Promise((resolve) => socket.write("GET /leak HTTP/1.1\r\nHost: a\r\n\r\n", resolve)),
      () => once(net.createServer().listen(0, HOST), "listening"),
      () => once(dgram.createSocket("udp4").bind(0, HOST), "listening"),
      () => lookup("localhost"),
      () => promisify(dns.lookup)("localhost"),
      () => fs.writeFileSync(leak, "a"),
      () => fs.rmSync(kept),
      () => fs.promises.rm(kept),
      () => fs.promises.writeFile(kept, "a"),
      () => promisify(fs.rename)(kept, leak),
      () => execFileSync(process.execPath, ["-e", code]),
      () => spawn(process.execPath, ["-e", code]),
      () => new Worker(code, { eval: true }),
      () => sleep(1),
      () => process.chdir(".."),
      () => process.exit(1),
    ];
    const [begun, completed] = [new Set(), []];
    const attempt = async (each) => {
      begun.add(each);
      await each();
      completed.push(String(each));
    };
    const wake = await leaveBehind(() => attempts.map(attempt));
    if (moment === "between runs") wake();
    else assert.equal((await findFailure({ ...ONE_RUN, clients: [async () => wake()] })).failure, null);
    // A real process takes longer than any of the attempts would.
    await once(spawn(process.execPath, ["-e", ""]), "exit");
    socket.write("GET /after HTTP/1.1\r\nHost: a\r\n\r\n");
    await once(socket, "data");
    assert.equal(begun.size, attempts.length);
    assert.deepEqual({ completed, requests }, { completed: [], requests: ["/after"] });
    assert.equal(fs.readFileSync(kept, "utf8"), "data");
    assert.ok(!fs.existsSync(leak));
  });

test("the sockets of the test work after a process has thrown in a tick", async (t) => {
  const { failure } = await findFailure({
    ...ONE_RUN,
    processes: { web: () => process.nextTick(assert.fail, "stray") },
  });
  assert.match(failure?.witness, /uncaught exception.*stray/u);
  const server = net.createServer((socket) => socket.pipe(socket));
  t.after(() => server.close());
  await once(server.listen(0, HOST), "listening");
  const socket = net.connect(server.address().port, HOST).end("echo");
  t.after(() => socket.destroy());
  assert.equal(String(await once(socket, "data", { signal: AbortSignal.timeout(limitMs(20_000)) })), "echo");
});

test("an entry that awaits an addon never resumes", (t) => {
  const addon = createRequire(import.meta.url).resolve("oxc-parser");
  const main = writeProject(t, {
    "test.mjs": `import { findFailure } from "quorate/sim";
      globalThis.parser = await import(${JSON.stringify(addon)});
      const web = { entry: new URL("web.mjs", import.meta["url"]) };
      console.log((await findFailure({ nodes: 0, shrinkSeconds: 0, print() {}, processes: { web } })).failure.witness);`,
    "web.mjs": `try { await parser.parse("a.js", "a;".repeat(50_000)); } finally { console.log("resumed"); }`,
  });
  assert.match(runNode(main), /^a client waits for a native addon .* at web\.mjs:1.*\n$/u);
});

test("a listener on a thread of the test ends with its run", async (t) => {
  const echo = `const { parentPort } = require("worker_threads"); parentPort.on("message", () => parentPort.postMessage(1));`;
  const worker = new Worker(echo, { eval: true, execArgv: [] });
  t.after(() => worker.terminate());
  const listener = t.mock.fn();
  await findFailure({
    ...ONE_RUN,
    processes: { web: () => void worker.on("message", listener).once("message", listener) },
  });
  worker.postMessage(0);
  await once(worker, "message");
  await nextTurn();
  assert.equal(listener.mock.callCount(), 0);
});

test("a lookup that is imported by name is simulated, and one that was stored earlier does not begin", (t) => {
  const main = writeProject(t, {
    "test.mjs": `import { createHook } from "node:async_hooks";
      import { lookup } from "node:dns/promises";
      const stored = lookup;
      const { findFailure } = await import("quorate/sim");
      let queries = 0, found;
      createHook({ init: (_id, type) => (queries += type === "GETADDRINFOREQWRAP") }).enable();
      const web = async () => { found = await lookup("localhost"); await stored("localhost"); };
      const { failure } = await findFailure({ nodes: 0, faults: [], shrinkSeconds: 0, print() {}, processes: { web } });
      console.log(queries, found.address, failure.witness);`,
  });
  assert.match(runNode(main), /^0 127\.0\.0\.1 .*quorate\/sim is imported before/u);
});

test("the name of a tool does not let a library of an entry start a process", async (t) => {
  const entry = writeProject(t, {
    "web.cjs": `require("@babel/core");`,
    "node_modules/@babel/core/index.js": `require("child_process").execFileSync(process.execPath, ["-e", ""]);`,
  });
  const { failure } = await findFailure({ ...ONE_RUN, processes: { web: { entry } } });
  assert.match(failure?.witness, /starts a real process/u);
});

test("the thread of a log transport writes its lines, and ends with its process", (t) => {
  const main = writeProject(t, {
    "test.mjs": `import { findFailure } from "quorate/sim";
      import pino from "pino";
      const threads = [];
      function web() {
        const transport = pino.transport({ target: "pino/file", options: { destination: "log" } });
        threads.push(transport.worker);
        pino(transport).info("hello");
      }
      const { failure } = await findFailure({ nodes: 0, faults: [], seeds: 1, print() {}, processes: { web } });
      console.log(JSON.stringify({ failure, threads: threads.map(({ threadId }) => threadId) }));`,
  });
  assert.deepEqual(JSON.parse(runNode(main)), { failure: null, threads: [-1, -1] });
  assert.equal(fs.readFileSync(new URL("log", main), "utf8").match(/hello/gu).length, 2);
});

test("an HTTP connection that is open at the end of a run does not keep that run in memory", async () => {
  const servers = [];
  const web = () =>
    void servers.push(new WeakRef(http.createServer((_request, response) => response.write("begun")).listen(80)));
  const client = async () => {
    await sleep(10);
    http.get("http://web/never-ends", (reply) => reply.resume()).on("error", () => undefined);
    await sleep(100);
  };
  const { failure } = await findFailure({ ...ONE_RUN, seeds: 5, processes: { web }, clients: [client] });
  assert.equal(failure, null, failure?.text);
  await collectGarbage();
  assert.equal(servers[1].deref(), undefined);
});
