import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { BlockReader } from "../../../packages/log/src/snapshot/rows/block-reader.ts";
import { pointerAt } from "../../../packages/log/src/snapshot/rows/part.ts";
import { Tables, TINY_KNOBS } from "./tables.ts";

test("urgent and other reads take turns, each in the order of their requests", (t) => {
  t.after(lowerKnobs(TINY_KNOBS));
  const tables = new Tables();
  const { folder } = tables;
  for (let index = 0; index < 40; index++) tables.texts.set(`key ${index}`, "x".repeat(50));
  tables.save(10);
  const part = folder.snapshots.newest(1)!.files[0]!.parts[0]!;
  const { root } = part.tables.get("texts")!;
  const reader = new BlockReader(folder.disk, folder.turns, 1);
  const arrived: string[] = [];
  for (const [index, name] of ["first", "a", "b", "urgent 1", "urgent 2", "urgent 3"].entries()) {
    const waiter = { arrived: () => void arrived.push(name) };
    reader.request(part, [pointerAt(root, index)], reader.indexBlocks, waiter, name.startsWith("urgent"));
  }
  folder.turns.run();
  assert.deepEqual(arrived, ["first", "urgent 1", "a", "urgent 2", "b", "urgent 3"]);
});
