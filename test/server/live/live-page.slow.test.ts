/** Compares the live page with what happens to one cluster. Each test leaves all three nodes running. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { type Browser, chromium, type Page } from "playwright-core";
import { connect, createNode, freePorts, operation, type Quorate } from "quorate";
import { readNode } from "../../../packages/server/page/observed.ts";
import { hashOf, newToken } from "../../../packages/server/src/security/tokens.ts";
import { IS_ABRIDGED, releaseTest, sampleRows } from "../../abridged.ts";
import { browserArguments, lightBrowserPath, skipWithoutBrowser as skip } from "../../quorate/browser.ts";
import { quorate, type Up, up } from "../../quorate/command.ts";
import { rooms } from "../../quorate/rooms-machine.ts";
import { writeTokens } from "../../quorate/write-tokens.ts";
import { limitMs } from "../../real-time.ts";
import { stock } from "./stock-machine.ts";

const HTML = `<img src=x onerror="document.title='taken'">`;
/** Git ignores this folder. */
const pictures = fileURLToPath(new URL("../../../screenshots", import.meta.url));
const data = mkdtempSync(join(tmpdir(), "quorate-page-"));

let cluster: Up;
let browser: Browser;
let client: Quorate;
const errors: Error[] = [];

before(async () => {
  if (skip !== false) return;
  mkdirSync(pictures, { recursive: true });
  const machine = fileURLToPath(new URL("./stock-machine.ts", import.meta.url));
  const ports = await freePorts(3);
  [cluster, browser] = await Promise.all([
    up(ports, data, ["--machine", machine]),
    chromium.launch({ executablePath: lightBrowserPath, args: browserArguments }),
  ]);
  client = connect({ endpoints: cluster.endpoints.split(","), defaultTimeoutMs: limitMs(30_000) });
});

afterEach(async () => {
  if (skip !== false) return;
  await Promise.all(browser.contexts().map((context) => context.close()));
  assert.deepEqual(errors.splice(0), []);
});

after(async () => {
  await Promise.all([browser?.close(), client?.close()]);
  await cluster?.stop();
  rmSync(data, { recursive: true, force: true });
});

async function openPage(prepare?: (page: Page) => Promise<unknown>): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1280, height: 900 } });
  page.setDefaultTimeout(limitMs(30_000));
  page.on("pageerror", (error) => errors.push(error));
  await prepare?.(page);
  await page.goto(cluster.replicas[0]!.endpoint.replace("ws:", "http:"));
  await shows(page, "#verdict", "All three nodes work");
  return page;
}

async function openPageOf(node: number, options: Parameters<Browser["newPage"]>[0] = {}): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1180, height: 1240 }, ...options });
  await page.goto(cluster.replicas[node - 1]!.endpoint.replace("ws:", "http:"));
  return page;
}

/** Waits until the sentence at the top has these words. */
const verdict = (page: Page, words: string): Promise<void> =>
  page.locator("#verdict", { hasText: words }).waitFor({ timeout: limitMs(60_000) });

/** No test reads the picture, so an abridged run takes none. */
async function photograph(page: Page, name: string): Promise<void> {
  if (!IS_ABRIDGED) await page.screenshot({ path: join(pictures, `${name}.png`), fullPage: true });
}

async function shows(page: Page, selector: string, hasText: string | RegExp): Promise<void> {
  const found = page.locator(selector, { hasText }).first().waitFor();
  await found.catch(async () => assert.fail(`no ${hasText} in ${selector} of:\n${await page.innerText("body")}`));
}

/** Waits until the page lists exactly these keys and values. */
async function listsKeys(page: Page, expected: readonly (readonly [key: string, value: string])[]): Promise<void> {
  const rows = `[...document.querySelectorAll("#keys li:not(.empty)")]
    .map((row) => [row.firstChild.textContent, row.lastChild.textContent])`;
  await page
    .waitForFunction(`JSON.stringify(${rows}) === ${JSON.stringify(JSON.stringify(expected))}`)
    .catch(async () => assert.deepEqual(await page.evaluate(rows), expected));
}

async function run(...words: readonly string[]): Promise<string> {
  return (await quorate(words, { QUORATE_ENDPOINTS: cluster.endpoints })).stdout;
}

const buttonOf = (node: number, action: string): string => `[data-node="${node}"] [data-action=${action}]`;
const factsOf = (node: number): string => `[data-node="${node}"] .facts`;

/** Returns the leader, and then the followers. */
async function findRoles(page: Page): Promise<readonly [number, number, number]> {
  const leader = Number(await page.locator(".node:has([data-mood=leads])").getAttribute("data-node"));
  const [one, other] = [1, 2, 3].filter((node) => node !== leader);
  return [leader, one!, other!];
}

async function countTraffic(): Promise<number> {
  return (await client.kv.range({ prefix: "demo/" })).entries.reduce((sum, { version }) => sum + version, 0);
}

/** Waits for this many writes of "Write all the time". */
async function awaitTraffic(count: number): Promise<void> {
  let left = count;
  for await (const _ of client.kv.watch({ prefix: "demo/" })) if (--left === 0) return;
}

function statusOf(url: string, headers: Readonly<Record<string, string>>, method = "GET"): Promise<number> {
  return new Promise((resolve, reject) => {
    const asked = request(url, { method, headers }, (response) => {
      response.resume();
      resolve(response.statusCode!);
    });
    asked.on("error", reject).end();
  });
}

test("the page lists the keys that are stored, however and whenever they were written", { skip }, async () => {
  const eight = Array.from({ length: 8 }, (_, index) => [`key/${index}`, `value ${index}`] as const);
  for (const [key, value] of eight) await client.kv.put(key, value);
  const page = await openPage();
  await listsKeys(page, eight);

  await run("kv", "cas", "absent", "new", "--was", "old");
  await shows(page, "#entries", "compare and set absent");
  await client.kv.transaction().do(operation.put("txn", HTML)).commit();
  await client.kv.put("large", "x".repeat(66_000));
  await listsKeys(page, [...eight, ["large", `${"x".repeat(100)}…`], ["txn", HTML]]);
  await shows(page, "#keys li:has-text('large')", /6\d(\.\d)? Ki?B/u);
  assert.equal(await page.locator("#keys-more").textContent(), "");
  assert.equal(await page.locator("img").count(), 0);
});

test("a prefix filters the keys, and the list says how many more there are", { skip }, async () => {
  const many = Array.from({ length: 25 }, (_, index) => [`many/${10 + index}`, "v"] as const);
  await Promise.all(many.map(([key, value]) => client.kv.put(key, value)));
  await client.kv.put("raw", new Uint8Array([0xff, 0]));
  const page = await openPage();
  await shows(page, "#keys-more", `and ${(await client.kv.status()).keys - 10} more`);
  await page.fill("#prefix", "many/");
  await listsKeys(page, many.slice(0, 10));
  await shows(page, "#keys-more", "and 15 more");
  await client.kv.delete("many/10");
  await listsKeys(page, many.slice(1, 11));
  await shows(page, "#keys-more", "and 14 more");
  await page.fill("#prefix", "raw");
  await shows(page, "#keys", "not text");
  await page.fill("#prefix", "none");
  await shows(page, "#keys", "No key has this prefix");
});

test("a tab that was hidden while keys changed shows them when it returns", { skip }, async () => {
  await Promise.all(["gone", "kept"].map((name) => client.kv.put(`tab/${name}`, "old")));
  const page = await openPage();
  await page.fill("#prefix", "tab/");
  await shows(page, "#keys", "tab/gone");
  // A headless browser never hides a page.
  await page.evaluate(`Object.defineProperty(document, "hidden", { value: true, configurable: true })`);
  await client.kv.delete("tab/gone");
  await Promise.all(["kept", "new"].map((name) => client.kv.put(`tab/${name}`, "new")));
  // These push the changes out of the slots that the nodes report.
  for (let count = 0; count < 70; count++) await client.kv.put("other", "");
  await page.evaluate("delete document.hidden");
  await listsKeys(page, [
    ["tab/kept", "new"],
    ["tab/new", "new"],
  ]);
});

test("the state of a machine appears as quorate machine prints it, and follows a change", { skip }, async () => {
  const page = await openPage();
  await shows(page, "#machine-state", '"$bytes":"AQID"');
  await client.machine(stock).call(HTML);
  await shows(page, "#machine-state", '{"$bigint":"5"}');
  assert.equal(`${await page.textContent("#machine-state")}\n`, await run("machine", "read", "stock"));
  assert.equal(await page.locator("img").count(), 0);
});

test("a tab can give up waiting for a lock, and says when and why it has lost one", { skip }, async () => {
  const [first, second] = [await openPage(), await openPage()];
  await first.click("#take");
  await shows(first, "#take-message", "This tab holds the lock demo");
  await second.click("#take");
  await shows(second, "#locks", "(this tab) waits");
  await second.click("#give-up");
  await shows(second, "#take-message", "given up");
  await first.locator(".lock li.waits").waitFor({ state: "detached" });

  await run("lock", "release", "demo", "--force");
  await second.click("#take");
  await shows(second, "#take-message", "This tab holds the lock demo");
  await shows(first, "#take-message", "This tab has lost the lock demo: somebody released it by force");
  assert.deepEqual([await first.isEnabled("#release"), await first.isEnabled("#take")], [false, true]);
  await second.click("#release");
  await shows(second, "#locks", "Nobody holds a lock");
});

test("the lock of a tab comes first among many, and holders can be read in a narrow window", { skip }, async () => {
  const holder = "a-host-with-a-long-name.example.org:12345";
  const held = await Promise.all(
    "abcdefghij".split("").map((name) => client.lock.acquire(name, { value: Buffer.from(holder) })),
  );
  await client.kv.put("a key with a long name, at the top", "and a value that needs more than three characters");
  const page = await openPage();
  await shows(page, "#locks-more", "and 2 more");
  await page.fill("#lock-name", "zebra");
  await page.click("#take");
  await shows(page, ".lock:first-child", /^zebrabrowser:\w+ \(this tab\) holds it/u);
  await shows(page, "#locks-more", "and 2 more");
  assert.equal(await page.locator(".lock").count(), 9);

  await shows(page, "#sessions", holder);
  await shows(page, "#keys", "more than three characters");
  for (const width of [375, 730, 1280]) {
    await page.setViewportSize({ width, height: 900 });
    await photograph(page, `state-${width}`);
    const clipped = `[...document.querySelectorAll("html, section, :is(#keys, #locks, #sessions, #entries) *")]
      .filter((each) => each.scrollWidth > each.clientWidth).map((each) => each.outerHTML.slice(0, 100))`;
    assert.deepEqual(await page.evaluate(clipped), [], `at ${width} pixels`);
  }
  await page.click("#release");
  await shows(page, "#take-message", "Released");
  await Promise.all(held.map((each) => each.release()));
});

test("the time of a lease passes on the page, and a limit on a hold appears", { skip }, async () => {
  const lease = await client.lock.lease("seat", { ttlMs: 50_000, value: Buffer.from("ann") });
  await using _ = await client.lock.acquire("limited", { holdMsMax: 7_200_000 });
  const page = await openPage();
  await shows(page, ".lock", new RegExp(`ann holds itlease · token ${lease.token} · [1-4]\\d(\\.0)? s left`, "u"));
  await shows(page, ".lock", /^limited.* s left · deadline in 2/u);
  await client.lock.release(lease.id);
});

test("the page reads from a node that lacks the newer fields of its data", { skip }, async () => {
  const held = await Promise.all("abcdefghi".split("").map((name) => client.lock.acquire(name)));
  const page = await openPage((blank) =>
    blank.addInitScript(`
      const { json } = Response.prototype;
      Response.prototype.json = async function () {
        const { lockCount, logTimeMs, ...rest } = await json.call(this);
        return rest;
      };`),
  );
  await shows(page, "#locks-more", /^and more$/u);
  await shows(page, ".lock", / s left/u);
  await Promise.all(held.map((each) => each.release()));
});

test("a double click on Restart restarts once, and no button moves", { skip }, async () => {
  const actions: string[] = [];
  const page = await openPage();
  page.on("request", (request) => {
    if (request.method() === "POST") actions.push(request.url().split("/").at(-2)!);
  });
  const [, node] = await findRoles(page);
  // On a busy machine, a node may report a problem, whose line moves the whole page.
  await page.addStyleTag({ content: "#problems { display: none }" });
  const places = `[...document.querySelectorAll(".node button")].map((each) => [each.offsetLeft, each.offsetTop])`;
  for (const width of sampleRows([375, 730, 1280])) {
    await page.setViewportSize({ width, height: 900 });
    const placesBefore = await page.evaluate(places);
    await page.click(buttonOf(node, "kill"));
    await shows(page, "#verdict", `Node ${node} is missing`);
    assert.deepEqual(await page.evaluate(places), placesBefore, `at ${width} pixels`);
    await page.click(buttonOf(node, "restart"));
    await page.locator(`${buttonOf(node, "cut-off")}[aria-disabled=false]`).waitFor();
    // The pointer is still where the first click was.
    await page.mouse.down();
    await page.mouse.up();
    await shows(page, "#verdict", "All three nodes work");
    assert.deepEqual(actions.splice(0), ["kill", "restart"]);
    const answer = await fetch(`${cluster.replicas[node - 1]!.endpoint.replace("ws:", "http:")}/live.json`);
    assert.equal((await answer.json()).report.state, "formed", "the page waits for the new process");
  }
});

releaseTest(
  "in an outage, the page advises a thaw, a write reports its fate, and one writer remains",
  { skip },
  async () => {
    const page = await openPage();
    await page.click("#traffic");
    await awaitTraffic(1);
    const [leader, , follower] = await findRoles(page);
    const frozen = [leader, follower].sort((one, other) => one - other);
    for (const node of frozen) await page.click(buttonOf(node, "freeze"));
    await shows(page, "#advice", `Thaw node ${frozen.join(" or ")}; nothing is lost`);
    for (let clicks = 0; clicks < 6; clicks++) await page.click("#traffic");

    await page.click("#write button");
    assert.equal(await page.textContent("#write-message"), "Writing …");
    await shows(page, "#write-message", /^The cluster did not answer in time\. (Nothing has changed|It may still)/u);
    const [button, message] = [
      await page.locator("#write").boundingBox(),
      await page.locator("#write-message").boundingBox(),
    ];
    assert.ok(Math.abs(message!.y - button!.y) < 50, "the error is beside its button");
    await shows(page, "#traffic-message", "did not answer in time");
    await shows(page, "#keys-note", "No node leads. This is what node");
    await photograph(page, "outage");

    for (const node of frozen) await page.click(buttonOf(node, "resume"));
    await shows(page, "#traffic-message", /^Writing …$/u);
    await awaitTraffic(10);
    // A writer pauses for 40 ms after each write. A slow machine only lowers the rate.
    const [beganMs, countBefore] = [performance.now(), await countTraffic()];
    await awaitTraffic(40);
    const writes = (await countTraffic()) - countBefore;
    assert.ok(writes <= 2 + (performance.now() - beganMs) / 39, `${writes} writes are too many for one writer`);
    assert.match((await page.textContent("#write-message"))!, /did not answer/u, "other writes leave the error alone");
    await page.click("#write button");
    await shows(page, "#write-message", "Written at revision");
  },
);

releaseTest("under load, a thawed leader becomes up to date and stays so", { skip }, async () => {
  const page = await openPage();
  await page.click("#traffic");
  const [leader] = await findRoles(page);
  await page.click(buttonOf(leader, "freeze"));
  await shows(page, "#verdict", `Node ${leader} is missing. The others go on`);
  await awaitTraffic(25);
  await page.click(buttonOf(leader, "resume"));
  // On a busy machine a node may really fall behind, so a lapse only begins the count anew.
  await page.waitForFunction(
    `(() => {
      const current = [...document.querySelectorAll(".node .facts")].filter((each) => /up to date/.test(each.textContent));
      globalThis.steady = current.length === 2 ? (globalThis.steady ?? 0) + 1 : 0;
      return steady > 40;
    })()`,
    null,
    { polling: 100 },
  );
});

releaseTest("a node that is cut off stays behind when the leader is lost, too", { skip }, async () => {
  const page = await openPage();
  const [leader, cut] = await findRoles(page);
  await page.click(buttonOf(cut, "cut-off"));
  await shows(page, "#verdict", `Node ${cut} is missing`);
  for (let count = 0; count < 110; count++) await client.kv.put("other", "");
  await shows(page, factsOf(cut), /1\d\d slots behind/u);
  await page.click(buttonOf(leader, "kill"));
  await shows(page, "#advice", `Reconnect node ${cut}, or start node ${leader} again`);
  await shows(page, `[data-node="${6 - leader - cut}"] .role`, "has no leader");
  assert.match((await page.textContent(factsOf(cut)))!, /1\d\d slots behind/u);
  await page.click(buttonOf(leader, "restart"));
  await page.click(buttonOf(cut, "reconnect"));
  await shows(page, factsOf(cut), "up to date");
});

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

releaseTest("the page shows how a lock outlives a killed leader, and passes on", { skip }, async () => {
  // The page lists only the first ten keys.
  await client.kv.deleteRange({ from: "" });
  const [first, second] = await Promise.all([openPageOf(1), openPageOf(2, { colorScheme: "dark" })]);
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
  // Eight pages redraw all the time, and a small window takes less CPU time for that.
  const context = await browser.newContext(IS_ABRIDGED ? { viewport: { width: 390, height: 200 } } : {});
  for (let count = 0; count < 8; count++) {
    const page = await context.newPage();
    await page.goto(cluster.replicas[0]!.endpoint.replace("ws:", "http:"));
    await verdict(page, "All three nodes work");
  }
  await context.close();
});

test("the keyboard reaches the content of each slot, and a screen reader gets it as words", { skip }, async () => {
  const page = await openPageOf(1);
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
  const page = await openPageOf(1);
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

releaseTest("large values that keep changing are not all sent to the page, and it says so", { skip }, async () => {
  const MIB = 2 ** 20;
  const write = (text: string): Promise<unknown> =>
    Promise.all("abcdef".split("").map((name) => client.kv.put(`wide/${name}`, text.padEnd(MIB, "."))));
  await write("first");
  await client.kv.put("wide/small", "first");
  let received = 0;
  const page = await openPage(async (blank) =>
    blank.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (received += payload.length))),
  );
  await page.fill("#prefix", "wide/");
  await shows(page, "#keys li:has-text('wide/f')", "first");
  await write("second");
  await client.kv.put("wide/small", "second");
  await shows(page, "#keys li:has-text('wide/small')", "second");
  await shows(page, "#keys li:has-text('wide/f')", /changed since.*first/u);
  assert.ok(received < 7 * MIB, `${received} bytes`);
  await shows(page, "#keys li:has-text('wide/f')", "second");
});
