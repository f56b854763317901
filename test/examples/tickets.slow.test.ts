import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { freePorts } from "quorate";
import { exampleFolder } from "../docs/run-examples.ts";
import { browserArguments, browserPath, skipWithoutBrowser as skip } from "../quorate/browser.ts";
import { finished } from "../quorate/command.ts";
import { PrintedLines } from "./chat-servers.ts";

const EXAMPLE = fileURLToPath(new URL("../../examples/tickets", import.meta.url));
const pictures = fileURLToPath(new URL("../../screenshots", import.meta.url));
const read = (file: string) => readFileSync(join(EXAMPLE, file), "utf8");
const simulate = (folder: string) =>
  finished(spawn(process.execPath, ["--no-turbo-inlining", join(folder, "simulate.mjs"), "3"]));

test("the shop has at most 250 lines without its page, and holds in its simulation", async () => {
  assert.ok(["shop.mjs", "start.mjs", "simulate.mjs"].map(read).join("").split("\n").length <= 250);
  assert.deepEqual(await simulate(EXAMPLE), { code: 0, stdout: "The shop held in 3 runs.\n", stderr: "" });
});

test("the mistake in the refund that the README suggests is found, and shrunk to one call", async () => {
  await using folder = exampleFolder();
  cpSync(EXAMPLE, folder.path, { recursive: true });
  const [mistake] = /room\.send\([^`]+/u.exec(read("README.md"))!;
  writeFileSync(join(folder.path, "shop.mjs"), read("shop.mjs").replace("room.send(wallets, user, PRICE)", mistake));
  const { stdout, stderr } = await simulate(folder.path);
  assert.match(stdout, /^U1 in seed \d: wallets and tills hold 299, not 300\n.*atomic\(\).*hold: \d.*\n$/u, stderr);
});

test("in a browser, a bought seat stays, and an expired hold brings the money and a mail", { skip }, async () => {
  await using folder = exampleFolder();
  const ports = await freePorts(3);
  const env = { ...process.env, TICKETS_PORTS: ports.join(), HOLD_SECONDS: "10" };
  const shop = spawn(process.execPath, [join(EXAMPLE, "start.mjs")], {
    cwd: folder.path,
    env,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = finished(shop);
  const lines = new PrintedLines(shop);
  const browser = await chromium.launch({ executablePath: browserPath, args: browserArguments, timeout: 120_000 });
  try {
    await lines.find("The shop is ready");
    const user = "<img src=x>";
    const page = await browser.newPage({ viewport: { width: 390, height: 780 } });
    page.setDefaultTimeout(120_000);
    await page.goto(`http://127.0.0.1:${ports[0]}/shop?user=${encodeURIComponent(user)}`);
    const seat = (name: string) =>
      page.getByRole("region", { name: "Opera" }).getByRole("button", { name, exact: true });
    for (const name of ["1: free", "1: buy", "2: free"]) await seat(name).click();
    await page.getByText(`${user} has 60.`).waitFor();
    mkdirSync(pictures, { recursive: true });
    await page.screenshot({ path: join(pictures, "tickets.png") });
    await page.getByText(`${user} has 80.`).waitFor();
    await Promise.all([seat("1: yours").waitFor(), seat("2: free").waitFor()]);
    await Promise.all([lines.find("Your ticket for Opera: seat 1."), lines.find("Your hold for Opera has expired")]);
    assert.equal(await page.locator("img").count(), 0);
  } finally {
    await browser.close();
    shop.kill("SIGTERM");
    await ended;
  }
  assert.equal((await ended).code, 0);
});
