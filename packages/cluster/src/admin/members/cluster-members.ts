import type { MemberInfo } from "./member-reports.ts";

/** Options of the methods of `node.members`. */
export interface MemberOptions {
  /** Limit of the whole call in milliseconds. 0 means none. The default is 120,000, and 10,000 for `list` and `handOver`. */
  readonly timeoutMs?: number;
  /** Ends the wait. A change that has begun may continue. */
  readonly signal?: AbortSignal;
}

export interface MemberVoteOptions extends MemberOptions {
  /** Makes the change even if too few running nodes would remain to accept writes. The default is false. */
  readonly force?: boolean;
}

export interface MemberRemovalOptions extends MemberVoteOptions {
  /** Confirms a removal after which the cluster survives fewer failures. The default is false. */
  readonly allowFewer?: boolean;
}

/**
 * The members of a cluster. Any node can make these calls, also about itself. Each resolves when its change is
 * complete, outlasts changes of the leader, and is safe to repeat.
 */
export interface ClusterMembers {
  /** Returns the members, and the running nodes that wait to be added. It needs no leader. */
  list(options?: MemberOptions): Promise<readonly MemberInfo[]>;
  /** Makes a voter of a node that was started with `join`. Resolves once it has its data, and each group has all its copies. */
  add(node: number, options?: MemberVoteOptions): Promise<void>;
  /** Like `add`, for a node that has lost its disk: the new disk gets the vote of the old one. */
  replace(node: number, options?: MemberVoteOptions): Promise<void>;
  /** Removes a node, which may be down. Resolves once no group has a replica there, so that you can close it. */
  remove(node: number, options?: MemberRemovalOptions): Promise<void>;
  /** Makes the voter `to` the leader of the main group. Without `to`, resolves once any other node than this one leads. */
  handOver(to?: number, options?: MemberOptions): Promise<void>;
}
