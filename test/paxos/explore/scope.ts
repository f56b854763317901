/**
 * A change of the voters, each a list of node ids. The nodes in `to` that are not in `from` are
 * non-voters at first.
 *
 * A leader may propose the change at any moment. Unlike a real leader, it does not wait until the
 * new voters have caught up, so that safety cannot depend on that.
 */
export interface VoterChange {
  readonly from: readonly number[];
  readonly to: readonly number[];
}

/** One node, at any moment, loses its promise and its undecided votes, restarts, and runs the vote recovery (rule 5). */
export interface Loss {
  readonly node: number;
  /** How many reads the recovery may begin. It needs 3, and one more for each further change of the leader that it hears. */
  readonly reads: number;
  /** Whether the node receives nothing before the loss, so that it can lose only its own ballot. The default is false. */
  readonly isCutOff?: boolean;
}

/** The limits of a model that the explorer searches completely. */
export interface Scope {
  /** Number of nodes. All of them are voters, unless `change` says otherwise. */
  readonly nodes: number;
  /** By default, the voters never change. */
  readonly change?: VoterChange;
  /**
   * Number of ballots, counted from the lowest. Nodes may campaign in them in any order,
   * concurrently or never.
   */
  readonly ballots: number;
  /** Number of slots. Accept and learn messages with higher slots are lost. */
  readonly slots: number;
  /**
   * Whether one node, at any moment, crashes once: it loses the records that are not durable, and
   * restarts.
   */
  readonly crashes: boolean;
  /** By default, no node loses its promise. A scope with a loss has neither crashes nor a change. */
  readonly loss?: Loss;
  /** Whether the search begins when node 1 leads in the first ballot and all know its first slot. The default is false. */
  readonly isElected?: boolean;
  /** Whether leaders propose batches, besides the no-op with which they open. The default is true. */
  readonly hasBatches?: boolean;
  /**
   * Which reductions of the search are on.
   *
   * `full`: all of them. They lose no behaviour. `late-syncs`: the same, but the disk of the node
   * that will crash may sync at any time. `none`: every answer and every sync is a step of its own,
   * and no message is removed.
   */
  readonly reductions: "full" | "late-syncs" | "none";
}
