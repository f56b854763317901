import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { freePorts } from "quorate";
import { releaseTest } from "../abridged.ts";
import { exampleFolder, reportOf } from "../docs/run-examples.ts";
import { browserArguments, browserPath, skipWithoutBrowser as skip } from "../quorate/browser.ts";
import { finished, quorate, up } from "../quorate/command.ts";
import { limitMs, limitText } from "../real-time.ts";
import { V8_FLAGS } from "../v8-flags.ts";
import { PrintedLines } from "./chat-servers.ts";

const EXAMPLE = fileURLToPath(new URL("../../examples/tickets", import.meta.url));
const pictures = fileURLToPath(new URL("../../screenshots", import.meta.url));
const read = (file: string) => readFileSync(join(EXAMPLE, file), "utf8");
const start = (file, ...args) => [...process.execArgv, ...V8_FLAGS, file, ...args];
const simulate = (folder: string) => finished(spawn(process.execPath, start(join(folder, "simulate.ts"), "3")));

test("the shop compiles", async () => {
  const checked = await finished(spawn("npx", ["tsc", "-p", EXAMPLE]));
  assert.equal(checked.code, 0, checked.stdout);
});

releaseTest("the shop holds in its simulation", async () => {
  const { stdout, stderr } = await simulate(EXAMPLE);
  assert.equal(stdout, "The shop held in 3 runs.\n", stderr);
  assert.match(stderr, /^simulate: no failure in 3 runs/u);
});

releaseTest("the mistake in the refund that the README suggests is found, and shrunk to one call", async () => {
  await using folder = exampleFolder();
  cpSync(EXAMPLE, folder.path, { recursive: true });
  const [mistake] = /\.add\([^`]+/u.exec(read("README.md"))!;
  writeFileSync(join(folder.path, "app.ts"), read("app.ts").replace(".add(PRICE)", mistake));
  assert.match(
    reportOf(await simulate(folder.path)),
    /^U1 in seed \d: wallets and tills hold 299, not 300\n.*transact.*\n.*tx\.wallets.*\n.*tx\.events.*hold.*\n$/u,
  );
});

releaseTest(
  "in a browser, a purchase outlives a killed node, and a hold counts down and expires",
  { skip },
  async (t) => {
    await using folder = exampleFolder();
    const [port, ...ports] = await freePorts(4);
    const shopUrl = `http://127.0.0.1:${port}`;
    const cluster = await up(ports, folder.path, ["--allow-deploy", "--origins", shopUrl]);
    const env = { ...process.env, PORT: String(port), QUORATE_ENDPOINTS: cluster.endpoints, HOLD_SECONDS: "15" };
    let shop;
    try {
      assert.equal((await quorate(["deploy", join(EXAMPLE, "app.ts"), "--timeout", limitText(60)], env)).code, 0);
      shop = spawn(process.execPath, start(join(EXAMPLE, "server.ts")), { env, stdio: ["ignore", "pipe", "inherit"] });
      const lines = new PrintedLines(shop);
      const browser = await chromium.launch({
        executablePath: browserPath,
        args: browserArguments,
        timeout: limitMs(120_000),
      });
      t.after(() => browser.close());
      await lines.find("The shop is ready");
      const user = "<img src=x>";
      const context = await browser.newContext({ viewport: { width: 390, height: 780 } });
      context.setDefaultTimeout(limitMs(120_000));
      const page = await context.newPage();
      await page.goto(`${shopUrl}/?user=${encodeURIComponent(user)}`);
      const [live] = await Promise.all([
        page.waitForEvent("popup"),
        page.getByRole("link", { name: "live page" }).click(),
      ]);
      await live.locator("#app-deploy", { hasText: "app.ts" }).waitFor();
      const seat = (name) => page.getByRole("region", { name: "Opera" }).getByRole("button", { name });
      await seat(/^1: free/u).click();
      await live.click("[data-node='1'] [data-action=kill]");
      for (const name of [/^1: buy/u, /^2: free/u]) await seat(name).click();
      await page.getByText(`${user} has 60.`).waitFor();
      await seat(/^2: buy \(\d s\)/u).waitFor();
      mkdirSync(pictures, { recursive: true });
      await page.screenshot({ path: join(pictures, "tickets.png") });
      await page.getByText(`${user} has 80.`).waitFor();
      await page.getByText("Your hold of seat 2 has expired.").waitFor();
      await Promise.all([seat(/^1: yours/u).waitFor(), seat(/^2: free/u).waitFor()]);
      await Promise.all([lines.find("Your ticket for Opera: seat 1."), lines.find("Your hold for Opera has expired")]);
      assert.equal(await page.locator("img").count(), 0);
    } finally {
      shop?.kill();
      await cluster.stop();
    }
  },
);
