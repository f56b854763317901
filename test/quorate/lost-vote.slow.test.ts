import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createNode, freePorts, type EmbeddedNode } from "quorate";
import { quorate } from "./command.ts";

const BLOCK_BYTES = 4096;

/** Overwrites the last write unit in the log of a node and its parity, as a failing disk could. */
function damageEnd(data: string): void {
  const [path] = readdirSync(join(data, "wal")).sort();
  const segment = readFileSync(join(data, "wal", path!));
  let block = segment.length - BLOCK_BYTES;
  while (segment.toString("latin1", block, block + 4) !== "UNIT") block -= BLOCK_BYTES;
  writeFileSync(join(data, "wal", path!), segment.fill(0xaa, block - BLOCK_BYTES, block + BLOCK_BYTES));
}

async function read({ endpoint }: EmbeddedNode, page: string): Promise<string> {
  return (await fetch(`${endpoint.replace("ws", "http")}/${page}`)).text();
}

test("a node that lost its vote is not ready, and shows the problem until it has heard from all other voters", async () => {
  const data = mkdtempSync(join(tmpdir(), "quorate-lost-vote-"));
  const ports = await freePorts(5);
  const peers = new Map(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const start = (id: number): Promise<EmbeddedNode> =>
    createNode({ cluster: "test", id, data: join(data, String(id)), peers });
  const nodes = await Promise.all([1, 2, 3, 4, 5].map(start));
  const areVotesMissing = async (): Promise<boolean> => {
    const pages = await Promise.all(nodes.map((node) => read(node, "metrics")));
    return pages.some((page) => /^quorate_main_group_underreplicated 1$/mu.test(page));
  };
  try {
    await nodes[0]!.kv.put("a", "1");
    while (await areVotesMissing());
    await nodes[2]!.close();
    await nodes.pop()!.close();
    damageEnd(join(data, "3"));
    nodes[2] = await start(3);
    assert.equal(nodes[2].status().vote, "lost");
    while (!(await areVotesMissing()));
    while (!(await read(nodes[2], "readyz")).includes("cannot vote"));
    const { code, stderr } = await quorate(["status", "--endpoints", [...peers.values()].join(",")]);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /node 3 has lost its vote.*quorate member replace 3/u);
    nodes.push(await start(5));
    while ((await areVotesMissing()) || nodes[2].status().vote === "lost");
  } finally {
    await Promise.all(nodes.map((node) => node.close()));
    rmSync(data, { recursive: true });
  }
});
