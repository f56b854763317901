// The load of a Node program: `node node-load.mjs PLAN`. See `Plan` in systems.ts.
// It is JavaScript, so that no loader for TypeScript competes with a cold cluster.
import { once } from "node:events";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createHistogram } from "node:perf_hooks";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { WebSocket } from "ws";
import { connectHttp } from "./http-locks.mjs";
import { takeLatencies } from "./latencies.mjs";
import { connectEtcd, connectRedlock } from "./lock-clients.mjs";

/** @type {import("./systems.ts").Plan} */
const {
  operation,
  endpoints,
  connections,
  entry = "quorate",
  keys,
  groups = 1,
  tenants = 1,
  valueBytes,
  checkout,
  lockClient,
} = JSON.parse(process.argv[2] ?? "");
const value = new Uint8Array(valueBytes).fill(120);
const text = "x".repeat(valueBytes);
let lastId = 0;
let isContended = false;
const lockOf = (/** @type {number} */ caller) => (isContended ? "lock" : `lock-${caller}`);
const draw = (/** @type {number} */ count) => Math.floor(Math.random() * count);

/** @typedef {(caller: number, key: string) => Promise<unknown>} Call */

/** @param {string} folder @param {number} connection @returns {Promise<Call>} */
async function connectQuorate(folder, connection) {
  /** @type {typeof import("quorate")} */
  const quorate = createRequire(join(folder, "package.json"))(entry);
  const q = quorate.connect(endpoints);
  if (operation === "insert" || operation === "update") return prepareOrders(quorate, q, connection);
  const { kv, lock, keyed } = q;
  if (operation === "put") return (_, key) => kv.put(key, value);
  if (operation === "get") {
    if (connection === 0) await fillKeys(kv);
    return (_, key) => kv.get(key);
  }
  if (operation === "lock") return (caller) => lock.withLock(lockOf(caller), () => undefined);
  const rooms = keyed((await import(pathToFileURL(join(folder, "bench/values-machine.mjs")).href)).keyedValues);
  if (operation === "call") return (_, key) => rooms.at(key).call(text);
  const { accounts } = await import("./shop-app.mjs");
  if (operation === "change") return (_, key) => q.room(accounts).at(key).add(1);
  // Until a range moves, all keyed machines have a key in the same group. In one group, any other account will do.
  const places = new Map();
  for (let index = 0; index < keys; index++)
    places.set(`key-${index}`, groups === 1 ? index : (await rooms.at(`accounts/key-${index}`).location()).group);
  return (_, from) => {
    let to = from;
    while (places.get(to) === places.get(from)) to = `key-${draw(keys)}`;
    return q.transact((tx) => {
      tx.room(accounts).at(from).add(-1);
      tx.room(accounts).at(to).add(1);
    });
  };
}

/** @param {import("quorate").Quorate["kv"]} kv */
async function fillKeys(kv) {
  const callers = 100;
  const fill = async (/** @type {unknown} */ _, /** @type {number} */ caller) => {
    for (let index = caller; index < keys; index += callers) await kv.put(`key-${index}`, value);
  };
  await Promise.all(Array.from({ length: callers }, fill));
}

/**
 * @param {typeof import("quorate")} quorate @param {import("quorate").Quorate} q @param {number} connection
 * @returns {Promise<Call>}
 */
async function prepareOrders({ table, typed }, q, connection) {
  /** @typedef {{ id: number, customer: number, status: number, note: string }} Order */
  const record = /** @type {ReturnType<typeof import("quorate").typed<Order>>} */ (typed());
  const orders = table({
    name: "orders",
    record,
    key: "id",
    indexes: { byCustomer: ["customer"], byStatus: ["status"] },
  });
  const client = q.table(orders);
  const insert = (/** @type {number} */ tenant, /** @type {number} */ id) =>
    client.at(`${tenant}`).insert({ id, customer: draw(keys), status: draw(4), note: text });
  if (operation === "insert") return () => insert(draw(tenants), ++lastId);
  const fill = async (/** @type {unknown} */ _, /** @type {number} */ tenant) => {
    for (let id = tenant; id < keys; id += tenants) await insert(tenant, id);
  };
  if (connection === 0) await Promise.all(Array.from({ length: tenants }, fill));
  return () => {
    const [id, customer] = [draw(keys), draw(keys)];
    return client.at(`${id % tenants}`).update(id, { customer });
  };
}

/** Like Quorate's client, this sends all calls of one turn as one message. @returns {Promise<Call>} */
async function connectBare() {
  const socket = new WebSocket(`ws://${endpoints[0]}`, { perMessageDeflate: false });
  await once(socket, "open");
  /** @typedef {{ parts: Uint8Array[], resolvers: ((nothing: null) => void)[] }} Message */
  /** @type {Message[]} */
  const unanswered = [];
  /** @type {Message | null} */
  let next = null;
  socket.on("message", () => unanswered.shift()?.resolvers.forEach((resolve) => resolve(null)));
  const begin = () => {
    /** @type {Message} */
    const message = { parts: [], resolvers: [] };
    setImmediate(() => {
      next = null;
      unanswered.push(message);
      socket.send(Buffer.concat(message.parts));
    });
    return message;
  };
  return (_, key) =>
    new Promise((resolve) => {
      next ??= begin();
      next.parts.push(Buffer.from(key), value);
      next.resolvers.push(resolve);
    });
}

/** @param {number} connection @returns {Promise<Call>} */
async function connect(connection) {
  if (operation === "http-lock") {
    const takeLock = await connectHttp(/** @type {string} */ (endpoints[connection % endpoints.length]), lockClient);
    return (caller) => takeLock(lockOf(caller));
  }
  if (checkout !== undefined) return connectQuorate(checkout, connection);
  if (lockClient === undefined) return connectBare();
  const takeLock = lockClient === "Redlock" ? connectRedlock(endpoints) : connectEtcd(endpoints);
  return (caller) => takeLock(lockOf(caller));
}

const calls = await Promise.all(Array.from({ length: connections }, (_, index) => connect(index)));

/** @typedef {import("node:perf_hooks").RecordableHistogram} Latencies In microseconds. */

/** @param {number} callers @param {number} pauseMs @param {number} endMs @param {Latencies} latencies */
async function runClosedLoop(callers, pauseMs, endMs, latencies) {
  const repeat = async (/** @type {unknown} */ _, /** @type {number} */ caller) => {
    const call = /** @type {Call} */ (calls[caller % connections]);
    for (let nowMs = performance.now(); nowMs < endMs;) {
      const sentMs = nowMs;
      await call(caller, `key-${draw(keys)}`);
      nowMs = performance.now();
      latencies.record(Math.ceil(1_000 * (nowMs - sentMs)) || 1);
      if (pauseMs > 0) nowMs = await sleep(pauseMs).then(() => performance.now());
    }
  };
  await Promise.all(Array.from({ length: callers }, repeat));
}

/** @param {number} rate @param {number} endMs @param {Latencies} latencies */
async function runOpenLoop(rate, endMs, latencies) {
  const send = async (/** @type {number} */ index, /** @type {number} */ dueMs) => {
    const call = /** @type {Call} */ (calls[index % connections]);
    await call(index, `key-${draw(keys)}`);
    latencies.record(Math.ceil(1_000 * (performance.now() - dueMs)) || 1);
  };
  const recordedBefore = latencies.count;
  let sent = 0;
  let nowMs = performance.now();
  for (let dueMs = nowMs; dueMs < endMs; dueMs -= (1_000 * Math.log(1 - Math.random())) / rate) {
    while (nowMs < dueMs) {
      await sleep(1);
      nowMs = performance.now();
    }
    // A failed call ends the process, as an unhandled rejection.
    void send(sent++, dueMs);
  }
  while (latencies.count - recordedBefore < sent) await sleep(1);
}

const latencies = createHistogram();

/** @param {import("./systems.ts").Step} step */
async function runStep(step) {
  const { callers, seconds, rate, pauseMs = 0 } = step;
  isContended = step.isContended ?? false;
  const [startMs, recordedBefore] = [performance.now(), latencies.count];
  const endMs = startMs + 1_000 * seconds;
  if (callers === 0) await sleep(1_000 * seconds);
  else if (rate === undefined) await runClosedLoop(callers, pauseMs, endMs, latencies);
  else await runOpenLoop(rate, endMs, latencies);
  return { calls: latencies.count - recordedBefore, seconds: (performance.now() - startMs) / 1_000 };
}

for await (const line of createInterface(process.stdin)) {
  const request = JSON.parse(line);
  console.log(JSON.stringify(request.kind === "step" ? await runStep(request) : takeLatencies(latencies)));
}
process.exit();
