/** What test runners tend to break in a simulation. The libraries are loaded first, so that they store the real functions. */
import assert from "node:assert/strict";
import { scrypt } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import http from "node:http";
import timers from "node:timers/promises";
import { promisify } from "node:util";
import pino from "pino";
import { connect, room } from "quorate";

const { setTimeout: sleep, setImmediate: nextTurn } = timers;
const derive = promisify(scrypt);
const logs = [pino(), pino(pino.destination({ sync: false }))];
const RealDate = Date;
const { findFailure, readRepro, simulate, SimulationError, writeFailure } = await import("quorate/sim");
const { random } = Math;

const ONE_RUN = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const runAlone = async (client, options) => (await findFailure({ ...ONE_RUN, clients: [client], ...options })).failure;

const doors = room({
  name: "doors",
  state: { visits: new Map(), last: [{ at: new Date(0) }] },
  methods: { enter: (c, name) => c.state.visits.set(name, structuredClone(c.state.last)).size },
});
async function client() {
  const beganMs = Date.now();
  await sleep(5_000);
  assert.deepEqual([new Date().getTime(), new Date().constructor], [Date.now(), Date]);
  writeFileSync("trace.log", "");
  await nextTurn();
  await derive("a", "b", 8, { N: 16 });
  assert.equal((await import("./late.js")).answer, 42);
  for (const log of logs) log.info("from pino");
  assert.ok(Math.abs(Date.now() - beganMs - 5_000) < 5, `${Date.now() - beganMs} ms have passed`);
  assert.equal(await connect("db.invalid:1").room(doors).at("a").enter(String(random())), 1);
}
assert.equal((await runAlone(client, { nodes: 1, app: { doors } }))?.text, undefined);
assert.deepEqual([Date, new Date().constructor], [RealDate, RealDate]);
assert.equal((await runAlone(() => writeFile("leak", "")))?.text, undefined);
assert.equal(existsSync("leak"), false);
assert.match((await runAlone(async () => void Promise.reject(new Error("stray")))).witness, /unhandled.*stray/u);

const web = () => void http.createServer((request, reply) => request.pipe(reply)).listen(80);
const post = async () => assert.equal(await (await fetch("http://web", { method: "POST", body: "a" })).text(), "a");
assert.equal((await runAlone(post, { processes: { web } }))?.text, undefined);

const failing = { ...ONE_RUN, clients: [async (_q, { violated }) => violated("wrong")] };
const error = await simulate(failing).catch((thrown) => thrown);
assert.ok(error instanceof SimulationError);
const [saved] = writeFailure("failures", error.failure);
await assert.rejects(simulate({ ...failing, replay: readRepro(saved) }), { message: error.message });

function clock() {
  process.stdout.on("probe", () => undefined);
  console.log("hour", new Date(0).getHours(), Temporal.Now.instant().epochMilliseconds - Date.now());
}
const east = { main: clock, env: { TZ: "Asia/Tokyo" } };
const { text } = await runAlone(async () => undefined, { processes: { east }, invariants: [async () => "wrong"] });
assert.match(text, /east \| hour 9 0$/u);
assert.equal(process.stdout.listenerCount("probe"), 0);
