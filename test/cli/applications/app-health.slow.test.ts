import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { chromium } from "playwright-core";
import { freePorts } from "quorate";
import { SMALL_UP } from "../../quorate/small-up.ts";
import { exampleFolder } from "../../docs/run-examples.ts";
import { browserArguments, lightBrowserPath, skipWithoutBrowser as skip } from "../../quorate/browser.ts";
import { quorate, up } from "../../quorate/command.ts";
import { limitMs, limitText } from "../../real-time.ts";

test("quorate up shows what a room logs; status, metrics and the live page show what fails", async (t) => {
  await using folder = exampleFolder();
  const file = join(folder.path, "faulty.ts");
  writeFileSync(
    file,
    `import { room } from "quorate";
    export const sales = room({
      name: "sales",
      state: {},
      methods: {
        start(c) { for (let line = 1; line <= 3; line++) console.log("line", line); c.setTimer(c.dateMs); },
        hang() { for (;;); },
      },
      timer() { throw new Error("<b>no winner</b>"); },
    });`,
  );
  const local = await up(await freePorts(SMALL_UP.nodes), join(folder.path, "up"), [
    "--allow-deploy",
    ...SMALL_UP.flags,
  ]);
  await using _ = {
    [Symbol.asyncDispose]: async () => {
      await local.stop();
    },
  };
  let log = "";
  local.process.stderr.on("data", (text) => (log += text));
  const command = (...args) => quorate([...args, "--endpoints", local.endpoints, "--timeout", limitText(60)]);
  assert.equal((await command("deploy", file)).code, 0);
  await command("room", "call", "sales", "spring", '{"start":null}');
  while (!log.includes("line 3")) await once(local.process.stderr, "data");
  assert.match(log, /room-log.*spring.*line 1.*\n.*line 2/u);

  assert.match((await command("room", "call", "sales", "fall", '{"hang":null}')).stderr, /was stopped/u);
  const { stderr } = await command("status");
  assert.match(stderr, /the timer of room sales "spring" fails: .*no winner/u);
  assert.match(stderr, /sales\.hang is slow/u);
  assert.match(stderr, /runners lost since its start: 2/u);
  const pages = local.replicas.map(({ endpoint }) => endpoint.replace("ws:", "http:"));
  const metrics = (await Promise.all(pages.map(async (url) => (await fetch(`${url}/metrics`)).text()))).join("");
  for (const line of ["quorate_timers_failing 1", "quorate_methods_slow 1", "quorate_runners_lost_total 2"])
    assert.ok(metrics.includes(`\n${line}\n`), line);

  if (skip) return;
  const browser = await chromium.launch({
    executablePath: lightBrowserPath,
    args: browserArguments,
    timeout: limitMs(120_000),
  });
  t.after(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(limitMs(120_000));
  await page.goto(pages[0]);
  await page.locator("#problems li", { hasText: /the timer of .*<b>no winner<\/b>/u }).waitFor();
  await page.locator("#app-health", { hasText: /Failing timers: 1.*Runners lost.*: 2/u }).waitFor();
});
