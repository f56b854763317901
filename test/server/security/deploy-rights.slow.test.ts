import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { callCode, queryCode } from "@quorate/cluster";
import { formatOwnerUri } from "@quorate/net/node";
import { SCHEDULE_LOCKS } from "@quorate/sdk";
import { connect, createNode, freePorts, oncePer } from "quorate";
import { WebSocket } from "ws";
import { connect as connectAsPage } from "../../../packages/sdk/src/browser.ts";
import { accounts, payments, receipts } from "../../../template/app.ts";
import { pay } from "../../../template/pay.ts";
import { exampleFolder } from "../../docs/run-examples.ts";
import { quorate } from "../../quorate/command.ts";
import { CLUSTER, startSecured } from "./cluster.ts";

const APP = fileURLToPath(new URL("../../../template/app.ts", import.meta.url));
const CODE = { id: 0, code: "return 1", about: "{}" };
const folder = exampleFolder();
const tokensFile = join(folder.path, "tokens.json");
const tokens = {};
let node;

const as = (name, ...args) =>
  quorate([...args, "--endpoints", node.endpoint, "--timeout", "60s"], { QUORATE_TOKEN: tokens[name] });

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
  node = await createNode({ cluster: "c", id: 1, data, peers, tokens: tokensFile, allowDeploy: true, groups: 2 });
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
  assert.equal(await oncePer(q, `${SCHEDULE_LOCKS}daily`, 60_000, () => undefined), true);
  await assert.rejects(q.kv.put("other", ""), { code: "DENIED" });
  await assert.rejects(q.keyspace("other").put("key", ""), { code: "DENIED" });
});

test("an operator's certificate allows no deploy", async () => {
  const cluster = await startSecured(1, { allowDeploy: true, groups: 1 });
  try {
    const tls = await cluster.certify("operator", formatOwnerUri(CLUSTER, { client: "ann" }));
    await using q = connect({ endpoints: cluster.endpoints, tls });
    await q.keyspace("k").put("a", "b", { timeoutMs: 60_000 });
    await refusesCode(q);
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
