/** What one side of an import has, and how the target differs from the source. */
import { createHash } from "node:crypto";
import { type ImportedSpan, NO_LEASE } from "@quorate/kv";

/** A key of either side. Its name is the text of the store. */
export interface Key {
  readonly name: string;
  readonly value: Uint8Array;
  readonly lease: string;
  readonly createRevision: number;
  readonly modRevision: number;
}

export interface Summary extends Omit<Key, "name" | "value"> {
  readonly hash: string;
}

export type Inventory = Map<string, Summary>;

export function summarize({ value, lease, createRevision, modRevision }: Key): Summary {
  return { hash: createHash("sha256").update(value).digest("base64"), lease, createRevision, modRevision };
}

/** Returns the keys of the source that the target lacks, or has with another value or lease. */
export function listMissing(source: Inventory, target: Inventory): string[] {
  return [...source].filter(([name, wanted]) => !isCopy(target.get(name), wanted)).map(([name]) => name);
}

/** A client may remember a revision of etcd. If the key had that one or a lower one, a comparison could wrongly hold. */
export function isCurrent(present: Summary | undefined, wanted: Summary): boolean {
  return isCopy(present, wanted) && present!.modRevision > wanted.modRevision;
}

function isCopy(present: Summary | undefined, wanted: Summary): boolean {
  return present?.hash === wanted.hash && present.lease === wanted.lease;
}

/**
 * Locks and elections belong to the oldest key. Returns the keys with leases that must be created anew, oldest first: all
 * from the first one that is not current, or out of order.
 */
export function listLeasedToCreate(source: Inventory, target: Inventory): string[] {
  const leased = [...source].filter(([, { lease }]) => lease !== NO_LEASE);
  leased.sort(([, one], [, other]) => one.createRevision - other.createRevision);
  const first = leased.findIndex(([name, wanted], index) => {
    const present = target.get(name);
    if (!isCurrent(present, wanted)) return true;
    if (index === 0) return false;
    const [nameBefore, before] = leased[index - 1]!;
    const gap = present!.createRevision - target.get(nameBefore)!.createRevision;
    return gap < 0 || (gap === 0 && wanted.lease !== before.lease && wanted.createRevision > before.createRevision);
  });
  return first < 0 ? [] : leased.slice(first).map(([name]) => name);
}

/** Divides the keys that only the target has, by whether an import was the last to write them. */
export function listExtra(
  source: Inventory,
  target: Inventory,
  spans: readonly ImportedSpan[],
): { readonly imported: readonly string[]; readonly others: readonly string[] } {
  const extra = { imported: [] as string[], others: [] as string[] };
  for (const [name, { modRevision }] of target)
    if (!source.has(name)) extra[isImported(modRevision, spans) ? "imported" : "others"].push(name);
  return extra;
}

export function isImported(revision: number, spans: readonly ImportedSpan[]): boolean {
  return spans.some(([from, to]) => from <= revision && revision <= to);
}

/** Names the first few keys. */
export function nameKeys(names: readonly string[]): string {
  const shown = names.slice(0, 3).map((name) => JSON.stringify(name.slice(0, 100)) + (name.length > 100 ? "…" : ""));
  return shown.join(", ") + (names.length > shown.length ? ` and ${names.length - shown.length} more` : "");
}
