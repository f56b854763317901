import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { createNode, type EmbeddedNode, freePorts, type NodeOptions } from "quorate";
import { limitMs } from "../real-time.ts";

export async function until(what: string, condition: () => unknown): Promise<void> {
  const deadline = AbortSignal.timeout(limitMs(30_000));
  while (!(await condition())) {
    assert.ok(!deadline.aborted, `timed out: ${what}`);
    await delay(20);
  }
}

/** Prepares three nodes in this process, and starts none. */
export async function embeddedCluster(common: Partial<NodeOptions> = {}) {
  const root = mkdtempSync(join(tmpdir(), "quorate-embedded-"));
  const peers = Object.fromEntries((await freePorts(3)).map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const nodes = new Map<number, EmbeddedNode>();
  const folderOf = (id: number): string => join(root, String(id));
  const start = async (id: number, more: Partial<NodeOptions> = {}): Promise<EmbeddedNode> => {
    const node = await createNode({
      cluster: "shop",
      id,
      peers,
      data: folderOf(id),
      onWaiting() {},
      ...common,
      ...more,
    });
    nodes.set(id, node);
    return node;
  };
  const stop = async (id: number): Promise<void> => {
    await nodes.get(id)!.close();
    nodes.delete(id);
  };
  const dispose = async (): Promise<void> => {
    for (const id of nodes.keys()) await stop(id);
    rmSync(root, { recursive: true, force: true });
  };
  return { peers, nodes, folderOf, start, stop, [Symbol.asyncDispose]: dispose };
}
