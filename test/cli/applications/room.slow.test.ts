import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { chromium } from "playwright-core";
import { createNode, freePorts, fromReducer, keyed, type EmbeddedNode } from "quorate";
import { IS_ABRIDGED } from "../../abridged.ts";
import { browserArguments, lightBrowserPath, skipWithoutBrowser as skip } from "../../quorate/browser.ts";
import { BIN, finished } from "../../quorate/command.ts";
import { rooms } from "../../quorate/rooms-machine.ts";
import { limitMs, limitText } from "../../real-time.ts";

const values = keyed(
  fromReducer<unknown, unknown, null, string, string>({
    name: "values",
    version: 1,
    initial: 0,
    apply: (_old, value) => [value, null],
    query: (value, before) => `${before}${typeof value}`,
  }),
);
const folder = mkdtempSync(join(tmpdir(), "quorate-room-"));
let node: EmbeddedNode;

before(async () => {
  const [port] = await freePorts(1);
  const peers = { 1: `127.0.0.1:${port}` };
  node = await createNode({
    cluster: "c",
    id: 1,
    data: join(folder, "data"),
    peers,
    machines: [rooms, values],
    groups: 2,
  });
  await node.keyed(rooms).at("lobby").read();
});

after(async () => {
  await node.close();
  rmSync(folder, { recursive: true });
});

const start = (...args: string[]) =>
  spawn(process.execPath, [BIN, "room", ...args, "--endpoints", node.endpoint, "--timeout", limitText(60)], {
    cwd: folder,
  });
const room = (...args: string[]) => finished(start(...args));

test("the commands on the page on rooms print what it says", async () => {
  const page = readFileSync(new URL("../../../docs/operating/room-commands.md", import.meta.url), "utf8");
  const lines = [...page.matchAll(/^quorate room (.+?) +# (.+)$/gmu)];
  assert.equal(lines.length, 6);
  for (const [, command, printed] of lines)
    assert.deepEqual(await room(...command!.replaceAll("'", "").split(" ")), {
      code: 0,
      stdout: `${printed}\n`,
      stderr: "",
    });
  assert.deepEqual(await node.keyed(rooms).at("lobby").read(), { said: ["hello"] });
});

test("an export keeps every value, and an import neither overwrites rooms nor accepts half a file", async () => {
  const state = { map: new Map([[1n, Infinity]]), date: new Date(0) };
  const special = node.keyed(values).at("special");
  await special.call(state);
  assert.equal((await room("export", "values", "values.jsonl")).code, 0);
  await special.call(1);
  const kept = await room("import", "values", "values.jsonl");
  assert.deepEqual([kept.code, kept.stdout], [1, "imported 0 rooms\n"]);
  assert.equal((await room("import", "values", "values.jsonl", "--overwrite")).code, 0);
  assert.match((await room("get", "values", "special")).stdout, /^\{ map: Map\(1\) \{ 1n => Infinity \}, date: 1970/u);
  assert.equal((await room("get", "values", "special", "--query", '"an "')).stdout, '"an object"\n');
  writeFileSync(join(folder, "bad.jsonl"), '{"key":"new","state":1}\n{"key":"big","state":9007199254740993}\n');
  const refused = await room("import", "values", "bad.jsonl");
  assert.deepEqual([refused.code, /line 2.*rounded/u.test(refused.stderr)], [2, true]);
  for (const field of ['"cbor":"gg=="', '"state":1e999', '"state":1,"id":7']) {
    writeFileSync(join(folder, "bad.jsonl"), `{"key":"new","state":1}\n{"key":"bad",${field}}\n`);
    assert.match((await room("import", "values", "bad.jsonl")).stderr, /line 2.*Nothing was imported/u);
  }
  assert.equal((await room("get", "values", "new")).code, 1);
  assert.match((await room("list", "--states")).stderr, /need a machine/u);
});

test("an import reads files like other commands, and leaves the fields of a state as they are", async () => {
  const state = { Key: 1, key: 2, comment: "kept" };
  writeFileSync(
    join(folder, "edited.jsonl"),
    `// a note\n{"Key": "edited", "comment": 7, "state": ${JSON.stringify(state)}}\n`,
  );
  const imported = await room("import", "values", "edited.jsonl");
  assert.deepEqual([imported.code, imported.stderr], [0, ""]);
  assert.equal((await room("get", "values", "edited")).stdout, `${JSON.stringify(state)}\n`);
  writeFileSync(join(folder, "edited.jsonl"), '{"key":"misspelt","state":1,"verison":2}\n');
  assert.match((await room("import", "values", "edited.jsonl")).stderr, /Write "version".*Nothing was imported/u);
});

test("a watch prints rooms and their changes, and at the end its cursor", async () => {
  await node.keyed(values).at("w/1").call(1);
  const child = start("watch", "values", "w/", "--json");
  const ended = finished(child);
  const events: unknown[] = [];
  for await (const line of createInterface({ input: child.stdout })) {
    const { cursor, ...event } = JSON.parse(line);
    events.push(event);
    if (cursor !== undefined) await node.keyed(values).at("w/2").call(2);
    if (events.length === 3) child.kill("SIGINT");
  }
  assert.deepEqual(events, [
    { type: "changed", key: "w/1", state: 1 },
    { type: "synced" },
    { type: "changed", key: "w/2", state: 2 },
  ]);
  assert.match((await ended).stderr, /to resume, add --cursor \S+/u);
});

test("the live page ranks rooms, and follows one, as text", { skip }, async () => {
  const html = "<img src=x onerror=alert(1)>";
  const hostile = node.keyed(rooms).at(html);
  await hostile.call(html);
  const browser = await chromium.launch({
    executablePath: lightBrowserPath,
    args: browserArguments,
    timeout: limitMs(120_000),
  });
  const traffic = setInterval(() => void hostile.call("."), 300);
  try {
    const page = await browser.newPage({ viewport: { width: 1180, height: 1000 } });
    page.setDefaultTimeout(limitMs(120_000));
    await page.goto(node.endpoint.replace("ws:", "http:"));
    await page.locator("#busiest tr", { hasText: html }).filter({ hasText: "changes/s" }).waitFor();
    await page.locator("#largest").getByRole("button", { name: html }).dispatchEvent("click");
    await page.locator("#room-state", { hasText: html }).waitFor();
    await hostile.call("later");
    await page.locator("#room-state", { hasText: "later" }).waitFor();
    assert.equal(await page.locator("img").count(), 0);
    const fill = (kind: string) =>
      page.evaluate(`getComputedStyle(document.querySelector("#group .${kind}")).backgroundColor`);
    assert.notEqual(await fill("leads"), await fill("follows"));
    mkdirSync("screenshots", { recursive: true });
    if (!IS_ABRIDGED) await page.screenshot({ path: "screenshots/live-rooms.png", fullPage: true });
  } finally {
    clearInterval(traffic);
    await browser.close();
  }
});
