import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { constants } from "node:os";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { APPLICATION_FAULTS, findFailure } from "quorate/sim";
import { writeProject } from "./project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const HEAD = `const say = (...values) => (globalThis.report ?? console.log)(JSON.stringify(values));
  const load = process.getBuiltinModule;
  const fail = () => { throw new Error("oops"); };
  const survive = () => process.on("uncaughtException", (error, origin) => say(error.code ?? error.message, origin));
  const serve = (handler) => load("http").createServer(handler).listen(0, "127.0.0.1");
  if (globalThis.isSuccessor?.()) process.exit(0);
  process.on("exit", (code) => say("exit", code));`;

/** The ending of a name is that of its file. */
const PROGRAMS = {
  "an exception in a timer.mjs": `survive(); setTimeout(fail, 1); setTimeout(say, 5, "alive");`,
  "an exception in a tick.cjs": `survive(); process.nextTick(fail); setImmediate(() => queueMicrotask(fail));`,
  "an exception at the top level.cjs": `survive(); setTimeout(say, 1, "alive"); fail();`,
  "an exception at the top level.mjs": `survive(); process.on("unhandledRejection", () => say("no")); await null; fail();`,
  "a rejection with a handler.mjs": `const p = Promise.reject(7); process.on("unhandledRejection", (why, q) => say(why, p === q));`,
  "rejections as exceptions.mjs": `survive(); Promise.reject(7); Promise.reject(new Error("oops"));`,
  "a rejection that is thrown again.cjs": `survive(); process.on("unhandledRejection", fail); Promise.reject(7);`,
  "a monitor.mjs": `survive(); process.on("uncaughtExceptionMonitor", () => say("monitor")); setImmediate(fail);`,
  "a capture callback.mjs": `survive(); process.setUncaughtExceptionCaptureCallback(() => say("got")); setImmediate(fail);`,
  "a handler that exits.mjs": `process.on("uncaughtException", () => say(process.exit(3))); process.nextTick(fail); serve();`,
  "an exception in a request.mjs": `survive(); const server = serve((_, reply) => { reply.end(); server.close(); fail(); });
    server.on("listening", () => load("http").get({ host: "127.0.0.1", port: server.address().port, agent: false }));`,
  "exitCode.mjs": `setTimeout(() => (process.exitCode = 4), 1);`,
  "a listener that changes the code.cjs": `process.on("exit", () => (process.exitCode = 258)); process.exit("1");`,
  "beforeExit.mjs": `let left = 2; process.on("beforeExit", function () { say(this === process); if (left--) setTimeout(say, 1); });`,
  "handles without references.mjs": `serve().unref(); setInterval(fail, 9e4).unref(); AbortSignal.timeout(9e4);
    load("timers/promises").setTimeout(9e4, 0, { ref: false }); clearTimeout(setTimeout(fail, 9e4));`,
  "pending work.mjs": `load("zlib").gzip("a", () => load("crypto").pbkdf2("a", "b", 1, 8, "sha1", () => say("done")));`,
  "pending file calls.cjs": `load("fs").readFile(".env", () => load("fs/promises").stat(".env").then(() => say("done")));`,
  "a watcher.mjs": `const watcher = load("fs").watch("."); setTimeout(() => say(watcher.close()), 5).unref();`,
  "watchers without references.mjs": `const fs = load("fs"); fs.watch(".").unref(); fs.watch(".", { persistent: false });
    fs.watchFile(".env", fail).unref();`,
  "loadEnvFile.mjs": `process.loadEnvFile(); say(process.env.COLOUR);`,
  "a signal without a listener.mjs": `serve(); process.kill(process.pid, "SIGWINCH"); say(); process.kill(process.pid);`,
  "a signal that is sent again.mjs": `serve(); process.once("SIGINT", (...all) => { say(all); process.kill(process.pid, 2); });
    process.kill(process.pid, 2);`,
  "a graceful stop.mjs": `const server = serve((_, reply) => {
      process.on("SIGTERM", () => { server.close(); reply.setHeader("connection", "close").end("served"); });
      process.kill(process.pid);
    });
    server.on("listening", async () => say(await (await fetch("http://127.0.0.1:" + server.address().port)).text()));`,
  "arguments.cjs": `say(process.argv, process.execArgv, typeof process.send, process.mainModule === module);
    say(load("util").parseArgs({ strict: false }));`,
  "the working directory.mjs": `say(process.cwd()); process.chdir(".."); say(load("path").resolve("a"));
    for (const to of ["missing", "work/.env"]) try { process.chdir(to); } catch (error) { say(error.code); }`,
};

for (const [name, code] of Object.entries(PROGRAMS))
  test(`an entry prints and exits as under Node: ${name}`, async (t) => {
    const entry = writeProject(t, { [name]: HEAD + code, "work/.env": "COLOUR=red" });
    const [cwd, args] = [new URL("work", entry), ["--port=80", "two words"]];
    const real = spawnSync(process.execPath, [fileURLToPath(entry), ...args], { cwd, encoding: "utf8" });
    let printed, lives;
    Object.assign(globalThis, { report: (line) => (printed += `${line}\n`), isSuccessor: () => lives++ > 0 });
    t.after(() => delete globalThis.report && delete globalThis.isSuccessor);
    const begin = () => void ([printed, lives] = ["", 0]);
    const { failure, counts } = await findFailure({ ...CALM, begin, processes: { web: { entry, cwd, args } } });
    assert.equal(failure, null, failure?.text);
    assert.equal(printed, real.stdout);
    const firstExit = Object.keys(counts).find((each) => each.startsWith("exits"));
    assert.equal(firstExit, `exits with the code ${real.status ?? 128 + constants.signals[real.signal]}`);
  });

function simulateEntry(t, code, options) {
  const entry = writeProject(t, {
    "web.mjs": `import { createServer } from "node:http"; import { setTimeout as sleep } from "node:timers/promises"; ${code}`,
  });
  globalThis.shared = new Set();
  t.after(() => delete globalThis.shared);
  return findFailure({ ...CALM, begin: () => globalThis.shared.clear(), processes: { web: { entry } }, ...options });
}

test("what would crash Node fails the run", async (t) => {
  for (const { code, witness } of [
    { code: `process.on("unhandledRejection", () => {}); setTimeout(() => missing, 1);`, witness: /missing is not/u },
    { code: `process.on("uncaughtException", () => missing); Promise.reject(1);`, witness: /handler .* has thrown/u },
    { code: `await sleep(2000); process.exit(1);`, witness: /web exits with an error at each start/u },
  ])
    assert.match((await simulateEntry(t, code)).failure?.witness, witness);
});

test("the invariants wait for a slow top level, but not for an endless one", async (t) => {
  const invariants = [async () => (globalThis.shared.has("done") ? null : "not done")];
  for (const { code, witness } of [
    { code: `await sleep(100_000); shared.add("done");`, witness: undefined },
    { code: `for (;;) shared.add(await sleep(1000, "done"));`, witness: undefined },
    { code: `for (;;) await sleep(1000);`, witness: "not done" },
  ])
    assert.equal((await simulateEntry(t, code, { invariants })).failure?.witness, witness, code);
});

const SERVER = `const server = createServer(async (request, reply) => {
  shared.add(request); await sleep(300); shared.delete(request); reply.end();
}).listen(80);`;
const DEPLOYS = {
  faults: ["sigterm"],
  seeds: 8,
  seconds: 3,
  clients: [
    async (_q, { isLoaded, sleep }) => {
      for (; isLoaded(); await sleep(50)) await fetch("http://web").catch(() => null);
    },
  ],
  invariants: [
    async () => ((await fetch("http://web")).ok && globalThis.shared.size === 0 ? null : "the work was dropped"),
  ],
};

test("SIGTERM finds a server that drops its work, and restarts one that drains or ignores it", async (t) => {
  assert.match((await simulateEntry(t, SERVER, DEPLOYS)).failure?.text, /the work was dropped[^]*web gets SIGTERM/u);
  for (const { handler, ending } of [
    { handler: "server.close()", ending: "exits with the code 0" },
    { handler: "{}", ending: "kills after the grace time" },
  ]) {
    const { failure, counts } = await simulateEntry(t, `${SERVER} process.on("SIGTERM", () => ${handler});`, DEPLOYS);
    assert.equal(failure, null, failure?.text);
    assert.ok(counts[ending] > 0 && counts[ending] === counts["stops by SIGTERM"], handler);
  }
});

test("the default faults include SIGTERM, but a list without kills does not", async (t) => {
  const count = async (faults) =>
    (await simulateEntry(t, SERVER, { ...DEPLOYS, seeds: 22, invariants: [], faults })).counts["stops by SIGTERM"];
  assert.ok((await count(APPLICATION_FAULTS)) > 0);
  assert.equal(await count(APPLICATION_FAULTS.filter((name) => !name.endsWith("kill"))), undefined);
});

test("a connection to Quorate keeps an entry alive until it is closed", async (t) => {
  const code = `import { connect } from "quorate"; const q = connect();
    process.on("exit", () => shared.add("exit"));
    q.kv.put("a", "1").then(() => q.close()).then(() => shared.add("closed"));`;
  assert.equal((await simulateEntry(t, code, { nodes: 1 })).failure, null);
  assert.deepEqual([...globalThis.shared], ["closed", "exit"]);
});
