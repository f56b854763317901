import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { connect, queue, startTestCluster, table, typed } from "quorate";
import { IS_ABRIDGED } from "../../abridged.ts";
import { exampleFolder } from "../../docs/run-examples.ts";
import { browserArguments, lightBrowserPath, skipWithoutBrowser as skip } from "../../quorate/browser.ts";
import { quorate } from "../../quorate/command.ts";
import { limitMs, limitText } from "../../real-time.ts";

const SOURCE = `
import { queue, refuse, room, table, typed } from "quorate";
export const mails = queue({ name: "mails", job: typed() });
export const invoices = table({ name: "invoices", record: typed(), key: "id", indexes: { byDue: ["status", "dueMs"] } });
export const accounts = room({
  name: "accounts",
  state: { balance: 0 },
  methods: {
    add: (c, cents) => (cents < 0 ? refuse("no debts") : (c.state.balance += cents)),
    owe: (c, other) => c.room(accounts).at(other).add(-1),
  },
  queries: { above: (c, cents) => c.state.balance > cents },
});`;
const mails = queue({ name: "mails", job: typed() });
const folder = exampleFolder();
const app = join(folder.path, "app.ts");
let cluster;
let q;

const run = (...args) => quorate([...args, "--endpoints", cluster.endpoints.join(), "--timeout", limitText(60)]);
const print = async (...args) => {
  const { code, stdout, stderr } = await run(...args);
  assert.equal(code, 0, stderr);
  return stdout;
};

async function failJobs(...jobs) {
  for (const job of jobs) await q.queue(mails).add(job);
  const stop = new AbortController();
  let left = jobs.length;
  const options = { attemptsMax: 1, signal: stop.signal, onFailed: () => --left === 0 && stop.abort() };
  await q.queue(mails).work(() => Promise.reject(new Error("<b>no server</b>")), options);
}

before(async () => {
  writeFileSync(app, SOURCE);
  cluster = await startTestCluster({ nodes: 1, groups: 2, allowDeploy: true });
  q = connect(cluster.endpoints);
});

after(async () => {
  await q.close();
  await cluster.stop();
  await folder[Symbol.asyncDispose]();
});

test("deploy shows what changes, and removes a method only with --force", async () => {
  assert.match(
    await print("deploy", app, "--dry-run"),
    /\+ room accounts\n.*\+ index invoices \(status, dueMs\)\nnothing was deployed/su,
  );
  assert.equal(await print("deploy", "status"), "nothing is deployed\n");
  writeFileSync(app, SOURCE.replace("owe:", "clear() {}, owe:"));
  await print("deploy", app);
  writeFileSync(app, SOURCE);
  const refused = await run("deploy", app);
  assert.match(refused.stderr, /Nothing was deployed: .*method accounts\.clear.*--force/u);
  assert.notEqual(refused.code, 0);
  const { deploy, removed } = JSON.parse(await print("deploy", app, "--force", "--json"));
  assert.deepEqual(removed, ["method accounts.clear"]);
  const groups = JSON.parse(await print("deploy", "status", "--json"));
  assert.deepEqual(
    groups.map((each) => [each.group, each.deploy, each.file]),
    [1, 2, 3].map((group) => [group, deploy, "app.ts"]),
  );
});

test("the commands for rooms take the name of a deployed room", async () => {
  assert.equal(await print("room", "call", "accounts", "ann", '{"add":5}'), "5\n");
  assert.equal(await print("room", "get", "accounts", "ann", "--query", '{"above":4}'), "true\n");
  assert.equal(await print("room", "list"), "accounts\n");
  assert.deepEqual(JSON.parse(await print("room", "list", "accounts", "--states", "--json")), {
    key: "ann",
    state: { balance: 5 },
  });
  assert.match((await run("room", "call", "accounts", "ann", '{"add":-1}')).stderr, /no debts.*room accounts "ann"/u);
  assert.match((await run("room", "get", "accounts", "ann", "--query", '"none"')).stderr, /room accounts "ann"/u);
  const verified = await print("verify", "--json");
  assert.deepEqual(
    JSON.parse(verified).data.filter(({ kind }) => kind === "rooms"),
    [{ kind: "rooms", name: "accounts", count: 1 }],
  );
  const file = join(folder.path, "rooms");
  await print("room", "export", "accounts", file);
  await print("room", "delete", "accounts", "ann");
  await print("room", "import", "accounts", file);
  assert.deepEqual(JSON.parse(await print("room", "get", "accounts", "ann", "--json")).state, { balance: 5 });
});

test("an operator lists, retries and deletes jobs", async () => {
  await failJobs("first", "second");
  assert.deepEqual(JSON.parse(await print("queue", "list", "--json")), [
    { name: "mails", waiting: 0, failed: 2, added: 2 },
  ]);
  assert.match(
    await print("queue", "jobs", "mails", "--failed", "--limit", "1"),
    /^1\tfailed\t"first"\t.*no server.*\n$/u,
  );
  assert.equal(await print("queue", "retry", "mails", "2"), "1 put back into the queue\n");
  assert.equal(await print("queue", "jobs", "mails"), '2\twaiting\t"second"\n');
  const { code, stdout, stderr } = await run("queue", "delete", "mails", "1", "2", "3");
  assert.deepEqual([code, stdout], [1, "2 deleted\n"]);
  assert.match(stderr, /no job 3/u);
});

test("the live page shows the deploy, rooms, tables, failed jobs and waiting effects", { skip }, async (t) => {
  await print("room", "call", "accounts", "ann", '{"owe":"ben"}');
  await q
    .table(table({ name: "invoices", record: typed(), key: "id" }))
    .at("acme")
    .put({ id: 1, status: "open", dueMs: 1 });
  await failJobs({ to: "ann@example.org" });
  const browser = await chromium.launch({
    executablePath: lightBrowserPath,
    args: browserArguments,
    timeout: limitMs(120_000),
  });
  t.after(() => browser.close());
  const page = await browser.newPage({ viewport: { width: 1180, height: 1240 } });
  page.setDefaultTimeout(limitMs(120_000));
  await page.goto(cluster.endpoints[0].replace("ws:", "http:"));
  for (const [id, hasText] of Object.entries({
    deploy: /deploy \d+: app\.ts/u,
    tables: /invoices.*status, dueMs.*acme/u,
    failed: "<b>no server</b>",
    effects: /accounts\/ann.*accounts\/ben.*no debts/u,
  }))
    await page.locator(`#app-${id}`, { hasText }).waitFor();
  await page.locator("#app-rooms button", { hasText: "ann" }).click();
  await page.locator("#room-state", { hasText: '"balance": 5' }).waitFor();
  const pictures = fileURLToPath(new URL("../../../screenshots", import.meta.url));
  mkdirSync(pictures, { recursive: true });
  for (const width of [1180, 390]) {
    await page.setViewportSize({ width, height: 844 });
    if (!IS_ABRIDGED) await page.screenshot({ path: join(pictures, `application-${width}.png`), fullPage: true });
    const badLabels = `[...document.querySelectorAll("h2, thead:not(.silent) th, #app-section td")].filter((each) =>
      each.checkVisibility() && (each.textContent.trim() === "" || each.scrollWidth > each.clientWidth)).map((each) => each.outerHTML)`;
    assert.deepEqual(await page.evaluate(badLabels), []);
  }
  await page.getByRole("button", { name: "Retry" }).click();
  await page.locator("#app-queues", { hasText: "mails10" }).waitFor();
});

test("init keeps what a folder has", async () => {
  const own = join(folder.path, "own");
  mkdirSync(own);
  writeFileSync(join(own, "package.json"), JSON.stringify({ name: "own", scripts: { test: "mine" } }));
  assert.equal((await quorate(["init", own])).code, 0);
  const { name, scripts, engines } = JSON.parse(readFileSync(join(own, "package.json"), "utf8"));
  assert.deepEqual([name, scripts.test, scripts.dev], ["own", "mine", "quorate up --app app.ts"]);
  assert.deepEqual(engines, { node: ">=26" });
  assert.match((await quorate(["init", own])).stderr, /nothing was written: .* has app\.test\.ts/u);
});
