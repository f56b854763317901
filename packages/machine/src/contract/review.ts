/** How a leader decides which commands of a batch are valid, before it proposes them (rule 76). */
import type { Activation, BatchCommand } from "./batch.ts";

/** A command for a machine of the application: a client's own, a part of a transaction, or an effect. */
export interface ReviewedCommand {
  /** The name, without a version. */
  readonly machine: string;
  readonly command: Uint8Array;
}

/** What the clocks show while a schema runs. */
export interface ReviewTime {
  readonly logTimeMs: number;
  readonly dateMs: number;
}

/** The newest version of a machine that a release supports. */
export interface ReleaseVersion {
  readonly name: string;
  readonly versionMax: number;
}

/** What the schemas of one release say about a list of commands. */
export interface Opinion {
  readonly release: readonly ReleaseVersion[];
  /** Indexes into the list, in ascending order. */
  readonly rejected: readonly number[];
}

/** The review of one batch. It begins with the opinion of this release. */
export interface Review {
  readonly commands: readonly ReviewedCommand[];
  readonly time: ReviewTime;
  /** Whether `release` is older than all that have given an opinion, and could reject a command that they accept. */
  needsOlder(release: readonly ReleaseVersion[]): boolean;
  /** Whether `release` is newer than all that have given an opinion, and could accept a command that they reject. */
  needsNewer(release: readonly ReleaseVersion[]): boolean;
  add(opinion: Opinion): void;
  /** Returns the part of the batch that carries the outcome; null if the replicas need to be told nothing. */
  conclude(): Activation | null;
  /** Lets the step of `batch` use the decoded commands, so that no schema runs twice on the leader. */
  keepFor(batch: Uint8Array, logTimeMs: number): void;
}

/** Neither method changes the state, or throws. */
export interface Reviewer {
  /** Returns null if the batch has no command for the application, or its log has no reviews yet. */
  review(commands: readonly BatchCommand[], logTimeMs: number, dateMs: number | undefined): Review | null;
  /** Needs no state, so a replica can answer while it is behind or halted. */
  giveOpinion(commands: readonly ReviewedCommand[], time: ReviewTime): Opinion;
}
