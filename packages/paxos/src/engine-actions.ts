import type { VoteRecovery } from "./acceptor/vote-recovery.ts";
import type { Ballot } from "./ballot.ts";

/**
 * Methods of the engine for changes that affect several of its parts. Parts such as `Election` and
 * `Follower` call them.
 */
export interface EngineActions {
  /**
   * This node's campaign or leadership; null if there is neither. `wantsToLearn`: whether this node
   * accepts chosen entries from other nodes although it campaigns or leads.
   */
  readonly leadership: { readonly ballot: Ballot; readonly wantsToLearn: boolean } | null;
  /** Null unless this node has lost its promised ballot. */
  readonly voteRecovery: Pick<VoteRecovery, "onLeaderMessage"> | null;
  campaign(ballot: Ballot): void;
  resign(why: string, successor: number): void;
  /** Called after the promised ballot was raised. */
  onPromiseRaised(): void;
  /**
   * Called when a new membership is in force.
   *
   * @param hasCountedVotes - whether this node is the leader that counted the votes for this
   * membership change.
   */
  onMembershipChange(hasCountedVotes: boolean): void;
  /** Called after this node learned chosen slots from another node. */
  onSlotsLearned(): void;
}
