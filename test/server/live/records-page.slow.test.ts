import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { connect, room, startTestCluster, table, typed } from "quorate";
import { IS_ABRIDGED } from "../../abridged.ts";
import { exampleFolder } from "../../docs/run-examples.ts";
import { browserArguments, lightBrowserPath, skipWithoutBrowser as skip } from "../../quorate/browser.ts";
import { limitMs } from "../../real-time.ts";

const pictures = fileURLToPath(new URL("../../../screenshots", import.meta.url));
const LONG = "outstanding_customer_invoices_by_quarter";
const HTML = "<img src=x>";

test("the live page shows an application first, and pages through records", { skip }, async (t) => {
  await using folder = exampleFolder();
  const app = join(folder.path, `${LONG}.ts`);
  writeFileSync(
    app,
    `import { queue, room, table, typed } from "quorate";
    export const notes = table({ name: "notes", record: typed(), key: "id" });
    export const long = table({ name: "${LONG}", record: typed(), key: "id", indexes: { one: ["${LONG}"] } });
    export const jobs = queue({ name: "${LONG}", job: typed() });
    export const rooms = room({ name: "${LONG}", state: { sum: 0 }, methods: { add: (c) => ++c.state.sum } });`,
  );
  await using cluster = await startTestCluster({ app, nodes: 1, groups: 1 });
  await using q = connect(cluster.endpoints);
  const tableOf = (name, more = {}) => q.table(table({ name, record: typed(), key: "id", ...more }));
  const acme = tableOf("notes").at("acme");
  await Promise.all(
    Array.from({ length: 45 }, (_, index) => acme.insert({ id: index + 1, text: `note ${index + 1}` })),
  );
  const odd = { id: HTML, [HTML]: HTML, at: new Date(0), map: new Map([["a", 1n]]), set: new Set([2]), big: 2n ** 70n };
  const migrated = tableOf(LONG, { migrations: { first: (old) => old } }).at(LONG);
  await migrated.insert(odd);
  await migrated.insert({ id: LONG, [LONG]: LONG.repeat(50) });
  await q
    .room(room({ name: LONG, state: { sum: 0 }, methods: { add: (c) => ++c.state.sum } }))
    .at(LONG)
    .add();
  await q.lock.acquire(LONG.repeat(4));
  const raw = q.tenants("table.notes").at("raw");
  await raw.put("record/junk", Uint8Array.of(0xff, 0xff));
  await raw.put("record/slist\0", Uint8Array.of(0x82, 1, 2));

  const browser = await chromium.launch({
    executablePath: lightBrowserPath,
    args: browserArguments,
    timeout: limitMs(120_000),
  });
  t.after(() => browser.close());
  const page = await browser.newPage({ viewport: { width: 1180, height: 900 } });
  page.setDefaultTimeout(limitMs(60_000));
  const errors = [];
  page.on("pageerror", (error) => errors.push(error));
  await page.goto(cluster.endpoints[0].replace("ws:", "http:"));
  const openTenant = (hasText) => page.locator("#app-tables button", { hasText }).click();
  const status = (hasText) => page.locator("#records-status", { hasText }).waitFor();
  const cells = (selector) => page.locator(`#records ${selector}`).allTextContents();
  const [previous, next] = ["Previous", "Next"].map((name) => page.getByRole("button", { name, exact: true }));
  const list = async (tenant) => {
    await page.getByLabel("Table", { exact: true }).selectOption("notes");
    await page.getByLabel("Tenant", { exact: true }).fill(tenant);
    await page.getByRole("button", { name: "List", exact: true }).click();
  };

  await t.test("forwards and back", async () => {
    await openTenant("acme");
    assert.match(await page.locator("h2:visible").first().textContent(), /^Application/u);
    for (const { click, number, first, last } of [
      { click: null, number: 1, first: 1, last: 20 },
      { click: next, number: 2, first: 21, last: 40 },
      { click: next, number: 3, first: 41, last: 45 },
      { click: previous, number: 2, first: 21, last: 40 },
      { click: previous, number: 1, first: 1, last: 20 },
    ]) {
      await click?.click();
      await status(`Page ${number}`);
      const keys = Array.from({ length: last - first + 1 }, (_, index) => String(first + index));
      assert.deepEqual(await cells("td:first-child"), keys);
      assert.equal(await previous.isDisabled(), number === 1);
      assert.equal(await next.isDisabled(), number === 3);
    }
  });

  await t.test("the list and an open record follow a change", async () => {
    await page.locator("#records button").first().click();
    await page.locator("#record", { hasText: "note 1" }).waitFor();
    await acme.update(1, { text: "changed" });
    for (const id of ["#records", "#record"]) await page.locator(id, { hasText: "changed" }).waitFor();
  });

  await t.test("values that are no records, an empty tenant and a bad name", async () => {
    await list("raw");
    await status("Page 1");
    assert.deepEqual(await cells("td"), [
      "record/junk",
      "2 bytes that are no record",
      "list",
      "3 bytes that are no record",
    ]);
    await list("nobody");
    await status("has no records");
    await list("a/b");
    await status("tenant");
  });

  await t.test("text stays text, and other values are readable", async () => {
    await openTenant(LONG);
    await status("Page 1");
    assert.deepEqual(await cells("th"), [...Object.keys(odd), LONG]);
    const shown = [HTML, HTML, "1970-01-01T00:00:00.000Z", 'Map {"a" → 1n}', "Set {2}", "1180591620717411303424n", ""];
    assert.deepEqual(await cells("tbody tr:first-child td"), shown);
    await page.locator("#records button").first().click();
    await page.locator("#record", { hasText: HTML }).waitFor();
    assert.equal(await page.locator("img").count(), 0);
  });

  await t.test("long names stay within their cards", async () => {
    for (const id of ["#locks", "#largest", "#app-queues"]) await page.locator(id, { hasText: LONG }).waitFor();
    mkdirSync(pictures, { recursive: true });
    for (const width of [1180, 390]) {
      await page.setViewportSize({ width, height: 900 });
      if (!IS_ABRIDGED) await page.screenshot({ path: join(pictures, `records-${width}.png`), fullPage: true });
      const overflowing = `[...document.querySelectorAll("html, section, h2, form, .lock, #app-section :is(td, button)")]
        .filter((each) => each.scrollWidth > each.clientWidth).map((each) => each.outerHTML.slice(0, 100))`;
      assert.deepEqual(await page.evaluate(overflowing), []);
    }
  });
  assert.deepEqual(errors, []);
});
