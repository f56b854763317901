/** The sessions of these pages outlast each test, so no lock becomes free by expiry. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { type Browser, chromium, type Page } from "playwright-core";
import { createNode, freePorts, type EmbeddedNode } from "quorate";
import { connect, type QuorateLite } from "quorate/lite";
import { browserArguments, browserPath, skipWithoutBrowser as skip } from "../quorate/browser.ts";
import { bundleForBrowser } from "./browser-bundle.ts";

const ENTRIES = ["quorate/lite", "quorate"];
const scripts = new Map<string, string>();
const site = createServer(({ url }, response) => {
  const script = scripts.get(url!);
  response.setHeader("content-type", script === undefined ? "text/html" : "text/javascript");
  response.end(script ?? "<title>A page</title>");
});
let origin: string;
let folder: string;
let endpoints: string[];
let nodes: EmbeddedNode[];
let other: QuorateLite;
let browser: Browser;

/** Runs the body of an async function in the page. Playwright's `evaluate` does not survive the back/forward cache. */
async function run(page: Page, body: string): Promise<unknown> {
  const session = await page.context().newCDPSession(page);
  const { result, exceptionDetails } = await session.send("Runtime.evaluate", {
    expression: `(async () => { ${body} })()`,
    awaitPromise: true,
    returnByValue: true,
  });
  assert.equal(exceptionDetails?.exception?.description, undefined);
  return result.value;
}

function connecting(entry: string): string {
  const options = JSON.stringify({ endpoints, sessionTtlMs: 180_000 });
  return `globalThis.q = (await import("${origin}/${entry}")).connect(${options});`;
}

async function openTab(entry: string): Promise<Page> {
  const page = await browser.newPage();
  await page.goto(origin);
  await run(page, connecting(entry));
  return page;
}

describe("in Chromium", { skip, timeout: 120_000 }, () => {
  before(async () => {
    for (const entry of ENTRIES) scripts.set(`/${entry}`, await bundleForBrowser(`export { connect } from "${entry}"`));
    await once(site.listen(0, "127.0.0.1"), "listening");
    origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
    folder = mkdtempSync(join(tmpdir(), "quorate-tabs-"));
    endpoints = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const peers = Object.fromEntries(endpoints.map((address, index) => [index + 1, address]));
    nodes = await Promise.all(
      [1, 2, 3].map((id) => createNode({ cluster: "tabs", id, data: join(folder, `${id}`), peers, origins: [origin] })),
    );
    other = connect(endpoints);
    const ignoreDefaultArgs = ["--disable-back-forward-cache"];
    browser = await chromium.launch({ executablePath: browserPath, args: browserArguments, ignoreDefaultArgs });
  });
  after(async () => {
    site.close();
    await browser.close();
    await other.close();
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(folder, { recursive: true });
  });
  for (const entry of ENTRIES)
    test(`${entry}: a reloaded page gets its lock, and has saved its work`, () => reload(entry));
  test("a page in the back/forward cache holds nothing, and knows that when it returns", leaveAndReturn);
  test("a frozen tab keeps its lock, and a closed one gives it up", freezeAndClose);
  test("a page can use mode and ifAvailable", shareLock);
  test("a worker can hold a lock", holdInWorker);
  test("a page can use all recipes, also if the browser does not trust its origin", useRecipes);
});

async function reload(entry: string): Promise<void> {
  await using page = await openTab(entry);
  await run(
    page,
    `await q.lock.acquire("${entry}");
    for (const type of ["pagehide", "visibilitychange"]) addEventListener(type, () => q.kv.put("${entry}" + type, "saved"));`,
  );
  await page.reload();
  assert.equal(await run(page, `${connecting(entry)} return (await q.lock.acquire("${entry}")).state;`), "held");
  for (const type of ["pagehide", "visibilitychange"]) assert.notEqual(await other.kv.get(entry + type), null, type);
}

async function leaveAndReturn(): Promise<void> {
  await using page = await openTab("quorate/lite");
  const busy = await other.lock.acquire("busy");
  await run(
    page,
    `const failureOf = (call) => call.then(() => "none", ({ code, outcome }) => code + " " + outcome);
    globalThis.held = await q.lock.acquire("draft");
    await q.kv.put("present", "ann", { ephemeral: true });
    globalThis.wait = failureOf(q.lock.acquire("busy", { timeoutMs: 0 }));
    while ((await q.lock.describe("busy")).waiters.length === 0);
    addEventListener("pagehide", () => (globalThis.inFlight = failureOf(q.kv.put("last", "words"))));
    addEventListener("pageshow", ({ persisted }) => (globalThis.atReturn = { persisted, state: held.state }));
    held.signal.addEventListener("abort", () => {
      localStorage.lost = "yes";
      globalThis.unsent = failureOf(q.kv.put("stale", "write"));
    });
    globalThis.retry = wait.then(() => q.lock.acquire("busy", { timeoutMs: 0 }));`,
  );
  await page.goto(`${origin}/elsewhere`);
  const next = await other.lock.acquire("draft");
  assert.equal(await run(page, "return localStorage.lost"), "yes");
  assert.deepEqual((await other.lock.describe("busy")).waiters, []);
  assert.equal(await other.kv.get("present"), null);
  await Promise.all([next.release(), busy.release()]);

  await page.goBack({ waitUntil: "commit" });
  assert.deepEqual(await run(page, "return atReturn"), { persisted: true, state: "lost" });
  assert.deepEqual(await run(page, "return { wait: await wait, inFlight: await inFlight, unsent: await unsent }"), {
    wait: "SESSION_ENDED not-applied",
    inFlight: "SESSION_ENDED unknown",
    unsent: "SESSION_ENDED not-applied",
  });
  assert.equal(await run(page, "return (await retry).state"), "held");
  assert.ok(Number(await run(page, 'return (await q.lock.acquire("draft")).token')) > next.token);
  assert.equal(await other.kv.get("stale"), null);
}

async function freezeAndClose(): Promise<void> {
  const page = await openTab("quorate/lite");
  await run(page, 'globalThis.held = await q.lock.acquire("tab");');
  const session = await page.context().newCDPSession(page);
  await session.send("Page.setWebLifecycleState", { state: "frozen" });
  assert.equal(await other.lock.tryAcquire("tab"), null);
  await session.send("Page.setWebLifecycleState", { state: "active" });
  assert.equal(await run(page, 'await q.kv.put("awake", "yes"); return held.state'), "held");
  await session.send("Page.close");
  assert.equal((await other.lock.acquire("tab")).state, "held");
}

async function holdInWorker(): Promise<void> {
  scripts.set("/worker", `${connecting("quorate/lite")} postMessage((await q.lock.acquire("worker")).state);`);
  await using page = await openTab("quorate/lite");
  const state = await run(
    page,
    `const worker = new Worker("/worker", { type: "module" });
    return new Promise((resolve) => (worker.onmessage = worker.onerror = ({ data, message }) => resolve(data ?? message)));`,
  );
  assert.equal(state, "held");
}

async function shareLock(): Promise<void> {
  await using page = await openTab("quorate/lite");
  await other.lock.acquire("book", { mode: "shared" });
  const attempt = (mode: string): Promise<unknown> =>
    run(page, `return q.lock.withLock("book", () => "ran", { mode: "${mode}", ifAvailable: true })`);
  assert.equal(await attempt("shared"), "ran");
  assert.equal(await attempt("exclusive"), null);
}

/** Uses each recipe once. */
const RECIPES = `
import * as quorate from "./browser.ts";
const { announce, connect, discover, jobQueue, liveConfig, oncePer, rateLimiter, whileLeader } = quorate;
export async function run(endpoint) {
  const q = connect([endpoint]);
  const seen = [];
  await whileLeader(q, "tabs", () => void seen.push("leads"));
  await oncePer(q, "report", 60_000, () => void seen.push("ran"));
  await oncePer(q, "report", 60_000, () => void seen.push("ran twice"));
  await announce(q, "tabs", "kitchen");
  seen.push((await discover(q, "tabs")).pick());
  await q.kv.put("config", '{"color":"blue"}');
  seen.push((await liveConfig(q, "config", (document) => document)).current.color);
  seen.push(await rateLimiter(q, "mails", { limit: 1, periodMs: 60_000 }).tryAcquire());
  const queue = jobQueue(q, "mails");
  await queue.add("ann");
  const stop = new AbortController();
  await queue.work(({ data }) => { seen.push(data); stop.abort(); }, { signal: stop.signal });
  await q.close();
  return seen;
}`;

async function useRecipes(): Promise<void> {
  const { outputFiles } = await build({
    stdin: { contents: RECIPES, resolveDir: fileURLToPath(new URL("../../packages/sdk/src", import.meta.url)) },
    bundle: true,
    format: "iife",
    globalName: "program",
    conditions: ["quorate-source"],
    platform: "browser",
    target: "es2025",
    write: false,
  });
  await using page = await browser.newPage();
  // Browsers have `randomUUID` only on pages with TLS, or from the same machine.
  await page.addInitScript("delete Crypto.prototype.randomUUID");
  await page.goto(`http://${endpoints[0]}/livez`);
  await page.addScriptTag({ content: outputFiles[0]!.text });
  const seen = await page.evaluate(`program.run("ws://${endpoints[0]}")`);
  assert.deepEqual(seen, ["leads", "ran", "kitchen", "blue", true, "ann"]);
}
