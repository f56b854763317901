import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { chromium } from "playwright-core";
import { browserArguments, browserPath, skipWithoutBrowser as skip } from "../../quorate/browser.ts";
import { cluster } from "./shared-cluster.ts";

/** Uses each recipe once. */
const PROGRAM = `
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

test("a page can use all recipes, also if the browser does not trust its origin", { skip }, async () => {
  const { outputFiles } = await build({
    stdin: { contents: PROGRAM, resolveDir: fileURLToPath(new URL("../../../packages/sdk/src", import.meta.url)) },
    bundle: true,
    format: "iife",
    globalName: "program",
    conditions: ["quorate-source"],
    platform: "browser",
    target: "es2025",
    write: false,
  });
  const browser = await chromium.launch({ executablePath: browserPath, args: browserArguments });
  try {
    const [endpoint] = cluster.endpoints;
    const page = await browser.newPage();
    // Browsers have `randomUUID` only on pages with TLS, or from the same machine.
    await page.addInitScript("delete Crypto.prototype.randomUUID");
    await page.goto(`${endpoint!.replace("ws:", "http:")}/livez`);
    await page.addScriptTag({ content: outputFiles[0]!.text });
    const seen = await page.evaluate(`program.run("${endpoint}")`);
    assert.deepEqual(seen, ["leads", "ran", "kitchen", "blue", true, "ann"]);
  } finally {
    await browser.close();
  }
});
