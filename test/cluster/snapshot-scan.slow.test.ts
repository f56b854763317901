import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { operation } from "@quorate/kv";
import { allows } from "../../packages/server/src/security/client-access.ts";
import { framePermissions } from "../../packages/server/src/security/frame-permissions.ts";
import { startCluster } from "./virtual-cluster.ts";

const NAMES = "abcdefg".split("");
const SNAPSHOT = NAMES.map((name) => `accounts/${name}=100`);

async function start(t: TestContext) {
  t.after(lowerKnobs({ "kv.historyRevisionsMax": 8, "kv.pageKeysMax": 2 }));
  const cluster = await startCluster(t);
  const [reader, writer] = [cluster.connect(), cluster.connect()];
  for (const name of NAMES) await writer.kv.put(`accounts/${name}`, "100");
  async function outlastHistory(): Promise<void> {
    for (let count = 0; count < 20; count++) await writer.kv.increment("visits");
  }
  /** Moves the account `name` to a new key. */
  const move = (name: string) =>
    writer.kv
      .transaction()
      .do(operation.delete(`accounts/${name}`), operation.put(`accounts/${name}2`, "100"))
      .commit();
  /** Runs `meanwhile` after the first entry. */
  async function scan(meanwhile: () => Promise<unknown>, options = {}): Promise<string[]> {
    const found: string[] = [];
    for await (const { key, text } of reader.kv.scan({ prefix: "accounts/" }, options))
      if (found.push(`${key}=${text}`) === 1) await meanwhile();
    return found;
  }
  return { cluster, world: cluster.world, reader, writer, outlastHistory, move, scan };
}

test("a scan keeps its snapshot while each node restarts, and its connections break", async (t) => {
  const { cluster, world, reader, outlastHistory, move, scan } = await start(t);
  const found = await scan(async () => {
    for (const [index, node] of cluster.nodes.entries()) {
      await outlastHistory();
      await world.sleep(1_000);
      node.kill();
      await move(NAMES[index + 3]!);
      await node.start();
      world.resetConnections(reader);
      await world.sleep(3_000);
    }
    await outlastHistory();
  });
  assert.deepEqual(found, SNAPSHOT);
});

test("a scan that is cut off for longer than the history lasts fails", async (t) => {
  const { cluster, world, reader, outlastHistory, move, scan } = await start(t);
  const found = scan(async () => {
    const heal = world.cut(reader, cluster.nodes);
    world.resetConnections(reader);
    await move("e");
    await outlastHistory();
    heal();
  });
  await assert.rejects(found, { code: "COMPACTED", message: /cannot keep its snapshot/ });
});

test("a scan waits for a silent watch no longer than its time limit", async (t) => {
  const { world, reader, outlastHistory, scan } = await start(t);
  world.drop((packet) => packet.kind === "request" && packet.from === reader && packet.frame.kind === "watch");
  await assert.rejects(scan(outlastHistory, { timeoutMs: 500 }), { code: "COMPACTED", message: /did not catch up/ });
});

test("a scan that outlasts a compaction needs only the right to read its prefix", async (t) => {
  const { world, reader, writer, move, scan } = await start(t);
  const sent = world.record((packet) => packet.kind === "request" && packet.from === reader);
  const found = await scan(async () => {
    await move("e");
    await writer.kv.compact((await writer.kv.put("other", "")).revision);
  });
  assert.deepEqual(found, SNAPSHOT);
  const grants = { read: ["accounts/"], write: [], lock: [], machines: [], metrics: false, admin: false };
  const needed = sent.packets.flatMap((packet) => (packet.kind === "request" ? framePermissions(packet.frame) : []));
  assert.ok(needed.length > 0 && needed.every((permission) => allows(grants, permission)));
});

test("a stale scan of several pages needs no quorum", async (t) => {
  const { cluster, world, scan } = await start(t);
  await world.sleep(1_000);
  for (const node of cluster.nodes.slice(1)) node.kill();
  await world.sleep(10_000);
  assert.deepEqual(await scan(() => world.sleep(1), { level: "stale" }), SNAPSHOT);
});
