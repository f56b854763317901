import type { Opinion, ReviewedCommand, ReviewTime } from "@quorate/machine";
import type { Ballot } from "@quorate/paxos";

/** A leader asks a member with another release what its schemas say about the commands of the next batch (rule 76). */
export interface OpinionWanted extends ReviewTime {
  readonly kind: "opinion-wanted";
  readonly ballot: Ballot;
  /** No two questions of a ballot have the same. */
  readonly number: number;
  readonly commands: readonly ReviewedCommand[];
}

/** The answer to {@link OpinionWanted}. */
export interface GivenOpinion extends Opinion {
  readonly kind: "opinion";
  readonly ballot: Ballot;
  readonly number: number;
}

export type ReviewMessage = OpinionWanted | GivenOpinion;
