/** The key that lists the snapshots of a store, and the decisions of its operators (log rules 11 and 18). */
import { QuorateError } from "@quorate/base";
import { padded, parseLineage, parsePlace } from "../../logs/entries.ts";
import { KEY } from "./key-names.ts";
import type { StoreKeys } from "./store-keys.ts";

export interface Snapshot {
  readonly number: number;
  readonly writer: string;
  readonly position: string;
  readonly chunks: number;
  readonly bytes: number;
  /** CRC-32C of all bytes. */
  readonly checksum: number;
  /** The writer's; see `fingerprintOf`. */
  readonly digest?: string;
  /** Where the other replicas vote on that digest. The name is part of the stored format. */
  readonly ballot?: Comparison;
}

/** The entry at which the replicas take their digests, and the id under which they vote. */
export interface Comparison {
  readonly index: number;
  readonly id: string;
}

/** Changes what the entry at `position` means: a command is skipped, or a marker stands for a whole state. */
export interface Decision {
  readonly kind: "skip" | "seed";
  readonly position: string;
  /** The position that the seeding store had before. */
  readonly from?: string;
}

export interface Manifest {
  readonly version: number;
  /** These two name the last upload that has begun. */
  readonly number: number;
  readonly writer: string;
  /** The newest comes first. */
  readonly snapshots: readonly Snapshot[];
  /** In the order of the log. */
  readonly decisions?: readonly Decision[];
  /** The id of the last order to save that was carried out. */
  readonly order?: string;
}

export const NO_MANIFEST: Manifest = { version: 1, number: 0, writer: "", snapshots: [] };
/** A manifest has this version once it has decisions. A stored one may have it without any. */
const WITH_DECISIONS = 2;

export async function readManifest(keys: StoreKeys): Promise<Manifest> {
  const manifest = (await keys.read<Manifest>(KEY.manifest)) ?? NO_MANIFEST;
  if (manifest.version <= WITH_DECISIONS) return manifest;
  const message = `The snapshots of ${keys.title} have format ${manifest.version}. Upgrade Quorate in this program.`;
  throw new QuorateError("LOG_NEWER", message, { outcome: "not-applied" });
}

export function replaceManifest(keys: StoreKeys, old: Manifest, next: Manifest): Promise<boolean> {
  return keys.swap(KEY.manifest, old === NO_MANIFEST ? null : JSON.stringify(old), JSON.stringify(next));
}

/** It takes the place of any later decisions, which no store may have reached. */
export function withDecision(manifest: Manifest, decision: Decision): Manifest {
  const earlier = (manifest.decisions ?? []).filter((each) => indexOf(each) < indexOf(decision));
  return { ...manifest, version: WITH_DECISIONS, decisions: [...earlier, decision] };
}

/** Returns the index of the last decision up to the entry `index`; 0 if there is none. */
export function findDecisionUpTo({ decisions = [] }: Manifest, index: number): number {
  return indexOf(decisions.findLast((decision) => indexOf(decision) <= index));
}

/** A replica may have passed an entry before it learned of a decision, or may not have reached the seed. */
export function hasObeyed(manifest: Manifest, position: string): boolean {
  const { index } = parsePlace(position);
  const obeyed = parseLineage(position)?.decision ?? 0;
  return index >= indexOf(findSeed(manifest)) && obeyed === findDecisionUpTo(manifest, index);
}

/** Returns the last one. */
export function findSeed({ decisions = [] }: Manifest): Decision | undefined {
  return decisions.findLast(({ kind }) => kind === "seed");
}

export function indexOf(named: { readonly position: string } | undefined): number {
  return parsePlace(named?.position ?? 0).index;
}

export function chunksOf({ number, writer }: Pick<Snapshot, "number" | "writer">): string {
  return `${KEY.chunks}${padded(number)}/${writer}/`;
}
