/**
 * Facts about the group, which every record repeats. So if a record is lost, each later one still
 * has the promised ballot, and the highest slot for which a vote may be lost.
 */
export interface GroupSummary {
  /** The promised ballot. */
  readonly promised: number;
  /**
   * Whether this node may have promised a higher ballot in this group, but the record of that
   * promise is lost. If so, the node abstains (rule 5).
   */
  readonly promisedLost: boolean;
  /** The highest slot that was voted for, learned or found damaged. 0 means none. */
  readonly slotLast: number;
}
