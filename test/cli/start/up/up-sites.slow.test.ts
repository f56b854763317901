import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import type { SiteStatus } from "@quorate/placement";
import { chromium } from "playwright-core";
import { connect, freePorts } from "quorate";
import { releaseTest } from "../../../abridged.ts";
import { browserArguments, browserPath, skipWithoutBrowser as skip } from "../../../quorate/browser.ts";
import { quorate, up } from "../../../quorate/command.ts";
import { limitMs } from "../../../real-time.ts";

/** Git ignores this folder. */
const pictures = fileURLToPath(new URL("../../../../screenshots", import.meta.url));
const RTT_MS = 80;

/** Starts `quorate up` with three processes, and opens its page. */
async function openDemo(t: TestContext, flags: readonly string[]) {
  mkdirSync(pictures, { recursive: true });
  const data = mkdtempSync(join(tmpdir(), "quorate-sites-"));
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
    page
      .locator(selector, { hasText })
      .waitFor({ timeout: limitMs(60_000) })
      .catch(async () => assert.fail(`no "${hasText}" in: ${await page.innerText("main")}\n${errors.join("\n")}`));
  await page.goto(cluster.replicas[0]!.endpoint.replace("ws:", "http:"));
  return { cluster, client, page, shows, errors };
}

releaseTest(
  "the page of up --sites cuts and mends a delayed link, and kills the site that leads",
  { skip },
  async (t) => {
    const flags = ["--sites", "east,west,north", "--rtt", `${RTT_MS}ms`, "--leaders", "east"];
    const { cluster, client, page, shows, errors } = await openDemo(t, flags);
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
    await page.screenshot({ path: join(pictures, "site-lost.png") });
    await page.getByRole("button", { name: "Restart: east" }).click();
    await shows("#verdict", "All 3 sites work, and node 1 in east leads");
    assert.deepEqual(errors, []);
  },
);

releaseTest(
  "on the page, a standby takes over from a killed primary, which rejoins and is switched back",
  { skip },
  async (t) => {
    const flags = ["--sites", "east,west", "--standby", "west", "--arbiter", "--rtt", `${RTT_MS}ms`];
    const { client, page, shows, errors } = await openDemo(t, flags);
    await shows("#advice", "If east is lost, west takes over after 4 s, and loses nothing");
    await shows("#sites-settings", "mode availability");
    await shows("[data-site=west]", "Lag:");
    await client.kv.put("key", "acknowledged");
    await shows("#keys", "acknowledged");
    await page.screenshot({ path: join(pictures, "standby.png") });

    await page.getByRole("button", { name: "Kill the site: east" }).click();
    await shows("#verdict", "Site east is lost. Writes wait");
    await shows("#verdict", "Site west has taken over");
    assert.equal((await client.kv.get("key"))?.text, "acknowledged");
    await client.kv.put("key", "written in west");
    await shows("#keys", "written in west");
    await page.click("#write button");
    await shows("#write-message", "Written at revision");
    await page.screenshot({ path: join(pictures, "failed-over.png") });
    await page.getByRole("button", { name: "Rejoin: east" }).click();
    await shows("[data-site=east] .message", "Rejoining …");
    await page.getByRole("button", { name: "Switch over: east" }).click({ timeout: limitMs(60_000) });
    await shows("#verdict", "Both sites work, and node 1 in east leads");
    await client.kv.put("key", "written in east");
    await shows("#keys", "written in east");
    assert.deepEqual(errors, []);
  },
);

test("up refuses flags for sites that do not fit together, before it starts anything", async () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ["--rtt 80ms", /--rtt needs --sites/],
    ["--sites east=0", /not site=nodes/],
    ["--sites east,west --arbiter", /--arbiter needs --standby/],
    ["--sites east,west,north --standby west", /exactly two sites/],
    ["--sites east,west --leaders north", /no site north/],
  ];
  for (const [flags, message] of cases) {
    const { code, stderr } = await quorate(["up", ...flags.split(" ")]);
    assert.notEqual(code, 0);
    assert.match(stderr, message);
  }
});
