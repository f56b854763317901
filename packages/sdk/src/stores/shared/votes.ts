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
  /** See `Standing.isSuspect`. */
  readonly isSuspect?: boolean;
}

/**
 * What the votes say about one of them.
 * - `alone`: there is no other.
 * - `confirmed`, `outvoted`: a majority of at least two agrees with it, or on another digest.
 * - `preferred`: there is no majority, but only suspect replicas differ, and this one is not suspect.
 * - `tied`: any other case without a majority.
 */
export type Verdict = "alone" | "confirmed" | "outvoted" | "preferred" | "tied";

/** Stays until replicas agree again, or a seed settles it. */
export interface Dispute {
  readonly index: number;
  readonly digestVersion: number;
  /** So many replicas must agree to end it. With fewer, the wrong one may only be stopped. */
  readonly voters: number;
  /** Whether no majority has agreed since the last difference. */
  readonly isTied?: boolean;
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

export function verdictOf({ agreeing, differing, isUpheld, isOutvoted }: Tally, own: Vote): Verdict {
  if (isOutvoted) return "outvoted";
  if (isUpheld) return agreeing.length > 1 ? "confirmed" : "alone";
  return own.isSuspect !== true && differing.every(({ isSuspect }) => isSuspect === true) ? "preferred" : "tied";
}

/** Whether a majority of at least two replicas has had the digest of `snapshot`. */
export async function isConfirmed(keys: StoreKeys, { ballot: comparison, digest }: Snapshot): Promise<boolean> {
  if (comparison === undefined || digest === undefined) return false;
  const { isUpheld, agreeing } = countVotes((await keys.list<Vote>(votesOf(comparison))).values(), digest);
  return isUpheld && agreeing.length > 1;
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
  const { voters = 0, isTied } = (await readDispute(keys)) ?? {};
  await keys.write(KEY.dispute, { isTied, ...dispute, voters: Math.max(voters, dispute.voters) });
}

/** Must be called when `voters` replicas agree at the entry `index`, and none differs. */
export async function settleDispute(keys: StoreKeys, index: number, voters: number): Promise<void> {
  const dispute = await readDispute(keys);
  if (dispute === null || dispute.index > index) return;
  const known = JSON.stringify(dispute);
  if (dispute.voters <= voters) await keys.swap(KEY.dispute, known, null);
  else if (dispute.isTied === true) await keys.swap(KEY.dispute, known, JSON.stringify({ ...dispute, isTied: false }));
}
