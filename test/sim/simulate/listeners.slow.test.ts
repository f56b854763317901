import assert from "node:assert/strict";
import { AsyncLocalStorage, AsyncResource, createHook } from "node:async_hooks";
import { channel } from "node:diagnostics_channel";
import http from "node:http";
import { test } from "node:test";
import { promiseHooks } from "node:v8";
import { simulate } from "quorate/sim";
import { collectGarbage } from "../../collect-garbage.ts";
import { writeProject } from "./modules/project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const orders = channel("orders of the test");
const { stdout } = process;

/** Registers `hear` in each way that Node has for a whole process. */
function listenEverywhere(hear) {
  for (const emitter of [process, process.stdin, process.stdout, process.stderr, stdout, http.globalAgent])
    emitter.on("probe", hear).prependOnceListener("probe", hear);
  orders.subscribe(hear);
  orders.bindStore(new AsyncLocalStorage(), hear);
  new PerformanceObserver(hear).observe({ type: "mark" });
  createHook({ init: (_id, type) => type === "probe" && hear() }).enable();
  promiseHooks.onSettled((promise) => promise.isProbe && hear());
  Object.assign(new BroadcastChannel("probe"), { onmessage: hear });
}

function emitEverywhere() {
  for (const emitter of [process, process.stdout, process.stderr, stdout, http.globalAgent]) emitter.emit("probe");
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
