import { WAL_DEFAULTS } from "@quorate/log";
import type { Report } from "../../world/facts/catalogue.ts";
import type { LivenessChecker } from "./liveness.ts";

/**
 * Maximum number of segments (log files) that a node has in addition to those that it needs: the
 * current one, and those that are about to be deleted, preallocated or kept for reuse.
 */
const SPARE_SEGMENTS_MAX = 8 + WAL_DEFAULTS.recycledMax;
/**
 * The target size of a log includes the segments that are kept for reuse. So a log that can be
 * trimmed exceeds its target only by segments that are being created or deleted.
 */
const PENDING_SEGMENTS_MAX = 4;

/** The size of a node's log and queues at the end of a run. */
export interface ResourceUse {
  readonly node: number;
  /** Size of the log, which all groups share. */
  readonly walBytes: number;
  /** Total size of the newest snapshots of all groups. */
  readonly snapshotBytes: number;
  /**
   * Number of commands that are not in a batch yet, and of batches that are not applied yet, in all
   * groups.
   */
  readonly waitingCount: number;
  /**
   * Whether each group with data on the node has a running replica there, and this replica is a
   * member. The default is false.
   */
  readonly servesAllGroups?: boolean;
}

/**
 * Checks K3 and W3 at the end of a healed run: the messages, queues and logs stayed within what the
 * work of all groups requires.
 *
 * With several groups, an idle group may need old entries, so that the log cannot delete newer ones
 * of other groups. But the log must then stay within its target size (W3). The checker allows a
 * larger log only if a group may be unable to trim its entries.
 */
export class ResourceChecker {
  readonly #groups: readonly LivenessChecker[];
  readonly #segmentBytes: number;
  readonly #logBytesTarget: number;
  readonly #report: Report;

  /**
   * @param groups - the checker of each group.
   * @param logBytesTarget - the target size of the log.
   */
  constructor(groups: readonly LivenessChecker[], segmentBytes: number, logBytesTarget: number, report: Report) {
    this.#groups = groups;
    this.#segmentBytes = segmentBytes;
    this.#logBytesTarget = logBytesTarget;
    this.#report = report;
  }

  /** @param nodes - the serving nodes that were healed. */
  check(nodes: readonly ResourceUse[]): void {
    for (const group of this.#groups) group.checkMessageCount();
    for (const use of nodes) {
      const { node, walBytes, waitingCount } = use;
      if (this.retainsTooMuchLog(use)) {
        const expectedSize = `at most ${this.#logBytesMax(use)} are expected above its last checkpoint`;
        this.#report(
          this.#groups.length === 1 ? "K3" : "W3",
          `node ${node} retains ${walBytes} bytes of log at the end, but ${expectedSize}`,
        );
      }
      if (waitingCount > 0)
        this.#report(
          "K3",
          `node ${node} still has ${waitingCount} waiting commands and batches, although all calls were answered`,
        );
    }
  }

  /**
   * Whether a node retains more log than it needs. A node may do so briefly, because the segments
   * of a trimmed log are deleted one by one.
   */
  retainsTooMuchLog(use: ResourceUse): boolean {
    return use.walBytes > this.#logBytesMax(use);
  }

  #logBytesMax({ node, snapshotBytes, servesAllGroups = false }: ResourceUse): number {
    const targetBytes = this.#groups.length === 1 ? 0 : Math.max(this.#logBytesTarget, snapshotBytes);
    if (this.#groups.length > 1 && servesAllGroups && this.#groups.every((group) => group.canTrimLog(node)))
      return PENDING_SEGMENTS_MAX * this.#segmentBytes + targetBytes;
    const neededBytes = this.#groups.reduce((sum, group) => sum + group.neededLogBytes(node), 0);
    return SPARE_SEGMENTS_MAX * this.#segmentBytes + Math.max(neededBytes, targetBytes);
  }
}
