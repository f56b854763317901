import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { startTestCluster, type TestCluster } from "quorate";
import { BIN, finished } from "../quorate/command.ts";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

const page = readFileSync(new URL("../../docs/guide/keyspaces.md", import.meta.url), "utf8");
const folder = exampleFolder();
let cluster: TestCluster;
before(async () => void (cluster = await startTestCluster({ nodes: 1 })));
after(() => Promise.all([cluster.stop(), folder[Symbol.asyncDispose]()]));

function start(words: string) {
  const env = { ...process.env, QUORATE_ENDPOINTS: cluster.endpoints.join(",") };
  return spawn(process.execPath, [BIN, ...words.split(" ")], { env, cwd: folder.path });
}

function run(words: string, input = "") {
  const child = start(words);
  child.stdin.on("error", () => undefined).end(input);
  return finished(child);
}

test("the program on the page on keyspaces prints what it says, in a cluster that had no keyed groups", async () => {
  const { code, stdout, stderr } = await runExample(
    folder.path,
    examplesOf("guide/keyspaces.md")[0]!,
    cluster.endpoints,
  );
  assert.equal(code, 0, stderr);
  assert.equal(stdout, "2027/1\n2027/2\n[ '1', 'unread' ]\n[ 'mail', 'orders' ]\nann\n");
});

test("the commands on the page copy one tenant, and all, to another keyspace", async () => {
  let last = "";
  for (const [, words] of page.matchAll(/^quorate (k.*)$/gm)) {
    const { code, stdout, stderr } = await run(words!);
    assert.equal(code, 0, stderr);
    last = stdout;
  }
  assert.equal(last, "hello\n");
});

test("an export names the tenants that it leaves out, or has them all in a file that imports again", async () => {
  const entries = ["", "a", 'b"', "c"].flatMap((tenant) =>
    ["1", "2", "3"].map((key) => ({ ...(tenant === "" ? {} : { tenant }), key, value: tenant + key })),
  );
  const file = entries.map((entry) => `${JSON.stringify(entry)}\n`).join("");
  const mixed = entries.toSorted((one, other) => one.key.localeCompare(other.key));
  const input = [...mixed.map((entry) => ({ ...entry, value: "old" })), ...mixed];
  const imported = await run(
    "kv import --keyspace all --overwrite -",
    input.map((entry) => JSON.stringify(entry)).join("\n"),
  );
  assert.equal(imported.stderr, "");
  assert.equal((await run("kv export --keyspace all --all-tenants -")).stdout, file);
  assert.equal((await run("keyspace tenants all")).stdout, 'a\nb"\nc\n');
  const partial = await run("kv export --keyspace all --json partial.jsonl");
  assert.deepEqual(JSON.parse(partial.stdout), { file: "partial.jsonl", keys: 3, tenantsLeftOut: ["a", 'b"', "c"] });
  assert.match(partial.stderr, /3 tenants are left out: "a", .* --all-tenants/);
  for (const flags of ["", " --keyspace all --tenant c"])
    assert.match((await run(`kv import${flags} -`, JSON.stringify(entries[3]))).stderr, /"tenant": .* Nothing was imp/);
  assert.match((await run("kv export --all-tenants -")).stderr, /--all-tenants needs --keyspace/);
});

test("an import in batches lets the last line of a key win, keeps times to live, and stops at a bad line", async () => {
  const lines = Array.from({ length: 5000 }, (_, index) =>
    JSON.stringify({ key: `k${index % 1500}`, value: `${index}` }),
  );
  const input = [...lines, '{"key":"t","base64":"/w==","ttl":"1h"}', '{"key":"u","value":"\\ud800"}', lines[0]].join(
    "\n",
  );
  const imported = await run("kv import --keyspace big --overwrite -", input);
  assert.match(imported.stderr, /line 5002.*surrogate.*imported \(5001 keys\)/);
  const exported = (await run("kv export --keyspace big -")).stdout.trim().split("\n");
  const { ttlMs, base64 } = JSON.parse(exported.pop()!);
  assert.ok(base64 === "/w==" && ttlMs > 3_000_000 && ttlMs <= 3_600_000);
  assert.deepEqual(exported.sort(), lines.slice(-1500).sort());
  assert.equal((await run("kv del --keyspace big --prefix k")).stdout, "1500 keys deleted\n");
  assert.equal((await run("kv range --keyspace big")).stdout.split("\n").length, 2);
});

test("a watch resumes at the cursor that it has printed", async () => {
  const first = start("kv watch --keyspace w");
  const ended = finished(first);
  await once(first.stderr, "data");
  first.kill("SIGINT");
  const cursor = /--cursor '?([^'\s]+)/.exec((await ended).stderr)![1]!;
  const transaction = await run(
    "kv txn --keyspace w -",
    '{"when":[{"key":"a","absent":true}],"do":[{"put":"a","value":"1"}]}',
  );
  assert.equal(transaction.stdout, 'done\n{"done":"put"}\n');
  const second = await run(`kv watch --keyspace w --cursor ${cursor} a -- false`);
  assert.match(second.stderr, /belongs to another range/);
  const third = start(`kv watch --keyspace w --json --cursor ${cursor}`);
  const [line] = await once(third.stdout, "data");
  third.kill("SIGINT");
  await finished(third);
  assert.match(String(line), /^\{"type":"put","key":"a","value":"1","revision":\d+,"cursor":"/);
});

test("flags that do not fit the store are refused", async () => {
  assert.match((await run("kv get --tenant ann a")).stderr, /--tenant needs --keyspace/);
  assert.match((await run("kv get --keyspace w --rev 1 a")).stderr, /cannot be used with/);
});
