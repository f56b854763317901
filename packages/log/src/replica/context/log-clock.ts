import type { Ballot, Member, Members } from "@quorate/paxos";
import type { IdleTime, LeadershipNotice } from "../../transport/transport.ts";

/** What the clock reads from the `Applier`. */
interface AppliedState {
  readonly appliedTo: number;
  readonly composite: { readonly revision: number; readonly logTimeMs: number };
  readonly lastBatch: { readonly slot: number; readonly origin: Ballot };
}

/**
 * A node's id and its incarnation, the number that identifies its disk. Together they identify a
 * member (rule 14).
 */
type DiskIdentity = Pick<Member, "node" | "incarnation">;

export type { IdleTime };

/** The idle times from earlier processes of this node, and from other nodes. */
export interface KnownIdleTimes {
  get(group: number): IdleTime | undefined;
}

/**
 * A leader's first batch is at least this much later than the last one. A renewal changes no revision, so with the same
 * log time, an idle time from before it would still match the state, and end the session too early.
 */
const FIRST_STEP_MS = 2 ** -10;

/** A leadership, and the highest log time that its leader has reported. */
interface HeardLeadership {
  readonly leader: DiskIdentity;
  readonly notice: LeadershipNotice;
  logTimeMs: number;
}

/**
 * Determines the log time at which this replica starts when it becomes the leader (rule 8). Log
 * time is the clock by which sessions, locks and keys expire.
 *
 * Each leader reports its log time to all nodes in its heartbeats, and the next leader continues
 * from the last report. The log time of the last batch is not enough, because that batch may be old
 * if the group is idle. If each new leader started there, the time since that batch would not
 * count. With frequent changes of leader, a session might then never expire.
 *
 * Log time does not advance while there is no leader, because clients cannot renew their sessions
 * then.
 */
export class LogClock {
  readonly #group: number;
  readonly #self: DiskIdentity;
  readonly #idleTimes: KnownIdleTimes;
  /**
   * The leadership with the highest ballot that this process knows of. It may be that of this node.
   */
  #newest: HeardLeadership | null = null;
  /**
   * What this node reports in its heartbeats: the ballot in which it leads the group, and its log
   * time. The ballot is 0 while it does not lead.
   */
  notice: LeadershipNotice;

  constructor(group: number, { node, incarnation }: DiskIdentity, idleTimes: KnownIdleTimes) {
    this.#group = group;
    this.#idleTimes = idleTimes;
    this.#self = { node, incarnation };
    this.notice = this.#createNotice(0, 0, 0);
  }

  /**
   * Adds to the notice which membership this node uses as leader (see `LeadershipNotice.membersSlot`).
   * Call it when the membership has changed.
   */
  useMembership(slot: number): void {
    if (this.notice.ballot !== 0 && this.notice.membersSlot !== slot)
      this.notice = { ...this.notice, membersSlot: slot };
  }

  /**
   * Stores a node's notice that it leads this group, and the log time that it reported.
   *
   * @param clockMs - the monotonic clock of that node when it sent the notice.
   */
  hear({ node, incarnation }: DiskIdentity, notice: LeadershipNotice, clockMs: number): void {
    const logTimeMs = clockMs + notice.logOffsetMs;
    const newest = this.#newest;
    if (newest !== null && notice.ballot < newest.notice.ballot) return;
    // If the disk of a node was replaced, a process with the old disk may still run. This process
    // and the one with the new disk may lead in the same ballot (rule 14). Their log times must not
    // be mixed.
    if (notice.ballot === newest?.notice.ballot && incarnation === newest.leader.incarnation) {
      newest.logTimeMs = Math.max(newest.logTimeMs, logTimeMs);
    } else this.#newest = { leader: { node, incarnation }, notice, logTimeMs };
  }

  /**
   * Reports from now on that this node leads in `ballot`. Returns the log time at which this node
   * starts to lead.
   */
  startLeading(ballot: Ballot, applier: AppliedState, members: Members, nowMs: number): number {
    const earliestMs = applier.lastBatch.slot === 0 ? 0 : applier.composite.logTimeMs + FIRST_STEP_MS;
    const logTimeMs = Math.max(earliestMs, this.#reachedMs(applier, members));
    this.notice = this.#createNotice(ballot, applier.appliedTo, logTimeMs - nowMs);
    return logTimeMs;
  }

  /**
   * Ends this node's notice that it leads. Remembers the log time that was reached, so that this
   * replica can continue from there if it leads again.
   */
  stopLeading(nowMs: number): void {
    if (this.notice.ballot === 0) return;
    this.hear(this.#self, this.notice, nowMs);
    this.notice = this.#createNotice(0, 0, 0);
  }

  /** Returns the log time at which a leader could start now. */
  measure(applier: AppliedState, members: Members, nowMs: number): IdleTime {
    if (this.notice.ballot !== 0) this.hear(this.#self, this.notice, nowMs);
    const { revision, logTimeMs: batchMs } = applier.composite;
    return { group: this.#group, revision, batchMs, reachedMs: this.#reachedMs(applier, members) };
  }

  #reachedMs(applier: AppliedState, members: Members): number {
    const newest = this.#newest;
    const appliedMs = applier.composite.logTimeMs;
    const canContinueFromNewest = newest !== null && continuesFrom(newest, applier.lastBatch, members);
    const logTimeMs = canContinueFromNewest ? Math.max(appliedMs, newest.logTimeMs) : appliedMs;
    const idle = this.#idleTimes.get(this.#group);
    const isSameState = idle?.revision === applier.composite.revision && idle.batchMs === appliedMs;
    return isSameState ? Math.max(logTimeMs, idle.reachedMs) : logTimeMs;
  }

  #createNotice(ballot: Ballot, openedTo: number, logOffsetMs: number): LeadershipNotice {
    return { group: this.#group, ballot, openedTo, logOffsetMs, membersSlot: 0 };
  }
}

/**
 * Whether a new leader may continue from the log time that an earlier leader reported.
 *
 * This is allowed only if the earlier leader knew the last batch that took effect on this replica.
 * It knew the batch if it had applied it before it began to accept commands, or if it proposed the
 * batch itself.
 *
 * Otherwise, a different leader proposed the batch, perhaps with a lower log time than the reported
 * one. If the new leader continued from the reported log time, a session that the batch renewed
 * would expire too early.
 */
function continuesFrom(
  { leader, notice }: HeardLeadership,
  lastBatch: AppliedState["lastBatch"],
  { voters }: Members,
): boolean {
  // After a failover with a loss, these slots may have batches of later ballots.
  if (lastBatch.slot <= notice.openedTo) return lastBatch.origin <= notice.ballot;
  // If the earlier leader's node got a new disk, its processes with the old and the new disk may
  // both have led in this ballot. Only the process whose disk is a voter can have proposed the
  // batch.
  const isLeader = ({ node, incarnation }: DiskIdentity): boolean =>
    node === leader.node && incarnation === leader.incarnation;
  return lastBatch.origin === notice.ballot && voters.some(isLeader);
}
