import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { findFailure, simulate } from "quorate/sim";
import { writeProject } from "./modules/project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 2, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const HEAD = `import os from "node:os";
  import hooks from "node:perf_hooks";
  import channels from "node:diagnostics_channel";
  import timers, { setTimeout as sleep } from "node:timers/promises";
  const attempt = async (run) => { try { return await run(); } catch (error) { return ["throws", error.name, error.code]; } };
  const isNow = (ms) => Math.abs(ms - Date.now()) < 60_000;`;

/** Each is the body of an async function. No result depends on how fast the machine is. */
const PROGRAMS = {
  environment: {
    "values become strings": `process.env.A ??= 3; process.env.A += 1; process.env.B = undefined; Object.assign(process.env, { C: true, "": "x", "a=b": "x" });
      return [process.env.A, process.env.B, process.env.C, "" in process.env, "a=b" in process.env];`,
    "a symbol as a value": `process.env.A = Symbol();`,
    "a getter as a variable": `Object.defineProperty(process.env, "A", { get() {} });`,
    "a frozen environment": `Object.freeze(process.env);`,
    "a copy": `return [structuredClone(process.env).HOME, { ...process.env }.TMPDIR];`,
    "a child object": `const child = Object.create(process.env); child.HOME = 1; return [child.HOME, process.env.HOME];`,
    folders: `const before = [os.tmpdir(), os.homedir()]; process.env.TMPDIR = "/other/"; process.env.HOME = "/other/home";
      return [before, os.tmpdir(), os.homedir()];`,
  },
  "time zone": {
    "local fields": `const date = new Date("2024-03-09T20:00:00Z"); return [date.getDate(), date.getHours(), date.getTimezoneOffset(), date.getUTCHours()];`,
    "local texts": `const date = new Date(0); return [String(date), date.toDateString(), date.toTimeString(), date.toLocaleString("en"), date.toLocaleTimeString("de")];`,
    "local input": `return [new Date(2024, 2, 10), new Date("2024-03-10T00:00"), Date.parse("2024-03-10T00:00"), new Date(0).setHours(0), new (class extends Date {})(2024, 0)];`,
    Intl: `return [Intl.DateTimeFormat().resolvedOptions().timeZone, new Intl.DateTimeFormat("de", { timeStyle: "short" }).format(0), Intl.DateTimeFormat() instanceof Intl.DateTimeFormat];`,
    Temporal: `return [Temporal.Now.timeZoneId(), Temporal.Now.zonedDateTimeISO().offset, Temporal.Instant.fromEpochMilliseconds(0).toLocaleString("de")];`,
    "a change of TZ": `const date = new Date(0), hours = [date.getHours()];
      process.env.TZ = "America/New_York"; hours.push(date.getHours()); await sleep(1); hours.push(date.getHours());
      delete process.env.TZ; return [hours, date.getHours()];`,
  },
  clocks: {
    Temporal: `const { Now } = Temporal, zoned = [Now.zonedDateTimeISO(), Now.plainDateTimeISO("UTC").toZonedDateTime("UTC"), Now.instant()];
      return zoned.map(({ epochMilliseconds }) => isNow(epochMilliseconds));`,
    "Temporal after a wait": `const end = Temporal.Now.instant().add({ milliseconds: 10 }); await sleep(30); return Temporal.Instant.compare(Temporal.Now.instant(), end);`,
    "Temporal in an unknown zone": `Temporal.Now.plainDateISO("Nowhere");`,
    Intl: `const formatter = new Intl.DateTimeFormat("en", { year: "numeric" }), year = new Date().getFullYear();
      return [formatter.format() - year, formatter.formatToParts()[0].value - year, formatter.format === formatter.format];`,
    origin: `return [isNow(performance.timeOrigin + performance.now()), isNow(performance.toJSON().timeOrigin + performance.now())];`,
    uptime: `const before = process.uptime(); await sleep(30); return [process.uptime() - before > 0.02, process.uptime() < 600];`,
    "a measure of a wait": `performance.mark("a"); await sleep(30); return performance.measure("work", "a").duration > 20;`,
    "marks and measures": `performance.clearMarks(); performance.clearMeasures();
      const mark = performance.mark("b", { startTime: 7, detail: [1] }); performance.mark("a", { startTime: 2 });
      performance.measure("m", "a", "b"); performance.measure("n", { start: "b", duration: 3 }); performance.measure("o", { end: 9, duration: 1, detail: 4 });
      performance.clearMarks("a");
      return [mark instanceof PerformanceMark, performance.getEntries(), performance.getEntriesByName("m", "mark"), performance.getEntriesByType("mark")];`,
    "a missing mark": `performance.measure("work", "missing");`,
    "a negative mark": `performance.mark("a", { startTime: -1 });`,
    "an observer": `const { promise, resolve } = Promise.withResolvers();
      new PerformanceObserver((list, observer) => resolve(list.getEntries().map(({ name }) => name), observer.disconnect())).observe({ entryTypes: ["measure", "function"] });
      performance.mark("a"); performance.measure("m"); hooks.timerify(function work() {})();
      return promise;`,
    "an observer without a type": `new PerformanceObserver(() => {}).observe({});`,
    "the monitor of the event loop": `const monitor = hooks.monitorEventLoopDelay({ resolution: 1 }), changes = [monitor.enable(), monitor.enable()];
      while (monitor.count === 0) await sleep(5);
      return [changes, monitor.mean > 0, monitor.disable(), performance.eventLoopUtilization().utilization <= 1];`,
  },
  timers: {
    "an interval that ends itself": `let ticks = 0; setInterval(function () { ticks++; clearInterval(this); }, 1); await sleep(20); return ticks;`,
    "a timeout that repeats itself": `let ticks = 0; await new Promise((done) => setTimeout(function () { ++ticks < 3 ? this.refresh() : done(); }, 1)); return ticks;`,
    "a refresh after the end": `let ticks = 0; const timer = setTimeout(() => ticks++, 1); await sleep(5); timer.refresh(); await sleep(5);
      timer.close().refresh(); await sleep(5); return ticks;`,
    "an immediate": `const immediate = setImmediate(() => {}), hadRef = immediate.hasRef();
      const isSelf = await new Promise((done) => { const own = setImmediate(function () { done(this === own); }); });
      return [isSelf, hadRef, immediate.hasRef(), "refresh" in immediate];`,
    "clearing something else": `const ran = []; clearTimeout(setImmediate(() => ran.push("immediate"))); clearImmediate(setTimeout(() => ran.push("timeout"), 1));
      clearTimeout({ close: () => ran.push("closed") }); clearTimeout(null); clearTimeout(String(+setTimeout(() => ran.push("text"), 1)));
      await sleep(10); return ran.sort();`,
    "a delay with a fraction": `const order = []; setTimeout(() => order.push("first"), 1.9); setTimeout(() => order.push("second"), 1.1); await sleep(10); return order;`,
    "the fields of a timer": `const timer = setInterval(() => {}, "20"), read = () => [timer._idleTimeout, timer._repeat, timer._destroyed];
      return [read(), (clearInterval(timer), read())];`,
    "a delay that overflows": `const warned = new Promise((done) => process.once("warning", done)); await new Promise((done) => setTimeout(done, 2 ** 31)); return (await warned).name;`,
    "wrong callbacks": `return Promise.all([setTimeout, setInterval, setImmediate].map((start) => attempt(() => void start("code"))));`,
    "delays of a signal": `return Promise.all([1.5, "1000", -5, NaN, undefined, 2 ** 32, 0].map((ms) => attempt(() => AbortSignal.timeout(ms).aborted)));`,
    "wrong arguments of a wait": `const calls = [["1"], [1, 0, null], [1, 0, { signal: 1 }], [1, 0, { ref: 1 }], [1, 0, { signal: AbortSignal.abort() }]];
      return Promise.all(calls.flatMap((call) => [attempt(() => sleep(...call)), attempt(() => timers.setInterval(...call).next())]));`,
    "a slow consumer of an interval": `const ticks = timers.setInterval(1); await ticks.next(); for (let round = 0; round < 5; round++) await sleep(2);
      const first = await Promise.race([ticks.next().then(() => "tick"), timers.setImmediate("turn")]); await ticks.return(); return first;`,
    "an aborted interval": `for await (const _ of timers.setInterval(9e4, 0, { signal: AbortSignal.timeout(1) }));`,
    "a wait for shared memory": `const cell = new Int32Array(new SharedArrayBuffer(4)), waits = [5, 9e4].map((ms) => Atomics.waitAsync(cell, 0, 0, ms).value);
      const alive = setInterval(() => {}, 1); await waits[0]; clearInterval(alive); Atomics.notify(cell, 0); return Promise.all(waits);`,
  },
  subscriptions: {
    "a channel": `const heard = [], hear = (message) => heard.push(message), channel = channels.channel("orders");
      channels.subscribe("orders", hear); channel.publish(1); const changes = [channel.unsubscribe(hear), channel.unsubscribe(hear)]; channel.publish(2);
      return [heard, changes, channel.hasSubscribers];`,
    "the standard streams": `const { stdin, stdout, stderr } = process;
      return [stdin.fd, stdout.fd, stderr.fd, stdout.isTTY, await new Promise((done) => stderr.write("", done))];`,
  },
};

for (const [subject, programs] of Object.entries(PROGRAMS))
  test(`a process gets the same results as under Node: ${subject}`, async (t) => {
    const steps = Object.entries(programs).map(
      ([name, body]) => `results[${JSON.stringify(name)}] = await attempt(async () => { ${body} });`,
    );
    const entry = writeProject(t, {
      "web.mjs": `${HEAD} const results = {}; ${steps.join("\n")}
        (globalThis.report ?? console.log)(JSON.stringify(results));`,
    });
    const env = { TZ: "Asia/Tokyo", TMPDIR: "/scratch", HOME: "/shop" };
    const real = spawnSync(process.execPath, [fileURLToPath(entry)], { env: { ...process.env, ...env } });
    globalThis.report = t.mock.fn();
    t.after(() => delete globalThis.report);
    await simulate({ ...CALM, processes: { web: { entry, env } } });
    assert.deepEqual(JSON.parse(globalThis.report.mock.calls[0].arguments[0]), JSON.parse(String(real.stdout)));
  });

test("each process and client has its own variables and zone, and the test keeps its own", async () => {
  const readTest = () => [process.env.TZ, process.env.OWNER, new Date(0).getHours()];
  const before = readTest();
  const seen = {};
  const main = async ({ name, sleep }) => {
    process.env.OWNER = name;
    await sleep(100);
    seen[name] = [process.env.OWNER, new Date(0).getHours(), new Date(1970, 0, 1).getTime() / 3_600_000];
  };
  const client = (_q, tools) => ((process.env.TZ = "UTC"), main({ ...tools, name: "client" }));
  await simulate({
    ...CALM,
    processes: { east: { main, env: { TZ: "Asia/Tokyo" } }, west: { main, env: { TZ: "America/New_York" } } },
    clients: [client],
    invariants: [async () => (assert.deepEqual(readTest(), before), null)],
  });
  assert.deepEqual(seen, { east: ["east", 9, -9], west: ["west", 19, 5], client: ["client", 0, 0] });
  assert.deepEqual(readTest(), before);
});

test("each life of a module begins with the variables of the test", async (t) => {
  const web = writeProject(t, {
    "web.mjs": `import { env } from "node:process";
      export default ({ hit }) => { env.STARTS = (env.STARTS ?? "") + "x"; hit(process.env.STARTS); process.exit(1); };`,
  });
  const { counts } = await findFailure({ ...CALM, processes: { web } });
  assert.ok(counts.x > 1 && !("xx" in counts) && !("STARTS" in process.env));
});

test("in a worker thread, where the zone cannot change, another TZ fails the run", (t) => {
  const main = writeProject(t, {
    "test.mjs": `import { Worker } from "node:worker_threads"; new Worker("./thread.mjs");`,
    "thread.mjs": `import { findFailure } from "quorate/sim";
      const web = { main() {}, env: { TZ: "Pacific/Chatham" } };
      console.log((await findFailure({ nodes: 0, faults: [], shrinkSeconds: 0, processes: { web } })).failure.witness);`,
  });
  const { stdout } = spawnSync(process.execPath, [fileURLToPath(main)], { cwd: new URL(".", main), encoding: "utf8" });
  assert.match(stdout, /changes TZ to Pacific\/Chatham.* worker thread/u);
});

test("a room reads its date from Temporal, and may not use that in its state", async () => {
  const { room } = await import("quorate");
  const lag = (c) => Temporal.Now.instant().epochMilliseconds - c.dateMs;
  const run = (state) => {
    const clocks = room({ name: "clocks", state, methods: { lag } });
    const client = async (q) => assert.equal(await q.room(clocks).at("a").lag(), 0);
    return findFailure({ ...CALM, nodes: 1, app: { clocks }, clients: [client] });
  };
  assert.equal((await run({})).failure, null);
  await assert.rejects(async () => run(() => ({ year: Temporal.Now.plainDateISO().year })), /cannot use the clock/u);
});
