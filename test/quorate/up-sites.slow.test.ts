import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import type { SiteStatus } from "@quorate/placement";
import { chromium } from "playwright-core";
import { connect, freePorts } from "quorate";
import { browserArguments, browserPath, skipWithoutBrowser as skip } from "./browser.ts";
import { quorate, up } from "./command.ts";

/** Git ignores this folder. */
const pictures = fileURLToPath(new URL("../../screenshots", import.meta.url));
const RTT_MS = 80;

test("the page of up --sites cuts and mends a delayed link, and kills the site that leads", { skip }, async (t) => {
  const data = mkdtempSync(join(tmpdir(), "quorate-sites-"));
  const flags = ["--sites", "east,west,north", "--rtt", `${RTT_MS}ms`, "--leaders", "east"];
  const cluster = await up(await freePorts(3), data, flags);
  const browser = await chromium.launch({ executablePath: browserPath, args: browserArguments });
  const client = connect(cluster.endpoints);
  t.after(async () => {
    await Promise.all([client.close(), browser.close()]);
    await cluster.stop();
    rmSync(data, { recursive: true, force: true });
  });
  const page = await browser.newPage({ viewport: { width: 1180, height: 900 } });
  const errors: Error[] = [];
  page.on("pageerror", (error) => errors.push(error));
  const shows = (selector: string, hasText: string): Promise<void> =>
    page.locator(selector, { hasText }).waitFor({ timeout: 60_000 });
  await page.goto(cluster.replicas[0]!.endpoint.replace("ws:", "http:"));
  await shows("#verdict", "All 3 sites work, and node 1 in east leads");
  await shows("#advice", "survives the loss of any one site");
  const { stdout } = await quorate(["site", "status", "--json", "--endpoints", cluster.endpoints]);
  const { links } = JSON.parse(stdout) as SiteStatus;
  assert.deepEqual(
    links.map(({ rttMs }) => rttMs! > RTT_MS - 2),
    [true, true, true],
  );

  await page.getByRole("button", { name: "Cut: east to west" }).click();
  await shows("#verdict", "The link between east and west is cut. Writes go on");
  await client.kv.put("key", "written during the cut");
  await page.getByRole("button", { name: "Mend: east to west" }).click();
  await shows("#verdict", "All 3 sites work");

  await page.getByRole("button", { name: "Kill the site: east" }).click();
  await shows("#verdict", "Site east is lost. Writes go on");
  await shows("#advice", "does not survive the loss of north or west");
  assert.equal((await client.kv.get("key"))?.text, "written during the cut");
  mkdirSync(pictures, { recursive: true });
  await page.screenshot({ path: join(pictures, "site-lost.png") });
  await page.getByRole("button", { name: "Restart: east" }).click();
  await shows("#verdict", "All 3 sites work, and node 1 in east leads");
  assert.deepEqual(errors, []);
});
