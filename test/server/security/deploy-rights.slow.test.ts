import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { callCode, queryCode } from "@quorate/cluster";
import { formatOwnerUri } from "@quorate/net/node";
import { connect, createNode, freePorts, fromReducer, keyed } from "quorate";
import { WebSocket } from "ws";
import { connect as connectAsPage } from "../../../packages/sdk/src/browser.ts";
import { accounts, payments, receipts } from "../../../template/app.ts";
import { pay } from "../../../template/pay.ts";
import { exampleFolder } from "../../docs/run-examples.ts";
import { quorate } from "../../quorate/command.ts";
import { limitMs, limitText } from "../../real-time.ts";
import { CLUSTER, startSecured } from "./cluster.ts";

const APP = fileURLToPath(new URL("../../../template/app.ts", import.meta.url));
const CODE = { id: 0, code: "return 1", about: "{}" };
const notes = keyed(fromReducer({ name: "notes", version: 1, initial: 0, apply: () => [0, 0] }));
const folder = exampleFolder();
const tokensFile = join(folder.path, "tokens.json");
const tokens = {};
let node;

const as = (name, ...args) =>
  quorate([...args, "--endpoints", node.endpoint, "--timeout", limitText(60)], { QUORATE_TOKEN: tokens[name] });

async function refusesCode(client) {
  for (const group of [1, 2]) {
    for (const kind of ["deploy", "install"])
      await assert.rejects(callCode(client, group, { kind, ...CODE, id: kind === "install" ? 1e9 : 0 }, {}), {
        code: "DENIED",
      });
    await assert.rejects(queryCode(client, group, { kind: "load", code: CODE.code }, {}), { code: "DENIED" });
  }
}

before(async () => {
  for (const [name, ...flags] of [
    ["ci", "--deploy"],
    ["admin", "--admin"],
    ["web", "--app", APP],
    ["all", "--machine", "quorate.code"],
  ])
    tokens[name] = (await quorate(["token", "add", name, ...flags, "--tokens", tokensFile])).stdout.trim();
  const peers = { 1: `127.0.0.1:${(await freePorts(1))[0]}` };
  const data = join(folder.path, "data");
  node = await createNode({
    cluster: "c",
    id: 1,
    data,
    peers,
    tokens: tokensFile,
    allowDeploy: true,
    groups: 2,
    machines: [notes],
  });
  const { code, stderr } = await as("ci", "deploy", APP);
  assert.equal(code, 0, stderr);
});

after(async () => {
  await node.close();
  await folder[Symbol.asyncDispose]();
});

test("no token but one with --deploy brings code to a node", async () => {
  for (const name of ["admin", "web", "all"]) {
    await using q = connect({ endpoints: [node.endpoint], token: tokens[name] });
    await refusesCode(q);
  }
  const shop = fileURLToPath(new URL("../../../examples/tickets/app.ts", import.meta.url));
  assert.match((await as("admin", "deploy", shop, "--force")).stderr, /does not allow a deploy \(--deploy\)/u);
  assert.equal((await as("admin", "deploy", "status")).code, 0);
});

test("a web page cannot deploy, even with that token", async (t) => {
  const origin = node.endpoint.replace("ws:", "http:");
  const before = globalThis.WebSocket;
  t.after(() => (globalThis.WebSocket = before));
  globalThis.WebSocket = class extends WebSocket {
    constructor(url, protocols) {
      super(url, protocols, { origin });
    }
  };
  await using page = connectAsPage({ endpoints: [node.endpoint], token: tokens.ci });
  assert.ok((await queryCode(page, 1, { kind: "about" }, {})).id > 0);
  await refusesCode(page);
});

test("a token with --app allows all that the application's clients do, and nothing else", async () => {
  await using q = connect({ endpoints: [node.endpoint], token: tokens.web });
  const payment = await pay(q, "1", "ann", "ben", 5);
  assert.deepEqual(await q.room(accounts).at("ben").read(), { balance: 10_005 });
  assert.deepEqual((await q.table(payments).at("shop").find("from", "ann")).records, [payment]);
  const stop = new AbortController();
  const completeAndStop = ({ complete }) =>
    complete((tx) => tx.room(accounts).at("eve").deposit(1)).then(() => stop.abort());
  await q.queue(receipts).work(completeAndStop, { signal: stop.signal, onFailed: assert.ifError });
  await assert.rejects(q.kv.put("other", ""), { code: "DENIED" });
  await assert.rejects(q.keyspace("other").put("key", ""), { code: "DENIED" });
});

test("an extended token allows what a release adds, and no more, while its client goes on", async () => {
  await using q = connect({ endpoints: [node.endpoint], token: tokens.web });
  const [next, added] = [join(folder.path, "next.mjs"), join(folder.path, "added.mjs")];
  writeFileSync(next, `export * from ${JSON.stringify(APP)}; export * from "./added.mjs";`);
  writeFileSync(
    added,
    `import { room, table, typed } from "quorate";
    export const tags = table({ name: "tags", record: typed(), key: "id" });
    export const notes = room({ name: "notes", state: 0, methods: { add: (c) => ++c.state } });`,
  );
  const app = await import(pathToFileURL(added).href);
  const putTag = () => q.table(app.tags).at("shop").put({ id: 1 });
  const extend = (name) => quorate(["token", "extend", name, "--app", next, "--tokens", tokensFile]);
  assert.equal((await as("ci", "deploy", next)).code, 0);
  await assert.rejects(putTag(), { code: "DENIED", message: /quorate token extend/u });

  const { stdout } = await extend("web");
  assert.equal(stdout, 'web now also allows: write-keyspace "table.tags/", write-room "quorate.app/notes/"\n');
  const isDenied = ({ code }) => (assert.equal(code, "DENIED"), true);
  let deposits = 0;
  do assert.equal(await q.room(accounts).at("zoe").deposit(1), 10_000 + ++deposits);
  while (await putTag().then(() => false, isDenied));
  assert.equal(await q.room(app.notes).at("a").add(), 1);
  await assert.rejects(q.keyed(notes).at("a").call(null), { code: "DENIED" }, "a machine with the name of a room");
  await assert.rejects(q.keyspace("table.other").put("key", ""), { code: "DENIED" });

  // Release 0.3.0 wrote the rooms of --app by their names alone.
  writeFileSync(tokensFile, readFileSync(tokensFile, "utf8").replace("quorate.app/accounts/", "accounts/"));
  assert.match((await extend("web")).stdout, /^web allows all of .* already/u);
  assert.match((await extend("nobody")).stderr, /has no token "nobody"/u);
});

test("an operator's certificate allows no deploy", async () => {
  const cluster = await startSecured(1, { allowDeploy: true, groups: 1 });
  try {
    const tls = await cluster.certify("operator", formatOwnerUri(CLUSTER, { client: "ann" }));
    await using q = connect({ endpoints: cluster.endpoints, tls });
    await q.keyspace("k").put("a", "b", { timeoutMs: limitMs(60_000) });
    await refusesCode(q);
    await cluster.nodes[0]!.kv.put("a", "by the certificate of the node");
    await refusesCode(cluster.nodes[0]!);
  } finally {
    await cluster.stop();
  }
});

test("without TLS, a node that other machines can reach refuses to allow deploys", async () => {
  const options = { cluster: "c", id: 1, data: join(folder.path, "open"), insecure: true, allowDeploy: true };
  await assert.rejects(
    createNode({ ...options, peers: { 1: "127.0.0.1:1", 2: "node-2.invalid:1" } }),
    /--insecure is not enough/u,
  );
});

test("a token with --deploy learns whether a table has records, and cannot read them", async () => {
  const write = (name: string, ...tables: string[]) => {
    const lines = tables.map(
      (each) => `export const ${each} = table({ name: "${each}", record: typed(), key: "id" });`,
    );
    writeFileSync(join(folder.path, name), `import { table, typed } from "quorate";\n${lines.join("\n")}`);
    return join(folder.path, name);
  };
  assert.equal((await as("ci", "deploy", write("all.ts", "full", "empty", "kept"), "--force")).code, 0);
  assert.equal((await as("admin", "table", "put", "full", "ann", '{"id":1}')).code, 0);
  const { stderr } = await as("ci", "deploy", write("no-empty.ts", "full", "kept"));
  // On a busy machine, the trial load takes longer than the command waits for it.
  assert.equal(stderr.replace(/quorate: node 1 has not confirmed that the code loads \(DEADLINE\).*\n/u, ""), "");
  assert.match((await as("ci", "deploy", write("no-full.ts", "kept"))).stderr, /tenant "ann" has records/u);
  await using q = connect({ endpoints: [node.endpoint], token: tokens.ci });
  await assert.rejects(q.tenants("table.full").at("ann").range({ prefix: "" }), { code: "DENIED" });
  await assert.rejects(q.keyspace("other").count({ prefix: "" }), { code: "DENIED" });
});
