import assert from "node:assert/strict";
import { AsyncLocalStorage, AsyncResource, createHook } from "node:async_hooks";
import { channel } from "node:diagnostics_channel";
import { EventEmitter, getEventListeners } from "node:events";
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
const fakeTarget = new EventTarget();

/** Registers `hear` with each thing that outlasts a life. */
function listenEverywhere(hear) {
  for (const emitter of [process, process.stdin, process.stdout, process.stderr, stdout, http.globalAgent, fake])
    emitter.on("probe", hear).prependOnceListener("probe", hear);
  fakeTarget.addEventListener("probe", hear);
  fakeTarget.addEventListener("probe", { handleEvent: hear }, { capture: true, once: true });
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
  fakeTarget.dispatchEvent(new Event("probe"));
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
  assert.deepEqual(getEventListeners(fakeTarget, "probe"), []);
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

test("a listener on an EventTarget of the test runs in each process that has added it, until that one dies", async () => {
  const heard = [];
  const hear = () => heard.push(hostname());
  const main = () => fakeTarget.addEventListener("order", hear);
  async function client(_q, { faults, sleep }) {
    heard.length = 0;
    await sleep(100);
    fakeTarget.dispatchEvent(new Event("order"));
    faults.process("a").kill();
    fakeTarget.dispatchEvent(new Event("order"));
  }
  await simulate({ ...CALM, processes: { a: main, b: main }, clients: [client] });
  assert.deepEqual(heard, ["a", "b", "b"]);
});

test("an error or an exit in a listener on an EventTarget hits only the process that has added it", async () => {
  const dispatch = async (_q, { sleep }) => {
    await sleep(100);
    fakeTarget.dispatchEvent(new Event("order"));
    await sleep(100);
  };
  const runWith = (listener) =>
    simulate({
      ...CALM,
      processes: { web: () => fakeTarget.addEventListener("order", listener) },
      clients: [dispatch],
    });
  for (const exit of [() => process.exit(0), async () => process.exit(0)]) await runWith(exit);
  for (const fail of [() => assert.fail("no stock"), async () => assert.fail("no stock")])
    await assert.rejects(runWith(fail), { message: /^X1 .*uncaught exception.*no stock/u });
});

test("an EventTarget treats duplicates, removals and options as in Node", async () => {
  function observe() {
    const [target, controller, heard] = [new EventTarget(), new AbortController(), []];
    const listenerOf = (name) =>
      function (event) {
        heard.push([name, this === target, event.type]);
      };
    const [twice, removed] = [listenerOf("twice"), listenerOf("removed")];
    for (const listener of [twice, twice, removed, { handleEvent: listenerOf("object") }])
      target.addEventListener("a", listener);
    target.addEventListener("a", listenerOf("once"), { once: true });
    target.addEventListener("a", listenerOf("until aborted"), { signal: controller.signal });
    target.removeEventListener("a", removed);
    target.dispatchEvent(new Event("a"));
    controller.abort();
    target.dispatchEvent(new Event("a"));
    assert.throws(() => target.addEventListener("a", 1), { code: "ERR_INVALID_ARG_TYPE" });
    return heard;
  }
  let simulated;
  await simulate({ ...CALM, clients: [async () => void (simulated = observe())] });
  assert.deepEqual(simulated, observe());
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
