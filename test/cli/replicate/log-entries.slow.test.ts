import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect, createNode, freePorts } from "quorate";
import { BIN, finished, quorate } from "../../quorate/command.ts";
import { listStore } from "../../sdk/logs/list-store.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-logs-"));
const tokens = join(folder, "tokens.json");
const addToken = async (...args: string[]) =>
  (await quorate(["token", "add", ...args, "--tokens", tokens])).stdout.trim();
const writerToken = await addToken(
  "writer",
  "--metrics",
  ...["sales", "odd", "db", "sum"].flatMap((log) => ["--write-log", log]),
);
const readerToken = await addToken("reader", "--read-log", "db");
const adminToken = await addToken("admin", "--admin");
const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
const node = await createNode({ cluster: "logs", id: 1, data: join(folder, "1"), peers: { 1: endpoint }, tokens });
const writer = connect({ endpoints: [endpoint], token: writerToken });
const env = { ...process.env, QUORATE_ENDPOINTS: endpoint, QUORATE_TOKEN: writerToken, NODE: process.execPath, BIN };
const run = (...args: string[]) => quorate(["log", ...args], env);

after(async () => {
  await writer.close();
  await node.close();
  rmSync(folder, { recursive: true });
});

async function countsOf(log: string) {
  const response = await fetch(`http://${endpoint}/metrics`, { headers: { authorization: `Bearer ${writerToken}` } });
  const samples = (await response.text()).matchAll(
    new RegExp(`^quorate_entries_(\\w+)_total\\{log="${log}"\\} (\\d+)`, "gmu"),
  );
  return Object.fromEntries([...samples].map(([, what, count]) => [what, Number(count)]));
}

test("the commands in the guide append, print and trim, and the metrics count each entry", async () => {
  const sales = writer.log("sales");
  await sales.append({ seat: "A1" });
  await writer.transact((tx) => tx.in(sales).append({ seat: "A2" }));
  const [, script] = /```sh\n(.*?)```/su.exec(
    readFileSync(new URL("../../../docs/guide/logs.md", import.meta.url), "utf8"),
  );
  const { stdout, stderr } = await finished(
    spawn("sh", ["-ec", script.replaceAll("npx quorate", '"$NODE" "$BIN"')], { env }),
  );
  assert.equal(stdout, '3\n2\t{"seat":"A2"}\n3\t{"seat":"A3"}\nthe log begins with entry 3\n', stderr);
  assert.deepEqual(await countsOf("sales"), { appended: 3, trimmed: 2 });

  assert.match((await run("tail", "sales", "--after", "0")).stderr, /entries 3 to 3.*TRIMMED/u);
  assert.match((await run("trim", "sales", "--before", "9")).stderr, /entries 3 to 3.*BAD_OPTION/u);
  assert.match((await run("append", "sales", "{seat")).stderr, /must be JSON/u);
  await Promise.all(Array.from({ length: 1_200 }, () => sales.append("x".repeat(1_000))));
  const lines = (await run("tail", "sales", "-n", "99999999999")).stdout.trimEnd().split("\n");
  assert.deepEqual(
    lines.map((line) => Number.parseInt(line)),
    Array.from({ length: 1_201 }, (_, index) => index + 3),
  );
});

test(
  "tail follows a log, says where to resume, and gives a terminal no control character",
  { skip: process.platform !== "linux" },
  async (t) => {
    const [log, value] = [writer.log("odd"), "\u001B[31m\u009B\n2\tforged"];
    await log.append(new Set([value]));
    const child = spawn(process.execPath, [BIN, "log", "tail", "odd", "-n", "0", "--follow", "--json"], { env });
    t.after(() => child.kill());
    const ended = finished(child);
    await once(child.stderr, "data");
    await Promise.all([once(child.stdout, "data"), log.append(value)]);
    child.kill("SIGINT");
    const [{ code, stdout, stderr }, { position }] = [await ended, await log.end()];
    assert.equal(code, 0);
    assert.deepEqual(JSON.parse(stdout), { index: 2, position, value });
    assert.ok(stderr.endsWith(`--after ${position}\n`), stderr);

    const line = '"$NODE" "$BIN" log tail odd';
    const shown = await finished(
      spawn("script", ["-qec", line, "/dev/null"], { env, stdio: ["ignore", "pipe", "pipe"] }),
    );
    assert.match(shown.stdout, /^1\tSet\P{Cc}+\r\n2\t"\P{Cc}+\r\n$/u);
  },
);

test("a reader follows a store and loads its snapshots, cannot change it, and is warned once", async () => {
  const warnings = { writer: [], reader: [] };
  const optionsOf = (who: string) => ({ snapshotBytes: 1, onWarning: (text) => warnings[who].push(text) });
  const [original, copy] = [listStore(), listStore()];
  await using writing = await writer.replicate("db", original, optionsOf("writer"));
  do await writing.call("filler");
  while ((await writer.log("db").read())[0].index < 3);

  await using reader = connect({ endpoints: [endpoint], token: readerToken });
  await using reading = await reader.replicate("db", copy, optionsOf("reader"));
  await reading.barrier();
  assert.ok(copy.counts.loads > 0);
  await writing.close();
  // Now only the reader finds a snapshot due.
  await using comparing = await writer.replicate("db", original);
  for (let round = 0; round < 3; round++) {
    await comparing.call("x".repeat(1_000));
    await comparing.compare();
    await reading.barrier();
  }
  const log = reader.log("db");
  const { index: savedAt } = JSON.parse((await quorate(["store", "snapshot", "db", "--json"], env)).stdout);
  const index = await writer.log("db").append("unsaved");
  await comparing.barrier();
  for (const denied of [
    () => log.append(1),
    () => reader.transact((tx) => tx.in(log).append(1)),
    () => reading.call(1),
    () => log.trim(savedAt),
    () => reader.log("db2").read(),
    () => writer.log("db2").append(1),
  ])
    await assert.rejects(denied, { code: "DENIED", outcome: "not-applied" });
  await reading.barrier();
  assert.deepEqual(copy.disk, original.disk);
  assert.deepEqual(warnings.writer, []);
  assert.equal(warnings.reader.length, 1, warnings.reader.join("\n"));
  assert.match(warnings.reader[0], /leaves snapshots and comparisons to the others/u);

  assert.match((await run("trim", "db", "--before", `${index}`)).stderr, /newest snapshot.*REFUSED/u);
  assert.deepEqual(JSON.parse((await run("trim", "db", "--before", `${savedAt}`, "--json")).stdout), {
    first: savedAt,
  });
  assert.deepEqual(await countsOf("db"), { appended: index, trimmed: savedAt - 1 }, "chunks do not count");
});

test("the right to a log needs its whole name", async () => {
  const { stderr } = await quorate(["token", "add", "other", "--read-log", "db/", "--tokens", tokens]);
  assert.match(stderr, /not the name of a log/u);
});

test("the commands in the guide to stores show replicas, save a snapshot, skip a command and forget a store", async () => {
  const store = (...args: string[]) => quorate(["store", ...args], env);
  const [log, sum] = [writer.log("sum"), listStore()];
  sum.beforeApply = (entries) => assert.ok(entries.every(({ value }) => value !== "bad"));
  const options = { onWarning: () => undefined };
  await using visits = await writer.replicate("sum", listStore(), { name: "visits" });
  await visits.barrier();
  assert.match((await store("forget", "sum", "--name", "visits")).stderr, /Stop it first/u);
  await visits.close();
  await using first = await writer.replicate("sum", sum, options);
  await Promise.all(Array.from({ length: 616 }, () => first.call(1)));
  await assert.rejects(first.call("bad"), { message: /quorate store skip sum 617$/u });
  await first.close();
  assert.match(
    (await quorate(["status"], { ...env, QUORATE_TOKEN: adminToken })).stderr,
    /has halted .* quorate store status sum/u,
  );
  const [node] = JSON.parse((await quorate(["status", "--json"], { ...env, QUORATE_TOKEN: adminToken })).stdout);
  assert.deepEqual(
    node.haltedReplicas.map((each) => [each.log, each.code]),
    [["sum", "HALTED"]],
  );
  assert.match((await run("trim", "sum", "--before", "9")).stderr, /has no snapshot/u);
  assert.match((await store("status", "sum")).stdout, /failed at entry 617.* halted +616@\S+ +1\n/su);
  assert.match((await store("snapshot", "sum")).stderr, /no replica .* can save a snapshot/u);
  assert.match((await store("skip", "sum", "616")).stderr, /has got past entry 616/u);
  assert.match((await store("skip", "sum", "617", "--name", "typo")).stderr, /has no store "typo"/u);
  assert.equal((await store("skip", "sum", "617")).code, 0);

  await using second = await writer.replicate("sum", sum, options);
  assert.equal(await second.call(1), 617);
  const [, script] = /```sh\n(.*?)```/su.exec(
    readFileSync(new URL("../../../docs/guide/stores.md", import.meta.url), "utf8"),
  );
  const { stdout, stderr } = await finished(
    spawn("sh", ["-ec", script.replaceAll("npx quorate", '"$NODE" "$BIN"')], { env }),
  );
  assert.match(
    stdout,
    /skipped entries: 617.*store visits.*saved a snapshot at entry 618.*skip entry 617.*forgotten/su,
    stderr,
  );
  const { stores } = JSON.parse((await store("status", "sum", "--json")).stdout);
  assert.deepEqual(
    stores.map(({ name, snapshots }) => [name, snapshots.length]),
    [["", 1]],
  );
  await second.close();
  assert.match((await store("forget", "sum")).stderr, /last copy.*--force/u);
  assert.equal((await run("tail", "sum", "--after", sum.disk.position)).code, 0);
  assert.equal((await log.end()).index, 618);

  await log.append(1n << 60n);
  const [{ standstill }] = JSON.parse((await store("status", "sum", "--json")).stdout).stores;
  assert.deepEqual(Object.keys(standstill.commands.at(-1)), ["index", "cbor"], "JSON has no bigint");
});
