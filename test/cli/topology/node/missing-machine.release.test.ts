import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createNode, freePorts, type NodeOptions, type EmbeddedNode } from "quorate";
import { quorate } from "../../../quorate/command.ts";
import { limitMs, limitText } from "../../../real-time.ts";
import { rooms } from "../../drill-machines.mjs";

test("a node that started before the rooms existed, and lacks them, is not reported as added or ready", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-missing-"));
  const [first, second] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const nodes = new Map<number, EmbeddedNode>();
  t.after(async () => {
    for (const node of nodes.values()) await node.close();
    rmSync(folder, { recursive: true, force: true });
  });
  const start = async (id: number, options: Partial<NodeOptions> = {}): Promise<void> => {
    await nodes.get(id)?.close();
    const data = join(folder, String(id));
    nodes.set(id, await createNode({ cluster: "test", id, data, peers: { 1: first }, ...options }));
  };
  await start(1);
  await start(2, { join: true, peers: { 1: first, 2: second } });
  await start(1, { machines: [rooms] });
  await nodes
    .get(1)!
    .keyed(rooms)
    .at("a")
    .call(null, { timeoutMs: limitMs(60_000) });
  for (const line of ["node add 2", "member wait 2"]) {
    const { code, stdout, stderr } = await quorate([
      ...line.split(" "),
      "--endpoints",
      first,
      "--timeout",
      limitText(60),
    ]);
    assert.deepEqual([code, stdout], [1, ""], stderr);
    assert.match(stderr, /lacks version 2 of machine "rooms"/);
  }
  assert.match(await (await fetch(`http://${second}/readyz`)).text(), /^not ready: it lacks a state machine/);
});
