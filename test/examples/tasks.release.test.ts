import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { freePorts } from "quorate";
import { exampleFolder } from "../docs/run-examples.ts";
import { browserArguments, browserPath, skipWithoutBrowser as skip } from "../quorate/browser.ts";
import { finished, up } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";
import { PrintedLines } from "./chat-servers.ts";

const EXAMPLE = fileURLToPath(new URL("../../examples/tasks", import.meta.url));
const pictures = fileURLToPath(new URL("../../screenshots", import.meta.url));

async function add(page, title, date) {
  await page.getByLabel("Title", { exact: true }).fill(title);
  await page.getByLabel("Date", { exact: true }).fill(date);
  await page.getByRole("button", { name: "Add", exact: true }).click();
  await page.waitForFunction(
    `document.querySelector("#title").value === "" || document.querySelector("#notice").textContent`,
  );
}

/** Waits until the page lists exactly these titles, in this order. */
function shows(page, open, done = []) {
  const titles = `["open", "done"].map((id) => [...document.querySelectorAll("#" + id + " span")].map((each) => each.textContent))`;
  return page.waitForFunction(`JSON.stringify(${titles}) === ${JSON.stringify(JSON.stringify([open, done]))}`);
}

test("the task list compiles", async () => {
  const checked = await finished(spawn("npx", ["tsc", "-p", EXAMPLE]));
  assert.equal(checked.code, 0, checked.stdout);
});

test("two pages follow each other by board, status and date, also after a node is killed", { skip }, async (t) => {
  await using folder = exampleFolder();
  const [port, ...ports] = await freePorts(4);
  const url = `http://127.0.0.1:${port}`;
  const cluster = await up(ports, folder.path, ["--app", join(EXAMPLE, "app.ts"), "--origins", url]);
  await using _ = {
    [Symbol.asyncDispose]: async () => {
      await cluster.stop();
    },
  };
  const server = spawn(process.execPath, [...process.execArgv, "--import", "tsx", join(EXAMPLE, "server.ts")], {
    env: { ...process.env, PORT: String(port), QUORATE_ENDPOINTS: cluster.endpoints },
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => server.kill());
  await new PrintedLines(server).find("The task list is ready");
  const browser = await chromium.launch({
    executablePath: browserPath,
    args: browserArguments,
    timeout: limitMs(120_000),
  });
  t.after(() => browser.close());
  const open = async (address, width) => {
    const page = await browser.newPage({ viewport: { width, height: 560 } });
    page.setDefaultTimeout(limitMs(60_000));
    await page.goto(address);
    return page;
  };
  const [one, other] = [await open(url, 800), await open(url, 390)];
  const [paint, order, html] = ["Paint the door", "Order more coffee", "<img src=x>"];

  await other.locator("#open-count", { hasText: "0" }).waitFor();
  await add(one, paint, "2030-01-20");
  await add(one, order, "2030-01-03");
  await add(other, html, "2030-01-07");
  for (const page of [one, other]) await shows(page, [order, html, paint]);
  await other.getByLabel("Due by").fill("2030-01-07");
  await shows(other, [order, html]);
  await one.getByRole("button", { name: `Finish ${order}` }).click();
  await shows(other, [html], [order]);
  await add(other, paint, "2030-01-01");
  assert.equal(await other.locator("#notice").textContent(), "Another task has this title.");
  mkdirSync(pictures, { recursive: true });
  await shows(one, [html, paint], [order]);
  await one.screenshot({ path: join(pictures, "tasks-800.png") });
  await other.screenshot({ path: join(pictures, "tasks-390.png") });

  const live = await open(cluster.replicas[1].endpoint.replace("ws:", "http:"), 800);
  await live.locator("#app-tables button", { hasText: "team" }).click();
  await live.locator("#records", { hasText: paint }).waitFor();
  await live.click("[data-node='1'] [data-action=kill]");
  await live.locator("[data-node='1'] .role[data-mood=bad]").waitFor();
  await live.close();

  await other.getByRole("button", { name: `Delete ${html}` }).click();
  await other.getByRole("button", { name: `Reopen ${order}` }).click();
  await shows(one, [order, paint]);
  await other.getByLabel("Board").selectOption("Garden");
  await add(other, "Cut the hedge", "2030-01-02");
  await shows(other, ["Cut the hedge"]);
  await add(one, "Sweep", "2030-02-01");
  await shows(one, [order, paint, "Sweep"]);
});
