import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connect, startTestCluster, table, typed } from "quorate";
import { releaseTest } from "../../../abridged.ts";
import { exampleFolder } from "../../../docs/run-examples.ts";
import { BIN, finished } from "../../../quorate/command.ts";
import { limitText } from "../../../real-time.ts";

const PAGE = readFileSync(new URL("../../../../docs/operating/tables.md", import.meta.url), "utf8");
const FORMATS = readFileSync(new URL("../../../../docs/reference/table-files.md", import.meta.url), "utf8");
const APP = `
import { table } from "quorate";
const validate = (value: any) => (typeof value.mail === "string" ? { value } : { issues: [{ message: "no mail" }] });
export const users = table({
  name: "users", record: { "~standard": { validate } }, key: "id", indexes: { byMail: { unique: ["mail"] } },
});`;
const folder = exampleFolder();
let cluster;
let q;

function run(args, input = "") {
  const common = ["--endpoints", cluster.endpoints.join(), "--timeout", limitText(60)];
  const child = spawn(process.execPath, [BIN, ...(Array.isArray(args) ? args : args.split(" ")), ...common], {
    cwd: folder.path,
  });
  child.stdin.end(input);
  return finished(child);
}

async function print(args, input) {
  const { code, stdout, stderr } = await run(args, input);
  assert.equal(code, 0, stderr);
  return stdout.trimEnd();
}

async function fails(args, message, input) {
  const { code, stderr } = await run(args, input);
  assert.notEqual(code, 0);
  assert.match(stderr, message);
}

const define = (name, more) => table({ name, record: typed(), key: "id", ...more });
const recordsOf = async (definition, tenant) => (await q.table(definition).at(tenant).list({ limit: 1_000 })).records;

before(async () => {
  writeFileSync(join(folder.path, "app.ts"), APP);
  cluster = await startTestCluster({ nodes: 1, groups: 2, allowDeploy: true });
  q = connect(cluster.endpoints);
});

after(async () => {
  await q.close();
  await cluster.stop();
  await folder[Symbol.asyncDispose]();
});

test("the examples on the page do what it says", async () => {
  const lines = [...PAGE.matchAll(/^quorate (table .+?) +# (.+)$/gmu)];
  assert.equal(lines.length, 10);
  for (const [, command, printed] of lines) assert.equal(await print(command.replaceAll("'", "")), printed);
  await print("table import tasks page - --key-field id", /```csv\n(.*?)```/su.exec(FORMATS)[1]);
  assert.deepEqual(await recordsOf(define("tasks"), "page"), [
    { id: 1, title: "=1+1", done: true, due: new Date("2030-01-20T08:30Z"), tags: ["red"] },
    { id: 2, title: "", done: false, due: null },
  ]);
});

releaseTest("an export imports to the same records, which pass no migration twice", async () => {
  const prices = define("prices", { migrations: { double: (old) => ({ ...old, n: 2 * old.n }) } });
  const values = [null, "", "1", new Date(5), new Map([[1n, new Set([Uint8Array.of(1)])]]), "=A1"];
  const all = [{ id: "1", n: 1 }, ...values.map((value, id) => ({ id, n: 1, value }))];
  for (const record of all) await q.table(prices).at("from").put(record);
  for (const format of ["csv", "jsonl"]) {
    await print(`table export prices from prices.${format}`);
    await print(`table import prices ${format} prices.${format} --key-field id`);
    assert.deepEqual(await recordsOf(prices, format), await recordsOf(prices, "from"));
  }
  assert.match(await print('table get prices from "1"'), /^\{"id":"1"/);
  await fails("table import prices from -", /add --migration double.*Nothing was imported/, '{"id":9,"n":1}');
  await fails(["table", "import", "prices", "from", "-", "--no-migration"], /passed no migration/, '{"id":9}');
});

test("an import keeps existing records, and says what it has written when it fails", async () => {
  const users = define("users");
  const csv = (mailOf) => ["id,mail", ...Array.from({ length: 250 }, (_, id) => `${id},m${mailOf(id)}`)].join("\n");
  await fails("table import users a -", /--app FILE or --key-field/, csv(String));
  await fails(
    "table import users a - --app app.ts",
    /line 252: .*no mail.*Nothing was imported/,
    `${csv(String)}\n250,`,
  );
  await fails("table import users a - --app app.ts", /line 252: line 9 has the same key, 7/, `${csv(String)}\n7,x`);
  await fails(
    "table import users a - --app app.ts",
    /line 132: .*same mail.* before line 132, 130 records were added/,
    csv((id) => id % 130),
  );
  assert.equal((await recordsOf(users, "a")).length, 130);
  const changed = csv((id) => id || "new");
  assert.deepEqual(
    await run("table import users a - --json", changed).then(({ code, stdout }) => [code, JSON.parse(stdout)]),
    [1, { records: 250, added: 120, replaced: 0, unchanged: 129, kept: 1 }],
  );
  assert.equal(await print("table import users a - --overwrite", changed), "250 records: 1 replaced, 249 unchanged");
  const { stderr } = await run("table import users a - --dry-run", '{"id":300,"mail":5,"male":true}');
  assert.match(stderr, /"mail" is stored as text, but the file has number\n.*the field "male"/);
  await fails('table put users a {"id":"1"}', /stored keys are numbers/);
  await fails("table get users typo 1", /tenant "typo" has no records/);
});

test("a new tenant gets the key and the indexes of the deploy, whose key does not change unasked", async () => {
  await print("deploy app.ts");
  await fails("table import users b -", /line 2: .*same mail/, '{"id":1,"mail":"x"}\n{"id":2,"mail":"x"}');
  writeFileSync(join(folder.path, "next.ts"), APP.replace('key: "id"', 'key: "mail"'));
  await fails("deploy next.ts", /key of table users changes from id to mail.*--force/);
  assert.match(await print("deploy next.ts --force --dry-run"), /~ key of table users: from id to mail/);
});

test("a deploy tries a migration on the records, and status shows how far each tenant is", async () => {
  const deployWith = (mail: string) => {
    const migrations = `migrations: { shout: (old: any) => ({ ...old, mail: ${mail} }) }, key:`;
    writeFileSync(join(folder.path, "next.ts"), APP.replace("key:", migrations));
    return "deploy next.ts";
  };
  await fails(deployWith("old.name.trim()"), /Nothing was deployed: table "users", tenant .*"shout" has failed/);
  await print(deployWith("old.mail.toUpperCase()"));
  await fails('table put users b {"id":2,"mail":"X"} --app next.ts', /same mail/);
  await q.table(define("users", { migrations: { shout: (old) => old } })).dropIndex("mail");
  const status = await print("table status users");
  assert.match(status, /^users +a +none; shout: pending +unique byMail\(mail\): missing$/mu);
  assert.match(status, /^users +b +shout: done /mu);
  await fails('table put users b {"id":2,"mail":"X"}', /same mail/);
});

releaseTest("find selects by any fields, and builds no index", async () => {
  // Stored tenants may have an index without a name, which `table()` refuses.
  const notes = q.table({ ...define("notes", {}), indexes: [["tag"]] }).at("a");
  for (const record of [{ id: 1, tag: "x" }, { id: 2, tag: "x" }, { id: 3 }]) await notes.put(record);
  const layout = async () => (await q.tenants("table.notes").at("a").get("indexes")).value;
  const first = await layout();
  assert.equal(await print('table find notes a {"tag":null}'), '{"id":3}');
  assert.equal(await print('table find notes a {"tag":"x","id":{"gt":1}}'), '{"id":2,"tag":"x"}');
  await fails('table find notes a {"id":"1"}', /"id" has the type number, not string/);
  await fails('table find notes a {"id":{"above":1}}', /gt, gte, lt or lte/);
  assert.deepEqual(await layout(), first);
});

test("verify fails with the differences between indexes and records, and repair mends them", async () => {
  const cards = q.table(define("cards", { indexes: { byTag: ["tag"] } })).at("a");
  for (const id of [1, 2]) await cards.put({ id, tag: "x" });
  const raw = q.tenants("table.cards").at("a");
  const [entry] = (await raw.range({ prefix: "index/" })).entries;
  await raw.delete(entry.key);
  await raw.put(entry.key.replace("sx", "sy"), entry.text);
  await fails("verify", /"cards", tenant "a", key 1: the index of tag lacks it\n.*key 1: .*wrong entry\n.*: 2\./);
  assert.equal(await print("table repair cards a"), "1 tenants checked: 2 differences, 0 left");
  assert.deepEqual([await cards.count("tag", "x"), await cards.count("tag", "y")], [2, 0]);
  await raw.put("indexes", "junk");
  await fails("table get cards a 1", /quorate table repair/);
  await print("table repair");
  assert.equal(await cards.count("tag", "x"), 2);
  await print("verify");
});
