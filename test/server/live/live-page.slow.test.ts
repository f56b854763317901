import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { createNode, freePorts } from "quorate";
import { type Browser, chromium, type Page } from "playwright-core";
import { hashOf, newToken } from "../../../packages/server/src/security/tokens.ts";
import { writeTokens } from "../../quorate/write-tokens.ts";
import { readNode } from "../../../packages/server/page/observed.ts";
import { buildPage } from "../../../release/page.ts";
import { browserArguments, browserPath, skipWithoutBrowser as skip } from "../../quorate/browser.ts";
import { type Up, up } from "../../quorate/command.ts";
import { rooms } from "../../quorate/rooms-machine.ts";
import { limitMs } from "../../real-time.ts";

/** Where the pictures go. Git ignores this folder. */
const pictures = fileURLToPath(new URL("../../../screenshots", import.meta.url));

const data = mkdtempSync(join(tmpdir(), "quorate-page-"));
let cluster: Up;
let browser: Browser;

before(async () => {
  if (skip !== false) return;
  mkdirSync(pictures, { recursive: true });
  await buildPage();
  const ports = await freePorts(3);
  [cluster, browser] = await Promise.all([
    up(ports, data),
    chromium.launch({ executablePath: browserPath, args: browserArguments }),
  ]);
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
  rmSync(data, { recursive: true, force: true });
});

async function openPage(node: number, options: Parameters<Browser["newPage"]>[0] = {}): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1180, height: 1240 }, ...options });
  await page.goto(cluster.replicas[node - 1]!.endpoint.replace("ws:", "http:"));
  return page;
}

/** Waits until the sentence at the top has these words. */
const verdict = (page: Page, words: string): Promise<void> =>
  page.locator("#verdict", { hasText: words }).waitFor({ timeout: limitMs(60_000) });

async function photograph(page: Page, name: string): Promise<void> {
  await page.screenshot({ path: join(pictures, `${name}.png`), fullPage: true });
}

test("a page that has just loaded does not call the nodes missing that have yet to answer", { skip }, async () => {
  const page = await browser.newPage();
  await page.addInitScript(`
    globalThis.verdicts = [];
    new MutationObserver(() => verdicts.push(document.querySelector("#verdict")?.textContent ?? ""))
      .observe(document, { subtree: true, childList: true, characterData: true });`);
  await page.goto(cluster.replicas[0]!.endpoint.replace("ws:", "http:"));
  await verdict(page, "All three nodes work");
  assert.doesNotMatch(await page.evaluate<string>("verdicts.join()"), /Only 1 of/u);
  await page.close();
});

test("the page shows how a lock outlives a killed leader, and passes on", { skip }, async () => {
  const [first, second] = await Promise.all([openPage(1), openPage(2, { colorScheme: "dark" })]);
  await verdict(first, "All three nodes work");
  assert.equal(await first.locator("#groups-section").isVisible(), false, "there is only one group");
  await first.click("#traffic");
  await first.click("#write button");
  await first.locator("#keys", { hasText: "greeting" }).waitFor();
  await first.click("#take");
  await first.locator("#take-message", { hasText: "holds the lock" }).waitFor();
  const holder = await first.locator(".lock li").first().textContent();
  assert.match(holder ?? "", /^browser:\w+ \(this tab\) holds it/);
  await second.click("#take");
  await first.locator(".lock li.waits").waitFor();
  await photograph(first, "lock-held");

  const leader = await first.locator(".node", { has: first.locator("[data-mood=leads]") }).getAttribute("data-node");
  await first.click(`[data-node="${leader}"] [data-action=kill]`);
  await verdict(first, `Node ${leader} is missing. The others go on`);
  await verdict(second, `Node ${leader} is missing`);
  assert.equal((await first.locator(".lock li").first().textContent())?.split(" ")[0], holder!.split(" ")[0]);
  await photograph(first, "leader-killed");
  await first.click("#traffic");

  await first.click("#release");
  await second.locator("#take-message", { hasText: "holds the lock" }).waitFor();
  await second.locator(".lock li.waits").waitFor({ state: "detached" });
  await photograph(second, "lock-passed-on");

  await first.click(`[data-node="${leader}"] [data-action=restart]`);
  await verdict(first, "All three nodes work");
  await first.setViewportSize({ width: 390, height: 844 });
  assert.equal(await first.evaluate("document.documentElement.scrollWidth"), 390, "the page fits on a phone");
  await photograph(first, "phone");
  await Promise.all([first.close(), second.close()]);
});

test("more pages can be open than a browser opens connections to one node", { skip }, async () => {
  // Only the pages of one context share the connections of the browser.
  const context = await browser.newContext();
  for (let count = 0; count < 8; count++) {
    const page = await context.newPage();
    await page.goto(cluster.replicas[0]!.endpoint.replace("ws:", "http:"));
    await verdict(page, "All three nodes work");
  }
  await context.close();
});

test("the keyboard reaches the content of each slot, and a screen reader gets it as words", { skip }, async () => {
  const page = await openPage(1);
  await verdict(page, "All three nodes work");
  await page.fill("#write [name=key]", "reached");
  await page.click("#write button");
  await page.locator("#entries", { hasText: "put reached" }).waitFor();
  const slider = page.getByRole("slider", { name: "Look at a slot" });
  const said = async (): Promise<string> => (await slider.getAttribute("aria-valuetext")) ?? "";
  const slotOf = async (): Promise<number> => Number(/^Slot (\d+)/u.exec(await said())?.[1]);

  await page.locator("body").press("Tab");
  while ((await page.locator("#slider:focus").count()) === 0) await page.keyboard.press("Tab");
  const newest = await slotOf();
  while (!(await said()).includes("put reached = hello")) {
    assert.ok((await slotOf()) > Math.max(0, newest - 60), "a slot of the strip has the entry");
    await page.keyboard.press("ArrowLeft");
  }
  assert.match(await said(), /^Slot \d+: put reached = hello\. On disk at nodes 1, 2, 3, chosen\./u);
  assert.equal(await page.locator("#slot").textContent(), await said());
  assert.equal(await page.locator(".cell.shown").count(), 3);
  const announced = page.locator("[aria-live], output, [role=status]:not(.message)");
  assert.deepEqual(await announced.evaluateAll((all) => all.map(({ id, className }) => id || className)), [
    "verdict",
    "records-status",
  ]);
  await page.keyboard.press("Tab");
  await page.locator("#slot", { hasText: "on this node’s disk" }).waitFor();
  await page.close();
});

test("a node can be frozen, cut off, and made to lead", { skip }, async () => {
  const page = await openPage(1);
  await verdict(page, "All three nodes work");
  const press = (action: string): Promise<void> => page.click(`[data-node="3"] [data-action=${action}]`);
  for (const [harm, repair] of [
    ["freeze", "resume"],
    ["cut-off", "reconnect"],
  ] as const) {
    await press(harm);
    await verdict(page, "Node 3 is missing");
    await press(repair);
    await verdict(page, "All three nodes work");
  }
  // The leader refuses to hand over to a node that has not caught up yet.
  const follower = page.locator(".node", { has: page.locator("[data-action=lead][aria-disabled=false]") }).first();
  const node = await follower.getAttribute("data-node");
  const leads = page.locator("#verdict", { hasText: `node ${node} leads` });
  for (let attempts = 1; !(await leads.isVisible()); attempts++) {
    assert.ok(attempts < 10, (await page.locator(`[data-node="${node}"] .message`).textContent()) ?? "");
    await page.click(`[data-node="${node}"] [data-action=lead]`, { timeout: 5_000 }).catch(() => undefined);
    await leads.waitFor({ timeout: 5_000 }).catch(() => undefined);
  }
  await page.close();
});

test("other web sites can neither read the log nor stop a node", { skip }, async () => {
  const { endpoint } = cluster.replicas[0]!;
  const own = endpoint.replace("ws:", "http:");
  const live = await fetch(`${own}/live.json`, { headers: { origin: "http://evil.example" } });
  assert.equal(live.headers.get("access-control-allow-origin"), null);
  await live.body!.cancel();
  const { control } = (await readNode(own, ""))!;

  // A site whose name resolves to this machine has the same origin as the node, but another name.
  assert.equal(await statusOf(`${own}/live.json`, { host: "evil.example" }), 403);
  assert.equal(await statusOf(`${control}/kill/1`, { origin: "http://evil.example" }, "POST"), 403);
  assert.equal(await statusOf(`${control}/kill/1`, {}, "POST"), 403);
  assert.equal(await statusOf(`${new URL(control).origin}/0/kill/1`, { origin: own }, "POST"), 403);
  assert.equal(await statusOf(control, { origin: own }), 200);
});

test("the groups of keyed machines have a map, which says where each group is", { skip }, async () => {
  const [port] = await freePorts(1);
  const peers = { 1: `127.0.0.1:${port}` };
  const options = { machines: [rooms], groups: 12 };
  const node = await createNode({ cluster: "keyed", id: 1, data: join(data, "keyed"), peers, ...options });
  try {
    const page = await browser.newPage({ viewport: { width: 1180, height: 1240 } });
    await page.goto(node.endpoint.replace("ws:", "http:"));
    // The main group is on the map, too.
    await page.locator("[data-holder='1'] .replica.leads").nth(12).waitFor();
    await page.getByLabel("Node 1 leads 13 groups, and follows in 0").waitFor();
    await page.locator("#ranges .span").nth(11).waitFor({ state: "attached" });
    await page.hover("#groups [data-group='5']");
    await page.locator("#group", { hasText: "Group 5: node 1 leads." }).waitFor();
    await photograph(page, "groups");
    await page.close();
  } finally {
    await node.close();
  }
});

test("a cluster with tokens asks for an administrator's, and says when a token may not read", { skip }, async () => {
  const tokens = join(data, "tokens.json");
  const token = newToken();
  const grants = { read: [], write: [], lock: [], machines: [], metrics: false, admin: true };
  const readerToken = newToken();
  const reader = { name: "bob", sha256: hashOf(readerToken), ...grants, read: ["app/"], admin: false };
  writeTokens(tokens, [{ name: "ann", sha256: hashOf(token), ...grants }, reader]);
  const [port] = await freePorts(1);
  const peers = { 1: `127.0.0.1:${port}` };
  const node = await createNode({ cluster: "guarded", id: 1, data: join(data, "guarded"), peers, tokens });
  try {
    const page = await browser.newPage();
    await page.goto(node.endpoint.replace("ws:", "http:"));
    await page.fill("[name=token]", "“quoted”");
    await page.click("#ask button");
    assert.equal(await page.locator("#ask input:invalid").count(), 1, "no header may have such characters");
    for (const refused of ["wrong", readerToken]) {
      await page.fill("[name=token]", refused);
      const answer = page.waitForResponse((response) => response.status() === 401);
      await page.click("#ask button");
      await answer;
      await page.locator("#ask-why", { hasText: "it is unknown, or it may not read this page" }).waitFor();
    }
    await page.fill("[name=token]", ` ${token} `);
    await page.click("#ask button");
    await verdict(page, "The node works");
    await page.click("#write button");
    await page.locator("#entries", { hasText: "put greeting = hello" }).waitFor();
    await page.setViewportSize({ width: 390, height: 844 });
    await page.locator(".cell.chosen").first().waitFor(); // also in a log that is shorter than a strip
    await page.locator("#keys", { hasText: "greeting" }).waitFor();

    writeTokens(tokens, [{ ...reader, sha256: hashOf(token) }]);
    await verdict(page, "This token may not read");
    for (const list of ["keys", "locks"])
      await page.locator(`#${list}-note`, { hasText: `This token may not read the ${list}.` }).waitFor();
    await page.reload();
    await page.locator("#ask-why", { hasText: "refused" }).waitFor();
    await page.close();
  } finally {
    await node.close();
  }
});

function statusOf(url: string, headers: Readonly<Record<string, string>>, method = "GET"): Promise<number> {
  return new Promise((resolve, reject) => {
    const asked = request(url, { method, headers }, (response) => {
      response.resume();
      resolve(response.statusCode!);
    });
    asked.on("error", reject).end();
  });
}
