/**
 * One member of a group. The pair (node, incarnation) identifies it. The node id alone does not,
 * because a node with a new disk is another member (rule 14).
 */
export interface Member {
  /** Node id, 1 … 1023. */
  readonly node: number;
  /**
   * Identifies the node's disk. A random number below 2^48, made when the data folder was created.
   */
  readonly incarnation: number;
  /**
   * The zone of the node, such as its data centre, for the quorum rule `zones`. 0 if zones are not
   * used.
   */
  readonly zone: number;
  /** Present on a non-voter that is a standby replica of the group (see `Members.standby`). */
  readonly isStandby?: true;
}

/**
 * Whether a write waits for the standby site. `protection` and `availability` are synchronous: the
 * engine treats them alike, and its host decides when a leader may fall back. `performance` never waits.
 */
export type StandbyMode = "protection" | "availability" | "performance";

/** How a group uses its standby replicas (docs/internals/protocol-standby.md). */
export interface StandbyTerms {
  readonly mode: StandbyMode;
  /** The addresses of the cluster that stores the marks, separated by commas; empty if there is none. */
  readonly arbiter: string;
}

/**
 * Says which sets of voters are a quorum. A new leader needs the promises of a quorum, and an entry
 * needs the votes of a quorum to be chosen.
 *
 * - `majority`: more than half of the voters, for both.
 * - `flexible`: a quorum for promises has `prepare` voters, and a quorum for votes has `accept`
 *   voters. prepare + accept must be greater than the number of voters.
 * - `zones`: more than half of the voters in more than half of the zones, for both.
 *
 * `prepare` and `accept` are 0 unless the kind is `flexible`.
 *
 * Source: H. Howard, D. Malkhi, A. Spiegelman, *Flexible Paxos*, section 3.
 */
export interface QuorumRule {
  readonly kind: "majority" | "flexible" | "zones";
  readonly prepare: number;
  readonly accept: number;
}

/**
 * The members of a group and its quorum rule. A membership change in the log replaces this whole
 * object. `voters` and `nonVoters` have no node in common. Both are sorted by node id.
 */
export interface Members {
  readonly voters: readonly Member[];
  /** Members without a vote. They learn every chosen entry, but count in no quorum. */
  readonly nonVoters: readonly Member[];
  readonly quorum: QuorumRule;
  /**
   * Length of the leader lease in milliseconds (L in rule 19). 0 means that no leases are granted.
   */
  readonly leaseMs: number;
  /** Present if the cluster has a standby site. */
  readonly standby?: StandbyTerms;
  /** The number of the last failover that this group has completed; absent before the first one. */
  readonly timeline?: number;
}

/** The quorum rule by which more than half of the voters are a quorum. */
export const MAJORITY: QuorumRule = { kind: "majority", prepare: 0, accept: 0 };

/** A membership and where it took effect in the log. */
export interface MembershipEpoch {
  readonly members: Members;
  /**
   * Slot of the membership change; the membership applies to the slots above it. 0 for the
   * membership with which the group was formed.
   */
  readonly slot: number;
  /**
   * A ballot in which a leader counted enough votes for the change. Leaders of lower ballots must
   * not propose entries or count votes in slots above `slot` (rule 12).
   */
  readonly floor: number;
}
