/**
 * A branch of the tree of a `PersistentMap` (`block-tree.ts`): its children, the fences between them, and their search.
 *
 * In a large map, a lookup takes as long as its cache misses, and each fence is a string of its own, somewhere in the heap.
 * So a search reads _abbreviations_ instead, which are one short string: a prefix that all fences share, and then the next
 * four bytes of each fence, padded with zeros. It reads a fence itself only if the key has the same abbreviation.
 *
 * Invariants:
 * - A branch never changes. A copy with another child shares its fences and abbreviations.
 * - Of two keys with the prefix, the higher one never has a lower abbreviation. The prefix need not be the longest one.
 */
import { copyText, joinText } from "./blocks.ts";

export type BlockTree = string | Branch;

export interface Branch {
  /** Fence `i` is between the children `i` and `i + 1`. */
  readonly fences: readonly string[];
  readonly abbreviations: string;
  readonly children: readonly BlockTree[];
}

/** The two trees that take the place of one. */
export interface Split {
  readonly left: BlockTree;
  readonly fence: string;
  readonly right: BlockTree;
}

const ABBREVIATION_LENGTH = 4;

export function branchOf(fences: readonly string[], children: readonly BlockTree[]): Branch {
  const first = fences[0] ?? "";
  const last = fences.at(-1) ?? "";
  let prefixLength = 0;
  while (prefixLength < first.length && first[prefixLength] === last[prefixLength]) prefixLength++;
  const parts = fences.map((fence) => abbreviate(fence, prefixLength));
  return { fences, abbreviations: copyText(first.slice(0, prefixLength) + parts.join("")), children };
}

/** Returns the index of the child that has `key`, or would get it. */
export function findChild(branch: Branch, key: string): number {
  const { fences, abbreviations, children } = branch;
  const prefixLength = prefixLengthOf(branch);
  let low = 0;
  let high = children.length - 1;
  for (let at = 0; at < prefixLength; at++) {
    const order = at < key.length ? key.charCodeAt(at) - abbreviations.charCodeAt(at) : -1;
    if (order !== 0) return order < 0 ? low : high;
  }
  while (low < high) {
    const middle = (low + high) >> 1;
    const offset = middle * ABBREVIATION_LENGTH;
    let order = 0;
    for (let at = prefixLength; order === 0 && at < prefixLength + ABBREVIATION_LENGTH; at++)
      order = (at < key.length ? key.charCodeAt(at) : 0) - abbreviations.charCodeAt(offset + at);
    if (order === 0 ? fences[middle]! <= key : order > 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function replaceChild({ fences, abbreviations, children }: Branch, index: number, child: BlockTree): Branch {
  const copy = children.slice();
  copy[index] = child;
  return { fences, abbreviations, children: copy };
}

/** It reads the other fences only if the new one lacks their prefix. */
export function splitChild(branch: Branch, index: number, { left, fence, right }: Split): Branch {
  const fences = branch.fences.toSpliced(index, 0, fence);
  const children = branch.children.toSpliced(index, 1, left, right);
  const prefixLength = prefixLengthOf(branch);
  if (!fence.startsWith(branch.abbreviations.slice(0, prefixLength))) return branchOf(fences, children);
  return { fences, abbreviations: spliceAbbreviations(branch, index, 0, abbreviate(fence, prefixLength)), children };
}

/** The branch must have another child. */
export function removeChild(branch: Branch, index: number): Branch {
  const fenceIndex = Math.max(0, index - 1);
  return {
    fences: branch.fences.toSpliced(fenceIndex, 1),
    abbreviations: spliceAbbreviations(branch, fenceIndex, 1, ""),
    children: branch.children.toSpliced(index, 1),
  };
}

/** It counts the fences by the children, because a search has to load those anyway. */
function prefixLengthOf({ abbreviations, children }: Branch): number {
  return abbreviations.length - (children.length - 1) * ABBREVIATION_LENGTH;
}

function abbreviate(fence: string, prefixLength: number): string {
  return fence.slice(prefixLength, prefixLength + ABBREVIATION_LENGTH).padEnd(ABBREVIATION_LENGTH, "\0");
}

function spliceAbbreviations(branch: Branch, index: number, removedCount: number, added: string): string {
  const { abbreviations } = branch;
  const start = prefixLengthOf(branch) + index * ABBREVIATION_LENGTH;
  return joinText(
    abbreviations.slice(0, start),
    added,
    abbreviations.slice(start + removedCount * ABBREVIATION_LENGTH),
  );
}
