import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { createNode, freePorts, type NodeEvent, type EmbeddedNode } from "quorate";
import { quorate } from "../../quorate/command.ts";

/** So many values that a node does not read them all at its start. */
const KEYS = Array.from({ length: 20 }, (_, index) => `key-${index}`);
const valueOf = (key: string): string => `value of ${key}.`.padEnd(10_000);

/** Starts a cluster whose one keyed group has `KEYS`. `events` are those of node 1. */
async function startWithKeys(t: TestContext, count: number) {
  const data = mkdtempSync(join(tmpdir(), "quorate-data-on-disk-"));
  const peers = new Map((await freePorts(count)).map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const events: NodeEvent[] = [];
  const start = (id: number): Promise<EmbeddedNode> => {
    const onEvent = (event: NodeEvent): void => {
      if (id === 1) events.push(event);
    };
    return createNode({ cluster: "test", id, data: join(data, `${id}`), peers, groups: 1, onEvent });
  };
  const nodes = await Promise.all([...peers.keys()].map(start));
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(data, { recursive: true });
  });
  for (const key of KEYS) await nodes[0]!.keyspace("shop").put(key, valueOf(key));
  const folder = join(data, "1");
  return {
    nodes,
    events,
    /** Restarts node 1, and returns what `whileStopped` makes of its folder. */
    async restart<T>(whileStopped: (folder: string) => T): Promise<Awaited<T>> {
      await nodes[0]!.close();
      const result = await whileStopped(folder);
      nodes[0] = await start(1);
      return result;
    },
    status: () => quorate(["status", "--endpoints", peers.get(1)!]),
    async metric(name: string): Promise<number> {
      const page = await (await fetch(`http://${peers.get(1)}/metrics`)).text();
      const value = new RegExp(`^quorate_${name} (\\S+)$`, "mu").exec(page)?.[1];
      assert.notEqual(value, undefined, `${name} is missing in ${page}`);
      return Number(value);
    },
  };
}

/** Changes a byte of a value in the snapshot of group 2. */
function damageBlock(folder: string): void {
  const [name] = readdirSync(join(folder, "snapshot")).filter((each) => /^2-.*\.snap$/u.test(each));
  const path = join(folder, "snapshot", name!);
  const bytes = readFileSync(path);
  // The image before the blocks has the value too, in its history.
  bytes[bytes.lastIndexOf("value of key-3.")]! ^= 1;
  writeFileSync(path, bytes);
}

test("the status and the metrics show the data on disk and in memory, and the reads that load it", async (t) => {
  const { nodes, restart, status, metric } = await startWithKeys(t, 1);
  await restart(() => undefined);
  assert.equal((await nodes[0]!.keyspace("shop").get("key-3"))?.text, valueOf("key-3"));
  while ((await metric("cold_groups")) > 0 || (await metric("cache_bytes")) < 200_000);
  assert.ok((await metric("data_bytes")) > 200_000);
  assert.ok((await metric("cold_reads_total")) > 0);
  assert.equal(await metric("damaged_blocks_total"), 0);
  const { stdout, stderr } = await status();
  assert.match(stdout, /dataOnDisk +cache\n.* [\d.]+ KiB +[\d.]+ KiB\n/u);
  assert.equal(stderr, "");
});

test("quorate log names one snapshot for each group, and the files that have only changes", async (t) => {
  const { nodes, restart } = await startWithKeys(t, 1);
  await restart(() => undefined);
  // A node that stops writes no checkpoint for a small change.
  for (const key of KEYS.slice(0, 3)) await nodes[0]!.keyspace("shop").put(key, "changed".padEnd(30_000));
  const [verified, inspected] = await restart(async (folder) => [
    await quorate(["log", "verify", folder]),
    await quorate(["log", "inspect", folder]),
  ]);
  assert.equal(verified!.stdout.match(/snapshot of group 2 /gu)?.length, 1, verified!.stdout);
  assert.match(inspected!.stdout, /2-\d+\.snap: slot (\d+), .*\n.*2-\d+\.snap: slot \d+ \(changes since slot \1\)/u);
});

test("damage that a running node finds stays in its status and its metrics after the repair", async (t) => {
  const { nodes, events, restart, status, metric } = await startWithKeys(t, 3);
  await restart(damageBlock);
  while ((await metric("damaged_blocks_total")) === 0 || (await metric("cold_groups")) > 0);
  while (nodes[0]!.status().groupProblem !== "" || !events.some(({ kind }) => kind === "damage-found"))
    await metric("cold_groups");
  const { stderr } = await status();
  assert.match(
    stderr,
    /node 1 has found damage since its start \(places: 1\), first in snapshot\/2-.* Check its disk/u,
  );
  assert.doesNotMatch(stderr, /halted/u);
  assert.equal(events.filter(({ kind }) => kind === "damage-found").length, 1);
});

test("the status says that a group is halted if no replica can read its data", async (t) => {
  const { nodes, restart, status, metric } = await startWithKeys(t, 1);
  await restart(damageBlock);
  while (!nodes[0]!.status().groupProblem?.includes("halted")) await metric("cold_groups");
  assert.match((await status()).stderr, /group 2 is halted on node 1: snapshot\/2-.* restore a backup/u);
  assert.equal(await metric("damaged_blocks_total"), 1);
});
