/**
 * A branch of the tree of a `PersistentMap` (`block-tree.ts`): its children, the fences between them, and their search.
 *
 * In a large map, a lookup takes as long as its cache misses, and each fence is a string of its own, somewhere in the heap.
 * So a search reads _abbreviations_ instead: the four bytes of each fence that follow a prefix which all fences share, padded
 * with zeros, as one integer. It reads a fence itself only if the key has the same abbreviation.
 *
 * Invariants:
 * - A branch never changes. A copy with another child shares its fences and abbreviations.
 * - Of two keys with the prefix, the higher one never has a lower abbreviation. The prefix need not be the longest one.
 */
import { copyText, countShared } from "./blocks.ts";

export type BlockTree = string | Branch;

export interface Branch {
  readonly prefix: string;
  readonly abbreviations: readonly number[];
  /** Fence `i` is between the children `i` and `i + 1`. */
  readonly fences: readonly string[];
  readonly children: readonly BlockTree[];
}

/** The trees that take the place of one, and the fences between them. */
export class Split {
  readonly fences: readonly string[];
  readonly trees: readonly BlockTree[];

  constructor(fences: readonly string[], trees: readonly BlockTree[]) {
    this.fences = fences;
    this.trees = trees;
  }
}

const ABBREVIATION_LENGTH = 4;
const SPREAD_COUNT_MAX = 64;
/** Flipping it lets signed integers, which V8 does not box, sort as their bytes do. */
const SIGN_BIT = 1 << 31;

export function branchOf(fences: readonly string[], children: readonly BlockTree[]): Branch {
  const first = fences[0] ?? "";
  const prefix = copyText(first.slice(0, countShared(first, fences.at(-1) ?? "")));
  return { prefix, abbreviations: fences.map((fence) => abbreviate(fence, prefix.length)), fences, children };
}

/** Returns the index of the child that has `key`, or would get it. */
export function findChild(branch: Branch, key: string): number {
  const { prefix, abbreviations } = branch;
  let low = 0;
  let high = abbreviations.length;
  for (let at = 0; at < prefix.length; at++) {
    const order = at < key.length ? key.charCodeAt(at) - prefix.charCodeAt(at) : -1;
    if (order !== 0) return order < 0 ? low : high;
  }
  const wanted = abbreviate(key, prefix.length);
  while (low < high) {
    const middle = (low + high) >> 1;
    const abbreviation = abbreviations[middle]!;
    if (abbreviation === wanted ? branch.fences[middle]! <= key : abbreviation < wanted) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function replaceChild(branch: Branch, index: number, child: BlockTree): Branch {
  const children = branch.children.slice();
  children[index] = child;
  return { prefix: branch.prefix, abbreviations: branch.abbreviations, fences: branch.fences, children };
}

/** It reads the other fences only if a new one lacks their prefix. */
export function splitChild(branch: Branch, index: number, split: Split): Branch {
  const { prefix } = branch;
  const fences = splice(branch.fences, index, 0, split.fences);
  const children = splice(branch.children, index, 1, split.trees);
  if (!split.fences.every((fence) => fence.startsWith(prefix))) return branchOf(fences, children);
  const added = split.fences.map((fence) => abbreviate(fence, prefix.length));
  return { prefix, abbreviations: splice(branch.abbreviations, index, 0, added), fences, children };
}

/** The branch must have another child. */
export function removeChild(branch: Branch, index: number): Branch {
  const fenceIndex = Math.max(0, index - 1);
  return {
    prefix: branch.prefix,
    abbreviations: branch.abbreviations.toSpliced(fenceIndex, 1),
    fences: branch.fences.toSpliced(fenceIndex, 1),
    children: branch.children.toSpliced(index, 1),
  };
}

/** Cuts a branch into parts of about one size. */
export function divideBranch({ fences, children }: Branch, partCount: number): Split {
  const between: string[] = [];
  const parts: Branch[] = [];
  for (let part = 0, start = 0; part < partCount; part++) {
    const end = Math.floor(((part + 1) * children.length) / partCount);
    if (part > 0) between.push(fences[start - 1]!);
    parts.push(branchOf(fences.slice(start, end - 1), children.slice(start, end)));
    start = end;
  }
  return new Split(between, parts);
}

/** `concat` is slow, but a large map in a message has more blocks than fit on the stack. */
function splice<Item>(items: readonly Item[], index: number, removedCount: number, added: readonly Item[]): Item[] {
  if (added.length <= SPREAD_COUNT_MAX) return items.toSpliced(index, removedCount, ...added);
  return items.slice(0, index).concat(added, items.slice(index + removedCount));
}

function abbreviate(key: string, prefixLength: number): number {
  let bytes = 0;
  for (let at = prefixLength; at < prefixLength + ABBREVIATION_LENGTH; at++)
    bytes = (bytes << 8) | (at < key.length ? key.charCodeAt(at) : 0);
  return bytes ^ SIGN_BIT;
}
