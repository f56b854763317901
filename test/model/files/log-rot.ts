/** Bad blocks in the logs of several nodes, after which all nodes lose power. */
import assert from "node:assert/strict";
import { readWrittenRecords, segmentKeyOf } from "@quorate/log";
import { BLOCK_BYTES } from "../../../packages/log/src/disk/sector.ts";
import { fileOffset } from "../../../packages/log/src/wal/sector-stamp.ts";
import type { VirtualClient, VirtualNode } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";
import type { Nodes } from "./nodes.ts";
import { keysOf, PATIENT } from "./rows.ts";

const ROT = Buffer.alloc(BLOCK_BYTES, 0xa5);

interface Block {
  readonly path: string;
  readonly position: number;
  /** The groups that have records in it. */
  readonly groups: Set<number>;
}

export class LogRot {
  readonly #run: Run;
  readonly #nodes: Nodes;
  readonly #client: VirtualClient;
  /** Chooses the busy group, the nodes and the blocks. */
  readonly #place: number;
  readonly #spoiled: { node: VirtualNode; path: string }[] = [];

  constructor(run: Run, nodes: Nodes, client: VirtualClient, place: number) {
    this.#run = run;
    this.#nodes = nodes;
    this.#client = client;
    this.#place = place;
  }

  /** Two nodes lose a block amid the writes of one group. The third has these, and the other groups lose nothing. */
  async hitBusyGroup(): Promise<void> {
    const victims = [this.#nodes.at(this.#place), this.#nodes.at(this.#place + 1)];
    const keys = keysOf(this.#client, this.#place % 2 === 0 ? "kv" : "keyspace");
    for (let count = 0; count < 60; count++) {
      await this.#nodes.despiteFaults(() => keys.put("filler", "x".repeat(900), PATIENT));
      const blocks = victims.map((node) => this.#findBlockOfOneGroup(node));
      if (blocks.includes(undefined)) continue;
      for (const [index, node] of victims.entries()) this.#spoil(node, blocks[index]!);
      return this.#run.hit("two logs lose a block while a group is idle");
    }
  }

  /** Each node loses any block, in half of the runs its last one. Only a running node knows what was there. */
  hitAll(): void {
    for (const node of this.#nodes.all) {
      const blocks = this.#listBlocks(node);
      this.#spoil(node, blocks.at(this.#place % 4 < 2 ? -1 : this.#place % blocks.length)!);
    }
  }

  /** The log also turns over by itself, so that `assertIsGone` alone would hold without any scrub. */
  assertIsFound(): void {
    for (const { node, path } of this.#spoiled) {
      // The log does not read a segment that must go anyway, because a later one is damaged.
      const isFound = this.#nodes
        .host(node)!
        .status()
        .faults.some(({ file }) => file.endsWith(".seg") && file >= path);
      assert.ok(isFound || !node.disk.memory.paths().includes(path), `node ${node.id} misses a bad block in ${path}`);
    }
  }

  assertIsGone(): void {
    for (const { node, path } of this.#spoiled)
      assert.ok(!node.disk.memory.paths().includes(path), `node ${node.id} keeps a bad block in ${path}`);
  }

  /** The neighbours count too, because a write unit that reaches into a bad block may be lost as a whole. */
  #findBlockOfOneGroup(node: VirtualNode): Block | undefined {
    const blocks = this.#listBlocks(node).slice(-5);
    const groups = new Set(blocks.flatMap((block) => [...block.groups]));
    return blocks.length === 5 && groups.size === 1 ? blocks[1 + (node.id % 2)] : undefined;
  }

  /** Returns the blocks in which a record begins, in log order. */
  #listBlocks({ disk: { memory } }: VirtualNode): Block[] {
    const blocks: Block[] = [];
    for (const path of memory.paths().toSorted()) {
      const key = segmentKeyOf(this.#run.cluster.name, path);
      if (key === null) continue;
      for (const { offset, group } of readWrittenRecords(key, memory.durableContent(path)).intact) {
        const position = BLOCK_BYTES * Math.floor(fileOffset(offset) / BLOCK_BYTES);
        const last = blocks.at(-1);
        if (last?.path === path && last.position === position) last.groups.add(group);
        else blocks.push({ path, position, groups: new Set([group]) });
      }
    }
    return blocks;
  }

  #spoil(node: VirtualNode, { path, position }: Block): void {
    this.#nodes.noteFault("rot", node);
    this.#spoiled.push({ node, path });
    node.disk.memory.overwrite(path, position, ROT);
  }
}
