import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { CODE_BYTES_MAX } from "@quorate/app";
import { bundleApp } from "@quorate/server";
import { releaseTest } from "../../abridged.ts";
import { bundleSource, sourceOf } from "./bundle-source.ts";
import { DATE_MS, runBundle } from "./real-runner.ts";

const start = async (t, cases, fields = "state: { list: [{ n: 1 }] }", limits = {}) => {
  const expressions = cases.map(({ code }) => code);
  return runBundle(t, await bundleSource(t, sourceOf(expressions, fields)), limits);
};

test("the clock, Intl, clones and objects without a prototype work in a method", async (t) => {
  const bare = "Object.assign(Object.create(null), { a: 1 })";
  const cases = [
    { code: "[Date.now(), globalThis.Date.now(), c.dateMs]", result: [DATE_MS, DATE_MS, DATE_MS] },
    { code: "[new Date(), new (class extends Date {})().getTime()]", result: [new Date(DATE_MS), DATE_MS] },
    { code: "Date().slice(0, 33)", result: "Mon Feb 03 2031 04:05:06 GMT+0000" },
    { code: "[new Date(2030, 0).getTime(), new Date(0) instanceof Date]", result: [Date.UTC(2030, 0), true] },
    { code: 'new Intl.DateTimeFormat("de", { dateStyle: "medium" }).format(new Date())', result: "03.02.2031" },
    { code: 'new Intl.DateTimeFormat("de", { dateStyle: "medium" }).format()', result: "03.02.2031" },
    { code: "Temporal.Now.instant().epochMilliseconds", result: DATE_MS },
    { code: "Temporal.Now.zonedDateTimeISO().toString().slice(0, 19)", result: "2031-02-03T04:05:06" },
    { code: '[Temporal.Now.plainDateISO().day, Temporal.Now.plainTimeISO("Asia/Tokyo").hour]', result: [3, 13] },
    { code: '[(1234.5).toLocaleString(), "a".localeCompare("B")]', result: ["1,234.5", -1] },
    { code: "typeof performance.now()", result: "number" },
    { code: "process.env.NODE_ENV", result: "production" },
    { code: "{ let n = 0; while (n < 3e6) n++; return n; }", result: 3e6 },
    {
      code: "{ const copy = structuredClone(c.state.list); copy[0].n++; c.state.list.push(...copy); }",
      state: { list: [{ n: 1 }, { n: 2 }] },
    },
    { code: `(c.state.list = [${bare}])`, result: [{ a: 1 }], state: { list: [{ a: 1 }] } },
    { code: `void c.room(r).at("other").m0(${bare})`, effects: [{ a: 1 }] },
  ];
  const app = await start(t, cases);
  for (const [index, { code, result, state = { list: [{ n: 1 }] }, effects = [] }] of cases.entries()) {
    const found = [await app.call(`r/${index}`, `m${index}`), await app.read(`r/${index}`), app.effects.splice(0)];
    assert.deepEqual(found, [result, state, effects], code);
  }
});

test("a stored bundle of an earlier release still loads if its state reads the clock of Temporal or Intl", async (t) => {
  const bundle = await bundleSource(t, sourceOf(["c.state.years"], "state: () => ({ years: 987654321 })"));
  const years = '[Temporal.Now.plainDateISO().year, +new Intl.DateTimeFormat("en", { year: "numeric" }).format()]';
  const code = bundle.code.replace("987654321", years);
  await assert.rejects(runBundle(t, { ...bundle, code }).call("r/a", "m0"), { message: /cannot use the clock/u });

  const earlier = runBundle(t, { ...bundle, code: code.replace("guardsAllClocks", "unknownThen") });
  const [ofTemporal, ofIntl] = await earlier.call("r/a", "m0");
  assert.ok(ofTemporal >= 2027 && ofIntl >= 2027, `${ofTemporal} and ${ofIntl}`);
});

test("each spelling of a random number gives another value in each call, and the room stores that value", async (t) => {
  const spellings = [
    "Math.random()",
    'globalThis["Math"].random()',
    "(({ random }) => random())(Math)",
    "crypto.randomUUID()",
    "globalThis.crypto.randomUUID()",
    "crypto.getRandomValues(new Uint32Array(4)).join()",
  ];
  const cases = spellings.map((spelling) => ({ code: `(c.state = ${spelling})` }));
  const app = await start(t, cases, "state: null");
  for (const [index, spelling] of spellings.entries()) {
    const [first, second] = [await app.call("r/a", `m${index}`), await app.call("r/a", `m${index}`)];
    assert.notEqual(first, second, spelling);
    assert.equal(await app.read("r/a"), second, spelling);
  }
});

releaseTest("Zod, lodash, date-fns and decimal.js fit into one bundle, and work together", async (t) => {
  const bundle = await bundleApp(fileURLToPath(new URL("libraries-app.ts", import.meta.url)));
  assert.ok(Buffer.byteLength(bundle.code) <= CODE_BYTES_MAX, `${Buffer.byteLength(bundle.code)} bytes`);
  const app = runBundle(t, bundle);
  const order = { email: "ann@example.com", prices: ["0.1", "0.2"] };
  assert.deepEqual(await app.call("orders/a", "place", order), { total: "0.3", due: "2031-02-05 04:05" });
  assert.equal((await app.call("orders/a", "place", order)).total, "0.6");
  await assert.rejects(app.call("orders/a", "place", { ...order, email: "ann" }), { message: /^refusal: .*email/ });
});

test("a mistake fails its call with its file and line, and changes nothing", async (t) => {
  const cases = [
    { code: '{ c.state.list.pop(); throw new Error("boom"); }', reason: "boom" },
    { code: "c.state.missing.field", reason: "undefined" },
    { code: "process.exit(1)", reason: "process.exit" },
    { code: "process.nextTick(() => {})", reason: "use c.setTimer" },
    { code: "queueMicrotask(() => {})", reason: "use c.setTimer" },
    { code: "setTimeout(() => {}, 1)", reason: "use c.setTimer" },
    { code: "globalThis.setInterval(() => {}, 1)", reason: "use c.setTimer" },
    { code: 'fetch("data:,")', reason: "add a job" },
    { code: "void Promise.resolve().then(() => c.state.list.pop())", reason: "promises" },
    { code: 'void (async () => { throw new Error("late"); })()', reason: "async functions" },
    { code: "process.env.LIMIT", reason: "process.env.LIMIT" },
    { code: "(function deeper() { return deeper() + 1; })()", reason: "call stack" },
  ];
  const app = await start(t, cases);
  for (const [index, { code, reason }] of cases.entries()) {
    const message = new RegExp(`^fault: .*${reason}.*\\(app.ts:${index + 3}\\)$`);
    await assert.rejects(app.call("r/a", `m${index}`), { message }, code);
  }
  assert.deepEqual(await app.read("r/a"), { list: [{ n: 1 }] });
});

test("a call that takes too long is stopped at its file and line, even if it catches errors", async (t) => {
  const cases = [
    { code: "{ for (;;) try { for (;;); } catch {} }" },
    { code: "{ for (;;) new Array(1e5).fill(1).sort(); }" },
    // V8 cannot pause within a regular expression.
    { code: '/^(a+)+$/.test("a".repeat(50) + "b")', place: "" },
  ];
  const app = await start(t, cases, "state: 0", { callMs: 100 });
  for (const [index, { code, place = ` \\(app.ts:${index + 3}\\)` }] of cases.entries()) {
    const message = new RegExp(`^stopped: it ran for more than 100 ms${place}`);
    await assert.rejects(app.call("r/a", `m${index}`), { message }, code);
  }
});

test("a call that takes too much memory is stopped", async (t) => {
  const cases = [
    { code: "{ for (const all = []; ; ) all.push(new Array(1e5).fill(0.5)); }" },
    { code: "{ for (const all = []; ; ) all.push(new Uint8Array(1 << 20).fill(1)); }" },
  ];
  const app = await start(t, cases, "state: 0", { bytesMax: 128 << 20 });
  for (const [index, { code }] of cases.entries())
    await assert.rejects(app.call("r/a", `m${index}`), { message: /^stopped: it (?:needed|ran out).* memory/ }, code);
});

test("console.log names the room, shows the state as it is, and has a limit for each call", async (t) => {
  const app = await start(t, [
    { code: '{ c.state.list[0].n++; console.log("%d is", 1, c.state); console.error("bad"); }' },
    { code: "{ for (let n = 0; n < 1000; n++) console.log(n); }" },
  ]);
  await app.call("r/a", "m1");
  assert.deepEqual(app.logs.splice(0).slice(99), [
    ["r/a", "99"],
    ["r/a", "(this call has logged more than 100 lines)"],
  ]);
  await app.call("r/b", "m0");
  assert.deepEqual(app.logs, [
    ["r/b", "1 is { list: [ { n: 2 } ] }"],
    ["r/b", "bad"],
  ]);
});
