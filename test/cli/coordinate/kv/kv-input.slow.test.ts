import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import * as fc from "fast-check";

import { createNode, freePorts, type EmbeddedNode } from "quorate";

import { exportKeys } from "../../../../packages/cli/src/coordinate/kv/kv-export.ts";
import { importKeys } from "../../../../packages/cli/src/coordinate/kv/kv-import.ts";
import { readTransaction } from "../../../../packages/cli/src/coordinate/kv/kv-transaction.ts";
import { BIN, finished } from "../../../quorate/command.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-input-"));
let node: EmbeddedNode;
let files = 0;

before(async () => {
  const [port] = await freePorts(1);
  node = await createNode({ cluster: "c", id: 1, data: join(folder, "data"), peers: { 1: `127.0.0.1:${port}` } });
});
after(async () => {
  await node.close();
  rmSync(folder, { recursive: true });
});

const newFile = () => join(folder, `file-${(files += 1)}`);
function fileWith(content: string | Buffer) {
  const file = newFile();
  writeFileSync(file, content);
  return file;
}
const environment = () => ({ ...process.env, QUORATE_ENDPOINTS: node.endpoint });
const start = (...args: string[]) => spawn(process.execPath, [BIN, ...args], { env: environment(), cwd: folder });
const importFile = (file: string, more = {}) =>
  importKeys(file, { json: false, endpoints: [node.endpoint], overwrite: false, ...more });
const exportTo = (file: string, prefix: string) =>
  exportKeys(node.kv as never, node.client as never, { prefix }, file, 10_000);
async function stored(prefix: string) {
  const { entries } = await node.kv.range({ prefix });
  return entries.map(({ key, value, expiresAtMs }) => [key, Buffer.from(value).toString("hex"), expiresAtMs > 0]);
}

test("export and import round-trip any keys and values", async () => {
  const awkward = fc.constantFrom(
    "\0",
    "\n",
    "\r",
    "}\r{",
    "\u2028",
    "\u0085",
    "\uFEFF",
    "\uFFFD",
    '"',
    "\\",
    "//",
    " ",
  );
  const text = fc.string({ unit: fc.oneof(awkward, fc.string({ unit: "binary", minLength: 1, maxLength: 1 })) });
  const entry = fc.tuple(text, fc.oneof(text, fc.uint8Array()), fc.constantFrom(0, 3_600_000));
  const property = fc.property(fc.array(entry, { minLength: 1, maxLength: 100, size: "max" }), async (entries) => {
    await Promise.all(entries.map(([key, value, ttlMs]) => node.kv.put(`any/${key}`, value, { ttlMs })));
    const [expected, file] = [await stored("any/"), newFile()];
    assert.equal(await exportTo(file, "any/"), expected.length);
    await node.kv.deleteRange({ prefix: "any/" });
    assert.deepEqual(await importFile(file), { keys: expected.length, skipped: 0, kept: 0, keptKey: "" });
    assert.deepEqual(await stored("any/"), expected);
    await node.kv.deleteRange({ prefix: "any/" });
  });
  await fc.assert(property, { seed: 1, numRuns: 10 });
});

test("the longest key and value round-trip, even if each byte needs an escape", async () => {
  const [key, value, file] = [`big/${"\0".repeat(1_020)}`, "\0".repeat(2 ** 20), newFile()];
  await node.kv.put(key, value);
  await exportTo(file, "big/");
  await node.kv.delete(key);
  await importFile(file);
  assert.ok((await node.kv.delete(key, { previous: true })).previous?.text === value);
});

test("an export has the time that is left, and its ephemeral keys are not imported", async () => {
  await node.kv.put("life/worker", "here", { ephemeral: true });
  await node.kv.put("life/session", "ann", { ttlMs: 3_600_000 });
  const file = newFile();
  assert.match((await finished(start("kv", "export", file, "life/"))).stderr, /1 keys are ephemeral/);
  const { ttlMs } = JSON.parse(readFileSync(file, "utf8").split("\n")[0]!);
  // The cluster was idle while the command started, and that time counts, too.
  assert.ok(ttlMs > 3_000_000 && ttlMs < 3_599_990, `${ttlMs}`);
  await assert.rejects(exportTo(file, "life/"), /already exists/);
  await node.kv.deleteRange({ prefix: "life/" });
  assert.deepEqual(await importFile(file), { keys: 1, skipped: 1, kept: 0, keptKey: "" });
  assert.deepEqual(await stored("life/"), [["life/session", "616e6e", true]]);
});

test("an export that fails leaves no file that looks complete", async () => {
  const file = newFile();
  const failing = { count: () => Promise.reject(new Error("gone")) };
  await assert.rejects(exportKeys(failing as never, node.client as never, { prefix: "" }, file, 1), /gone/);
  assert.ok(!existsSync(file) && !readdirSync(folder).some((name) => name.endsWith(".new")));
});

test("lines are imported as they were meant, and with --overwrite the last line of a key wins", async () => {
  const lines = [
    `{"key":"as/1","value":null,"base64":"AP8="}`,
    `{"Key":"as/2","VALUE":1.10,"ttl":"1h"}`,
    `{"key":"as/3","value":"old"}\r{"type":"put","key":"as/3","value":true,"revision":4,"modRevision":4}`,
    "",
    "// a comment",
    `{"key":"as/4","base64":"-_8","ttl_ms":"60000"}`,
  ];
  await importFile(fileWith(lines.join("\r\n")), { overwrite: true });
  assert.deepEqual(await stored("as/"), [
    ["as/1", "00ff", false],
    ["as/2", Buffer.from("1.10").toString("hex"), true],
    ["as/3", Buffer.from("true").toString("hex"), false],
    ["as/4", "fbff", true],
  ]);
});

for (const keyspace of [undefined, "kept"]) {
  test(`an import into ${keyspace ?? "the main store"} can be repeated, and replaces keys only with --overwrite`, async () => {
    const store = keyspace === undefined ? node.kv : node.keyspace(keyspace);
    const flags = keyspace === undefined ? [] : ["--keyspace", keyspace];
    const lines = Array.from({ length: 700 }, (_, index) => `{"key":"own/${index}","value":"file","ttl":"1h"}`);
    await importFile(fileWith(lines.slice(0, 300).join("\n")), { keyspace });
    await store.put("own/400", "of a client");
    await store.put("own/500", "file");
    const file = fileWith([...lines, '{"key":"own/699","value":"again"}'].join("\n"));
    const texts = () => Promise.all([0, 400, 401, 699].map(async (index) => (await store.get(`own/${index}`))!.text));
    const { code, stdout, stderr } = await finished(start("kv", "import", file, "--json", ...flags));
    assert.deepEqual([code, JSON.parse(stdout)], [1, { file, keys: 698, kept: 3 }]);
    assert.match(stderr, /were kept.*add --overwrite/);
    assert.deepEqual(await texts(), ["file", "of a client", "file", "file"]);
    assert.equal((await finished(start("kv", "import", file, "--overwrite", ...flags))).code, 0);
    assert.deepEqual(await texts(), ["file", "file", "file", "again"]);
  });
}

test("only --all deletes all keys", async () => {
  const store = node.keyspace("emptied");
  for (const key of ["a", "b"]) await store.put(key, "v");
  const del = (...args: string[]) => finished(start("kv", "del", "--keyspace", "emptied", ...args));
  for (const args of [["--prefix", ""], ["--prefix"], ["a", "--all"]]) assert.equal((await del(...args)).code, 2);
  assert.match((await del("--all")).stdout, /^2 keys deleted/);
});

test("a file with a bad line imports nothing, and the error names the line and the field", async () => {
  const cases: [string, RegExp][] = [
    [`{"key":"k"}`, /no "value" or "base64"/],
    [`{"value":"v"}`, /"key": this field is missing/],
    [`{"key":"k","value":{}}`, /"value": must be text in quotes, not an object/],
    [`{"key":"k","value":"\\ud800"}`, /"value": has half of a surrogate pair/],
    [`{"key":"k","base64":"not base64!"}`, /"base64": .* is not base64/],
    [`{"key":"k","value":"a","base64":"Yg=="}`, /differ/],
    [`{"key":"k","value":"v","expires":5}`, /"expires" is unknown/],
    [`{"key":"k","value":"v","id":5}`, /"id" is unknown/],
    [`{"key":"k","value":"v","ttl":30}`, /"ttl": must be a duration with a unit/],
    [`{"key":"k","value":"v","ttlMs":"60.000"}`, /"ttlMs": must be a whole number/],
    [`{"type":"delete","key":"k","value":"v"}`, /"type": must be "put"/],
    [`{"key":"${"k".repeat(1_025)}","value":"v"}`, /"key": a key must have 1 to 1024 bytes/],
    [`{"key":"Müller","value":"v"}`, /it is not valid UTF-8/],
    [`{"key":`, /not valid JSON/],
    [`[{"key":"k","value":"v"}]`, /each line must be one whole JSON object/],
  ];
  for (const [line, message] of cases) {
    const imported = importFile(fileWith(Buffer.from(`{"key":"bad/1","value":"v"}\n\n${line}\n`, "latin1")));
    await assert.rejects(imported, { code: "BAD_OPTION", outcome: "not-applied", message });
    await assert.rejects(imported, /, line 3\b.*Nothing was imported$/);
  }
  assert.deepEqual(await stored("bad/"), []);
});

test("a pipe is imported up to a line that is too long, and the command does not wait for its end", async () => {
  const child = start("kv", "import", "-");
  child.stdin.on("error", () => undefined);
  for (let index = 0; index < 100; index++) child.stdin.write(`{"key":"pipe/${index}","value":"v"}\n`);
  child.stdin.write("a".repeat(9 * 2 ** 20));
  const { code, stderr } = await finished(child);
  assert.equal(code, 2);
  assert.match(stderr, /line 101: the line is longer than 8 MiB\. The lines before it were imported \(100 keys\)/);
  assert.equal((await stored("pipe/")).length, 100);
});

test("an import whose cluster goes away says which lines it wrote", async () => {
  const [port] = await freePorts(1);
  const other = await createNode({ cluster: "d", id: 1, data: newFile(), peers: { 1: `127.0.0.1:${port}` } });
  const watch = other.kv.watch({ key: "a" });
  await watch.started();
  const child = start("kv", "import", "-", "--overwrite", "--endpoints", other.endpoint, "--timeout", "3s");
  const ended = finished(child);
  // The second put of a key is sent only after the first was acknowledged.
  child.stdin.write(
    `{"key":"b","value":"1"}\n{"key":"b","value":"2"}\n{"key":"a","value":"3"}\n{"key":"a","value":"4"}\n`,
  );
  for await (const _ of watch) if ((await other.kv.get("a"))?.text === "4") break;
  await other.close();
  child.stdin.write(`{"key":"c","value":"5"}\n`);
  const { code, stderr } = await ended;
  assert.equal(code, 1);
  assert.match(stderr, /standard input, line 5: .*The lines before it were imported \(4 keys\)/);
});

test("an empty history gets a warning, and one in UTF-16 its verdict", async () => {
  const events = "[{:process 0 :type :invoke :f :read}\r\n{:process 0 :type :ok :f :read :value 1}]";
  const { code, stdout, stderr } = await finished(
    start("check", fileWith(""), fileWith(Buffer.from(`\uFEFF${events}`, "utf16le"))),
  );
  assert.equal(code, 1);
  assert.match(stdout, /not linearizable, first at event 2/);
  assert.match(stderr, /has no operations/);
});

async function transact(text: string) {
  const { when, operations } = await readTransaction(fileWith(text));
  return (
    await node.kv
      .transaction()
      .when(...when)
      .do(...operations)
      .commit()
  ).succeeded;
}

test("each condition of a transaction counts, and numbers may be in quotes", async () => {
  const { revision } = await node.kv.put("txn/a", "old");
  const guarded = (condition: string) =>
    transact(`{"when": [{"key": "txn/a", ${condition}}], "do": [{"get": "txn/a"}]}`);
  assert.equal(await guarded(`"absent": false, "value": "other"`), false);
  assert.equal(await guarded(`"value": "old", "modRevision": "${revision + 1}"`), false);
  assert.equal(await guarded(`"value": "old", "lock": "free", "token": 1`), false);
  assert.equal(await guarded(`"absent": "false", "value": "old", "modRevision": "${revision}"`), true);
  assert.equal(await transact(`{"when": [{"key": "txn/none", "value": null, "modRevision": 0}]}`), true);
  await transact(`{"do": [{"increment": "txn/n", "by": "50"}, {"put": "txn/t", "value": "", "ttlMs": "60000"}]}`);
  assert.deepEqual((await stored("txn/")).slice(1), [
    ["txn/n", "3530", false],
    ["txn/t", "", true],
  ]);
});

test("a transaction with a part that would be ignored is refused", async () => {
  const cases: [string, RegExp][] = [
    [`{"do": [\n{"get": "a"},\n{"put": "a", "value": "1", "delete": "b"}]}`, /line 3, "do\[1\]": .* two operations/],
    [`{"do": [{"increment": "a", "ttlMs": 5}]}`, /"increment" takes no "ttlMs"/],
    [`{"do": [{"increment": "a", "by": 1.5}]}`, /"do\[0\]\.by": must be a whole number/],
    [`{"do": [{"get": "a", "get": "b"}]}`, /"get": this field is there twice/],
    [`{"when": [{"key": "a", "value": "1", "modRevision": null}]}`, /"when\[0\]\.modRevision": must be/],
    [`{"when": [{"key": "a", "value": "1", "token": 1}]}`, /"lock" and "token"/],
    [`{"when": [{"key": "a", "absent": false, "value": null}]}`, /no "value" or "base64"/],
    [`{"when": [{"key": "a"}]}`, /no "value", "base64", "absent" or "modRevision"/],
    [`{"when": {"key": "a", "absent": true}}`, /"when": must be a list/],
    [`{"when": null}`, /"when": must be a list/],
    [`{"where": []}`, /"where" is unknown/],
    [`{"do": [{"deletePrefix": ""}]}`, /must not be empty.*kv del --all/],
    [`{"if": []}`, /"if" is unknown/],
  ];
  for (const [text, message] of cases) await assert.rejects(transact(text), { code: "BAD_OPTION", message });
});

test(
  "a terminal gets no control character of a user, and a pipe gets each",
  { skip: process.platform !== "linux" },
  async () => {
    const text = "\u001B[31m\u009B\n\tforged";
    await node.kv.put(`tty/${text}`, text);
    const held = await node.lock.acquire(text);
    const commands = ["kv range tty/", "kv range tty/ --json", "kv export - tty/", "lock list", "session list"];
    const line =
      commands.map((command) => `"$NODE" "$BIN" ${command};`).join("") + `"$NODE" "$BIN" kv get "$KEY" --raw`;
    const env = { ...environment(), NODE: process.execPath, BIN, KEY: `tty/${text}` };
    const { stdout } = await finished(
      spawn("script", ["-qec", line, "/dev/null"], { env, stdio: ["ignore", "pipe", "pipe"] }),
    );
    const escaped = String.raw`\u001b[31m\u009b\n\tforged`;
    assert.ok(stdout.startsWith(`tty/${escaped}\t${escaped}\r\n`), stdout);
    assert.equal(stdout.split(escaped).length - 1, 8, stdout);
    assert.ok(stdout.endsWith("\\u001b[31m\\u009b\r\n\tforged") && !stdout.includes("\u001B[31m"), stdout);
    assert.equal((await finished(start("kv", "range", "tty/"))).stdout, `tty/${text}\t${text}\n`);
    await held.release();
  },
);

test("a watch of all keys runs its command for a key with a zero byte", async () => {
  const child = start(
    "kv",
    "watch",
    "--all",
    "--",
    "sh",
    "-c",
    'printf "%s %s" "$QUORATE_KEY" "$QUORATE_KEY_JSON"; exit 7',
  );
  const ended = finished(child);
  await once(child.stderr, "data");
  await node.kv.put("zero/a\0b", "v");
  const { code, stdout } = await ended;
  assert.deepEqual([code, stdout], [7, String.raw`zero/a\u0000b "zero/a\u0000b"`]);
});

test("the command that a restore prints quotes its folder", async () => {
  await finished(start("snapshot", "save", "saved.snap"));
  const restore = start("snapshot", "restore", "saved.snap", "--data", "My Data", "--cluster", "a;b", "--nodes", "1,");
  const { stdout, stderr } = await finished(restore);
  assert.match(stdout, /serve --cluster 'a;b' --id 1 --data '[^']*My Data\/1' /, stderr);
});

test("the example in docs/reference/input.md prints what the page says", async () => {
  const page = readFileSync(new URL("../../../../docs/reference/input.md", import.meta.url), "utf8");
  const [, input, printed] = /^\$ echo '(.*)' \| npx quorate kv import -\n(.*\n)/m.exec(page)!;
  const child = start("kv", "import", "-");
  child.stdin.end(`${input}\n`);
  assert.equal((await finished(child)).stderr, printed);
});
