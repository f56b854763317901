import assert from "node:assert/strict";
import { AsyncLocalStorage, AsyncResource, createHook } from "node:async_hooks";
import { channel } from "node:diagnostics_channel";
import { EventEmitter } from "node:events";
import http from "node:http";
import { hostname } from "node:os";
import { test } from "node:test";
import { promiseHooks } from "node:v8";
import { simulate } from "quorate/sim";
import { collectGarbage } from "../../collect-garbage.ts";
import { writeProject } from "./modules/project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const orders = channel("orders of the test");
const { stdout } = process;
const fake = new EventEmitter();

/** Registers `hear` with each thing that outlasts a life. */
function listenEverywhere(hear) {
  for (const emitter of [process, process.stdin, process.stdout, process.stderr, stdout, http.globalAgent, fake])
    emitter.on("probe", hear).prependOnceListener("probe", hear);
  orders.subscribe(hear);
  orders.bindStore(new AsyncLocalStorage(), hear);
  new PerformanceObserver(hear).observe({ type: "mark" });
  createHook({ init: (_id, type) => type === "probe" && hear() }).enable();
  promiseHooks.onSettled((promise) => promise.isProbe && hear());
  Object.assign(new BroadcastChannel("probe"), { onmessage: hear });
}

function emitEverywhere() {
  for (const emitter of [process, process.stdout, process.stderr, stdout, http.globalAgent, fake])
    emitter.emit("probe");
  orders.runStores("an order", () => undefined);
  performance.mark("probe");
  new AsyncResource("probe").emitDestroy();
  const { promise, resolve } = Promise.withResolvers();
  resolve(Object.assign(promise, { isProbe: true }).isProbe);
  const broadcast = new BroadcastChannel("probe");
  broadcast.postMessage(1);
  broadcast.close();
}

test("no listener of a client or process is called after its exit, or after its run", async (t) => {
  const hear = t.mock.fn();
  const exit = () => (listenEverywhere(hear), process.exit(0));
  const emitLater = async (_q, { sleep }) => (await sleep(500), emitEverywhere(), sleep(100));
  await simulate({ ...CALM, processes: { web: exit }, clients: [async () => exit(), emitLater] });
  await simulate({ ...CALM, processes: { web: () => listenEverywhere(hear) }, begin: () => listenEverywhere(hear) });
  await simulate({ ...CALM, clients: [emitLater] });
  emitEverywhere();
  await collectGarbage();
  assert.equal(hear.mock.callCount(), 0);
  assert.deepEqual(
    [orders.hasSubscribers, process.listenerCount("probe"), stdout.listenerCount("probe")],
    [false, 0, 0],
  );
});

test("a process hears its own events, channels and marks, and not those of another", async () => {
  const heard = {};
  const main = async ({ name, sleep }) => {
    const own = (heard[name] = []);
    process.once("probe", (from) => own.push(from));
    orders.subscribe((from) => own.push(from));
    new PerformanceObserver((list) => own.push(list.getEntries()[0].name)).observe({ type: "mark" });
    await sleep(name === "a" ? 100 : 200);
    process.emit("probe", name);
    orders.publish(name);
    performance.mark(name);
  };
  await simulate({ ...CALM, processes: { a: main, b: main } });
  assert.deepEqual(heard, { a: ["a", "a", "a"], b: ["b", "b", "b"] });
});

test("a listener on a fake of the test runs in its own process, and only its latest life hears an event", async () => {
  const heard = [];
  let lives;
  const web = async ({ sleep }) => {
    const life = ++lives;
    fake.on("order", () => heard.push([hostname(), life]));
    await sleep(10);
    if (life === 1) process.exit(1);
  };
  const begin = () => void ([lives, heard.length] = [0, 0]);
  const client = async (_q, { sleep }) => void fake.emit("order", await sleep(2_000));
  await simulate({ ...CALM, seconds: 3, begin, processes: { web }, clients: [client] });
  assert.deepEqual(heard, [["web", 2]]);
});

test("what an entry registers or replaces does not keep its modules in memory", async (t) => {
  const entry = writeProject(t, {
    "web.mjs": `import { subscribe } from "node:diagnostics_channel";
      const cache = {}, use = () => cache;
      caches.push(new WeakRef(cache));
      for (const emitter of [process, process.stdin, process.stdout, process.stderr]) emitter.on("error", use);
      subscribe("http.server.request.start", use);
      new PerformanceObserver(use).observe({ type: "gc" });
      performance.mark("start");
      console.log = process.stdout.write = use;`,
  });
  globalThis.caches = [];
  t.after(() => delete globalThis.caches);
  await simulate({ ...CALM, seeds: 4, processes: { web: { entry } } });
  await collectGarbage();
  assert.equal(globalThis.caches[1].deref(), undefined);
});
