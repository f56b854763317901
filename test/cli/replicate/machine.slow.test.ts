import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { connect, createNode, type EmbeddedNode, freePorts, fromReducer, PersistentMap, type Quorate } from "quorate";
import { hashOf, newToken } from "../../../packages/server/src/security/tokens.ts";
import { BIN, type Ended, finished } from "../../quorate/command.ts";
import { rooms } from "../../quorate/rooms-machine.ts";
import { writeTokens } from "../../quorate/write-tokens.ts";
import { limitText } from "../../real-time.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const page = readFileSync(join(root, "docs/operating/machine-commands.md"), "utf8");
const blocksOf = (language: string): string[] =>
  [...page.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, "gmsu"))].map(([, text]) => text!);

const [bankCode, newVersion] = blocksOf("js");
const repairCode = bankCode!.replace("  version: 1,\n", newVersion!);

const cell = fromReducer<unknown, unknown, unknown>({
  name: "cell",
  version: 1,
  initial: 0,
  apply: (_old, value) => [value, value],
});
const large = fromReducer({
  name: "large",
  version: 1,
  initial: PersistentMap.empty<number, string>(),
  apply: (_old, count: number) => [
    PersistentMap.from(Array.from({ length: count }, (_, at) => [at, "x".repeat(1 << 20)] as const)),
    null,
  ],
  query: (state) => state.size,
});

const folder = mkdtempSync(join(tmpdir(), "quorate-machine-"));
const tokens = { admin: newToken(), app: newToken() };
let node: EmbeddedNode;
let admin: Quorate;

before(async () => {
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(root, join(folder, "node_modules/quorate"));
  writeFileSync(join(folder, "bank.mjs"), bankCode!);
  writeFileSync(join(folder, "repair.mjs"), repairCode);
  const { bank } = await import(pathToFileURL(join(folder, "bank.mjs")).href);
  const none = { read: [], write: [], lock: [], machines: [], metrics: false, admin: false };
  writeTokens(join(folder, "tokens.json"), [
    { ...none, name: "admin", sha256: hashOf(tokens.admin), admin: true },
    { ...none, name: "app", sha256: hashOf(tokens.app), machines: ["large"] },
  ]);
  const [port] = await freePorts(1);
  node = await createNode({
    cluster: "c",
    id: 1,
    data: join(folder, "data"),
    peers: { 1: `127.0.0.1:${port}` },
    tokens: join(folder, "tokens.json"),
    machines: [bank, cell, large, rooms],
  });
  admin = connect({ endpoints: [node.endpoint], token: tokens.admin });
});

after(async () => {
  await admin.close();
  await node.close();
  rmSync(folder, { recursive: true });
});

function runAs(token: string, words: readonly string[]): Promise<Ended> {
  const env = { ...process.env, QUORATE_TOKEN: token, QUORATE_ENDPOINTS: node.endpoint };
  return finished(spawn(process.execPath, [BIN, ...words, "--timeout", limitText(60)], { cwd: folder, env }));
}
const run = (line: string): Promise<Ended> => runAs(tokens.admin, line.replaceAll("'", "").split(" "));
const withoutRevision = (text: string): string => text.replace(/"revision":\d+/u, "");
const read = (file: string): string => withoutRevision(readFileSync(join(folder, file), "utf8"));

test("the commands on the page on state machines print what it says", async () => {
  const lines = [
    ...blocksOf("sh")
      .join("")
      .matchAll(/^quorate (.+?)(?: +# (.+))?$/gmu),
  ];
  assert.equal(lines.length, 10);
  for (const [, command, printed] of lines) {
    const { code, stdout, stderr } = await run(command!);
    assert.equal(code, 0, stderr);
    if (printed !== undefined) assert.equal(stdout, `${printed}\n`);
  }
  const exported = withoutRevision(blocksOf("json")[0]!);
  assert.equal(read("bank.jsonl"), exported);
  assert.equal(read("before.jsonl"), exported);
  assert.equal(read("after.jsonl"), exported.replace('"version":1', '"version":2').replace("70", "700"));
});

test("a refusal prints its code and data, and the log has it, but not the repetition of an idempotent call", async () => {
  const deposit = 'machine call bank deposit {"account":"ann","cents":0}';
  const { code, stderr } = await run(deposit);
  assert.equal(code, 1);
  assert.match(stderr, /nothing to deposit.*BAD_AMOUNT \{"cents":0\}/u);
  assert.deepEqual(JSON.parse((await run(`${deposit} --json`)).stderr).refused, {
    code: "BAD_AMOUNT",
    data: { cents: 0 },
  });
  const { stdout } = await run("machine log bank --json");
  const logged = stdout
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  assert.deepEqual(
    logged.map(({ outcome, name, argument }) => `${outcome} ${name} ${argument.cents}`),
    ["applied deposit 500", "applied deposit 70", "refused deposit 0", "refused deposit 0"],
  );
});

test("values that JSON lacks are read and shown with tags", async () => {
  const json =
    '[{"$date":"2030-01-20T08:30:00.000Z"},{"$map":[[{"$bigint":"1"},{"$bytes":"AQI="}]]},{"$set":["\\u001b"]},{"$undefined":true},{"$persistentMap":[[["a",1],{"$number":"NaN"}]]}]';
  assert.deepEqual(await run(`machine call cell ${json}`), { code: 0, stdout: `${json}\n`, stderr: "" });
  assert.deepEqual(((await admin.machine(cell).read()) as unknown[])[0], new Date("2030-01-20T08:30:00Z"));
});

test("a mistake names the way out, and changes nothing", async () => {
  writeFileSync(join(folder, "broken.mjs"), repairCode.replace('with("ben"', 'missing("ben"'));
  await admin.machine(cell).call(1);
  const mistakes = [
    { line: "room call cell lobby 2", advice: /not keyed.*quorate machine read cell/u },
    { line: "machine read rooms", advice: /is keyed.*quorate room get rooms/u },
    { line: "machine call cell set 2", advice: /no named commands/u },
    { line: "machine call bank deposti", advice: /did you mean deposit/u },
    { line: "machine read bnak", advice: /no machine "bnak"/u },
    {
      line: "machine export bank never.jsonl --backup backup.snap --machine broken.mjs",
      advice: /version 2 threw.*missing/u,
    },
  ];
  for (const { line, advice } of mistakes) assert.match((await run(line)).stderr, advice);
  assert.equal(await admin.machine(cell).read(), 1);
  assert.equal(existsSync(join(folder, "never.jsonl")), false);
});

test("a token for one machine gets no more than its watch would, and an admin any state", async () => {
  const asApp = (line: string): Promise<Ended> => runAs(tokens.app, line.split(" "));
  assert.equal((await asApp("machine read large")).stdout, '{"$persistentMap":[]}\n');
  assert.equal((await asApp("machine call large 5")).code, 0);
  for (const line of ["export large -", "log large", "read cell", "list"])
    assert.match((await asApp(`machine ${line}`)).stderr, /\(DENIED\)/u, line);
  assert.equal(JSON.parse((await run("machine export large large.jsonl --json")).stdout).entries, 5);
  assert.match((await run("machine list")).stdout, /^bank +reducer +1 +running +deposit +balance *$/mu);
});
