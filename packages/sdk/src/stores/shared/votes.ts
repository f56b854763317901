/** The digests that the replicas of a store have taken at one entry, and what follows from them (log rule 17). */
import { hashText } from "../../hash-text.ts";
import { padded } from "../../logs/entries.ts";
import { KEY } from "./key-names.ts";
import type { Comparison, Snapshot } from "./manifest.ts";
import type { StoreKeys } from "./store-keys.ts";

export interface Vote {
  readonly owner: string;
  /** See `fingerprintOf`. Null if the replica had passed the entry when it learned of the comparison. */
  readonly digest: string | null;
}

/** Stays until replicas agree again, or a seed settles it. */
export interface Dispute {
  readonly index: number;
  readonly digestVersion: number;
  /** So many replicas must agree to end it. With fewer, the wrong one may only be stopped. */
  readonly voters: number;
}

export interface Tally {
  readonly agreeing: readonly Vote[];
  readonly differing: readonly Vote[];
  /** Whether more than half of the digests agree with the given one. */
  readonly isUpheld: boolean;
  /** Whether more than half of them agree on another one. */
  readonly isOutvoted: boolean;
}

/** A digest may be long, and may reveal data. */
export function fingerprintOf(digest: string, version: number): string {
  return `${version}:${hashText(digest)}`;
}

export function versionOf(fingerprint: string): number {
  return Number.parseInt(fingerprint, 10);
}

export function votesOf({ index, id }: Comparison): string {
  return `${KEY.votes}${padded(index)}/${id}/`;
}

/** Counts the votes whose digest has the version of `digest`. */
export function countVotes(votes: Iterable<Vote>, digest: string): Tally {
  const valid = [...votes].filter((vote) => vote.digest !== null && versionOf(vote.digest) === versionOf(digest));
  const sharing = (shared: string | null): Vote[] => valid.filter((vote) => vote.digest === shared);
  const hasMajority = (shared: string | null): boolean => 2 * sharing(shared).length > valid.length;
  const differing = valid.filter((vote) => vote.digest !== digest);
  return {
    agreeing: sharing(digest),
    differing,
    isUpheld: differing.length === 0 || hasMajority(digest),
    isOutvoted: differing.some((vote) => hasMajority(vote.digest)),
  };
}

/** A slow replica may vote after a snapshot was published. */
export async function isDisputed(keys: StoreKeys, { ballot: comparison, digest }: Snapshot): Promise<boolean> {
  if (comparison === undefined || digest === undefined) return false;
  return !countVotes((await keys.list<Vote>(votesOf(comparison))).values(), digest).isUpheld;
}

export function readDispute(keys: StoreKeys): Promise<Dispute | null> {
  return keys.read<Dispute>(KEY.dispute);
}

export async function openDispute(keys: StoreKeys, dispute: Dispute): Promise<void> {
  const { voters = 0 } = (await readDispute(keys)) ?? {};
  await keys.write(KEY.dispute, { ...dispute, voters: Math.max(voters, dispute.voters) });
}

/** Must be called when `voters` replicas agree at the entry `index`, and none differs. */
export async function settleDispute(keys: StoreKeys, index: number, voters: number): Promise<void> {
  const dispute = await readDispute(keys);
  if (dispute !== null && dispute.index <= index && dispute.voters <= voters)
    await keys.swap(KEY.dispute, JSON.stringify(dispute), null);
}
