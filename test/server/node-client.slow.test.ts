import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { createNode, freePorts, fromReducer, type EmbeddedNode } from "quorate";
import { writeTokens } from "../quorate/write-tokens.ts";
import { limitMs } from "../real-time.ts";

const counter = fromReducer({ name: "counter", version: 1, initial: 0, apply: (n, _command: null) => [n + 1, n] });

async function startNodes(t: TestContext, count: number, hasTokens = false): Promise<EmbeddedNode[]> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-node-client-"));
  const tokens = join(folder, "tokens.json");
  writeTokens(tokens, []);
  const peers = new Map((await freePorts(count)).map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const common = { cluster: "own", peers, machines: [counter], ...(hasTokens && { tokens }) };
  const nodes = await Promise.all(
    [...peers.keys()].map((id) => createNode({ ...common, id, data: join(folder, String(id)) })),
  );
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(folder, { recursive: true });
  });
  return nodes;
}

test("a node calls itself without a socket, and a burst keeps its order", async (t) => {
  let sockets = 0;
  const count = (): void => {
    sockets++;
  };
  subscribe("net.server.socket", count);
  t.after(() => unsubscribe("net.server.socket", count));
  const [node] = await startNodes(t, 1);
  const order = Array.from({ length: 5_000 }, (_, index) => index);
  const client = node!.machine(counter);
  assert.deepEqual(await Promise.all(order.map(() => client.call(null, { timeoutMs: limitMs(10_000) }))), order);
  assert.equal(sockets, 0);
});

test("a loop of requests to the own node lets the event loop run", async (t) => {
  const node = (await startNodes(t, 1))[0]!;
  const requests = [
    () => node.kv.put("a", "1"),
    () => node.kv.get("a", { level: "stale" }),
    () => node.client.status(node.endpoint),
  ];
  for (const request of requests) {
    await request();
    let hasRun = false;
    setImmediate(() => (hasRun = true));
    for (let count = 0; count < 3; count++) await request();
    assert.ok(hasRun, String(request));
  }
});

test("with tokens but no certificate, a node refuses its own client", async (t) => {
  const [node] = await startNodes(t, 1, true);
  await assert.rejects(node!.kv.put("a", "1"), { code: "DENIED", outcome: "not-applied" });
});

test("the client of a leader that is cut off finds the next leader", async (t) => {
  const nodes = await startNodes(t, 3);
  const options = { timeoutMs: limitMs(10_000) };
  for (const node of nodes) await node.machine(counter).call(null, options);
  const leader = nodes.find((node) => node.status().role === "leader") ?? nodes[0]!;
  leader.cutOff(true);
  assert.equal(await leader.machine(counter).call(null, options), 3);
  leader.cutOff(false);
});
