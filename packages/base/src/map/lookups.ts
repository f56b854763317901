/**
 * Remembers where the last few lookups have ended. A change usually follows a lookup of its key, and then needs no search.
 *
 * All maps share these records, so a map does not grow by being read. A record names a tree by its number, and so keeps no tree alive.
 *
 * Invariants:
 * - A record that has a tree's number is complete, even if a stack overflow has ended a search. So the number is written last.
 * - A record is used before the next lookup, which may overwrite it.
 */
import { createPath, findBlock, type Path } from "./block-tree.ts";
import { BlockCursor } from "./blocks.ts";
import type { BlockTree } from "./branches.ts";
import type { PackedValue } from "./values.ts";

/** Enough for a command that reads several maps before it changes them. */
const RECORD_COUNT = 4;
const NO_TREE = -1;

export class Lookup {
  treeNumber: number = NO_TREE;
  key = "";
  readonly path: Path = createPath();
  /** The characters of the entry in its block. If the key is missing, both are where it belongs. */
  start = 0;
  end = 0;
  value: PackedValue | undefined = undefined;
}

const records = /* @__PURE__ */ Array.from({ length: RECORD_COUNT }, () => new Lookup());
let oldest = 0;

/** @param treeNumber - no other tree may ever have it. */
export function lookUp(tree: BlockTree, treeNumber: number, key: string): Lookup {
  for (let index = 0; index < RECORD_COUNT; index++) {
    const record = records[index]!;
    if (record.treeNumber === treeNumber && record.key === key) return record;
  }
  const record = records[oldest]!;
  oldest = (oldest + 1) % RECORD_COUNT;
  record.treeNumber = NO_TREE;
  const cursor = new BlockCursor(findBlock(tree, key, record.path));
  cursor.seek(key);
  record.key = key;
  record.start = cursor.start;
  record.end = cursor.end;
  record.value = cursor.end > cursor.start ? cursor.value : undefined;
  record.treeNumber = treeNumber;
  return record;
}
