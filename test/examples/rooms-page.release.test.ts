import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { type Browser, chromium, type Page } from "playwright-core";
import { buildBrowserModule } from "../../release/browser-module.ts";
import { browserArguments, browserPath, skipWithoutBrowser } from "../quorate/browser.ts";
import { limitMs } from "../real-time.ts";
import { startChatServers } from "./chat-servers.ts";
import { startPublicChat } from "./public-chat.ts";

const EXAMPLE = fileURLToPath(new URL("../../examples/rooms", import.meta.url));
/** Where the pictures go. Git ignores this folder. */
const pictures = fileURLToPath(new URL("../../screenshots", import.meta.url));
/** Time limit of each step. A vanished client loses its session only after ten seconds. */
const timeout = limitMs(120_000);

async function enter(browser: Browser, site: string, name: string, colorScheme: "light" | "dark"): Promise<Page> {
  const page = await browser.newPage({ colorScheme, viewport: { width: 390, height: 780 } });
  page.setDefaultTimeout(timeout);
  await page.goto(`${site}/chat?room=garden`);
  await page.getByLabel("Your name").fill(name);
  await page.keyboard.press("Enter");
  await page.locator("#members", { hasText: name }).waitFor();
  return page;
}

async function say(page: Page, text: string): Promise<void> {
  await page.getByLabel("Message", { exact: true }).fill(text);
  await page.keyboard.press("Enter");
}

test(
  "two people in a room of the example talk on after one of them has killed its leader",
  { skip: skipWithoutBrowser },
  async () => {
    mkdirSync(pictures, { recursive: true });
    await buildBrowserModule();
    await using servers = await startChatServers(EXAMPLE);
    const browser = await chromium.launch({ executablePath: browserPath, args: browserArguments, timeout });
    try {
      const [ann, ben] = await Promise.all([
        enter(browser, `http://${servers.addresses[0]}`, "Ann", "light"),
        enter(browser, `http://${servers.addresses[1]}`, "Ben", "dark"),
      ]);
      await ann.locator("#members", { hasText: "Ben" }).waitFor();
      const html = "<img src=x onerror=alert(1)>";
      await say(ann, html);
      await ben.locator("li", { hasText: html }).waitFor();
      assert.equal(await ben.locator("img").count(), 0, "what people say never becomes HTML");

      const button = ann.getByRole("button", { name: /^Kill server \d$/u });
      const leader = /\d/u.exec((await button.textContent())!)![0];
      await ben.screenshot({ path: join(pictures, "rooms-dark.png") });
      await button.click();
      await servers.printed(`server ${leader} was killed`);
      await say(ben, "still here");
      await ann.locator("li", { hasText: "still here" }).waitFor();
      await ann.locator("#place", { hasText: new RegExp(`Server [^${leader}] leads`, "u") }).waitFor();
      assert.deepEqual(await ann.locator("li").allTextContents(), [`Ann${html}`, "Benstill here"]);
      assert.equal(await ann.evaluate("document.documentElement.scrollWidth"), 390, "the page fits on a phone");
      await ann.screenshot({ path: join(pictures, "rooms.png") });

      await ben.close();
      await ann.locator("#members", { hasText: /^Here: Ann$/u }).waitFor();

      // The first server that was killed may be down still. Without the two others, there is no quorum either way.
      for (const address of servers.addresses.filter((_address, index) => `${index + 1}` !== leader))
        await fetch(`http://${address}/kill`, { method: "POST", headers: { origin: `http://${address}` } });
      await say(ann, "anybody?");
      await ann.locator("#pending", { hasText: "anybody? (pending)" }).waitFor();
      await ann.locator("li", { hasText: "anybody?" }).waitFor();
      await ann.locator("#pending p").waitFor({ state: "detached" });
    } finally {
      await browser.close();
    }
  },
);

test(
  "changed as its README says, the example serves a public site through a reverse proxy alone",
  { skip: skipWithoutBrowser },
  async () => {
    await buildBrowserModule();
    await using chat = await startPublicChat(EXAMPLE);
    const args = [
      ...browserArguments,
      "--ignore-certificate-errors",
      `--host-resolver-rules=MAP chat.example.org:443 127.0.0.1:${chat.proxyPort}`,
    ];
    const browser = await chromium.launch({ executablePath: browserPath, args, timeout });
    try {
      const ann = await enter(browser, "https://chat.example.org", "Ann", "light");
      const ben = await enter(browser, "https://chat.example.org", "Ben", "dark");
      const connectedTo = new Set<string>();
      for (const page of [ann, ben]) page.on("websocket", (socket) => connectedTo.add(socket.url()));
      await say(ann, "hello");
      await ben.locator("li", { hasText: "hello" }).waitFor();
      chat.useNextNode();
      await say(ben, "still here");
      await ann.locator("li", { hasText: "still here" }).waitFor();
      assert.deepEqual([...connectedTo], ["wss://chat.example.org/client"]);
    } finally {
      await browser.close();
    }
  },
);
