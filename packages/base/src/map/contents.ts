import { compareKeys, createSortedMap, type SortedMap } from "../sorted/sorted-map.ts";
import { MAP_CONTENTS, type AnyMap } from "../value/map-brand.ts";
import type { PackedValue } from "./values.ts";

/** The packed entries of a `PersistentMap`. They must not change once a map has them. */
export interface MapContents {
  readonly tree: SortedMap<string, PackedValue>;
  /** The rough size in bytes. It depends on the entries alone, and not on the shape of the tree. */
  weight: number;
}

/** The headers of two strings, and their places in the tree. */
const ENTRY_WEIGHT = 48;

export function contentsOf(map: AnyMap): MapContents {
  return map[MAP_CONTENTS]() as MapContents;
}

export function createContents(): MapContents {
  return { tree: createSortedMap(compareKeys), weight: 0 };
}

/** Takes constant time. */
export function copyContents({ tree, weight }: MapContents): MapContents {
  return { tree: tree.clone(), weight };
}

export function putEntry(contents: MapContents, key: string, value: PackedValue): void {
  contents.weight += weighEntry(key, value) - weighEntry(key, contents.tree.get(key));
  contents.tree.set(key, value);
}

export function deleteEntry(contents: MapContents, key: string): void {
  contents.weight -= weighEntry(key, contents.tree.get(key));
  contents.tree.delete(key);
}

export function weighEntry(key: string, value: PackedValue | undefined): number {
  if (value === undefined) return 0;
  return ENTRY_WEIGHT + key.length + (typeof value === "string" ? value.length : 0);
}
