import type { MembershipEpoch } from "@quorate/paxos";
import type { LogLimits } from "../../limits.ts";
import type { GroupLog } from "../../wal/group-log.ts";
import type { AwaitedMembers } from "./awaited-members.ts";

/** What `LogRetention` needs to know. */
export interface LogRetentionContext {
  readonly log: Pick<GroupLog, "trim" | "slotFirst">;
  readonly limits: LogLimits;
  /** Bytes that the log of all groups together takes on disk. */
  logBytes(): number;
  /** Bytes of the group's newest snapshot. */
  snapshotBytes(): number;
  /** Bytes of the newest snapshots of all groups together. */
  totalSnapshotBytes(): number;
  /** Whether the disk is full, or too small for the present log. */
  isDiskFull(): boolean;
}

/** How often to check whether the entries that are kept for peers can be trimmed, in milliseconds. */
const CHECK_MS = 100;
/** The same for entries that are only kept for members that are away. */
const AWAITED_CHECK_MS = 1_000;

/**
 * After a transfer of a snapshot, the entries after it are kept for this many times the duration of
 * the transfer. Meanwhile, the peer checks and installs the snapshot, and requests nothing. On a
 * slow disk, this takes longer than the transfer.
 */
const INSTALL_TIME_FACTOR = 4;

/** A durable checkpoint up to which the log is not trimmed yet. */
interface PendingTrim {
  readonly slot: number;
  readonly membership: MembershipEpoch;
  readonly sinceMs: number;
}

/** The log entries above `slot` are kept for one peer. */
interface PeerRetention {
  readonly slot: number;
  /** When the log began to keep the entries above `slot` for this peer. */
  readonly sinceMs: number;
  /** When the peer last requested entries or part of a snapshot. */
  readonly requestedMs: number;
}

/**
 * Trims the log of a group up to its checkpoints, but keeps the entries that lagging peers need
 * next.
 *
 * So a peer that has installed a snapshot can continue with the entries after it, even if newer
 * checkpoints were taken meanwhile. Otherwise a slow peer would need one snapshot after the other
 * and never catch up. `heldEntriesMax` and `heldLogBytesMax` limit how much is kept.
 */
export class LogRetention implements Pick<GroupLog, "trim"> {
  /**
   * How often entries were trimmed although a peer still needed them, because a limit was reached.
   */
  earlyTrimCount = 0;
  /** Set by the replica. */
  awaited: AwaitedMembers | null = null;
  readonly #context: LogRetentionContext;
  /** In ascending order of slots. */
  #pendingTrims: PendingTrim[] = [];
  readonly #retainedForPeers = new Map<number, PeerRetention>();
  #trimmedTo = 0;
  #nowMs = 0;

  constructor(context: LogRetentionContext) {
    this.#context = context;
  }

  /**
   * Trims the log entries up to slot `base`, which a durable checkpoint must cover. Waits as long
   * as a peer still needs some of them.
   */
  trim(base: number, membership: MembershipEpoch): void {
    this.#pendingTrims.push({ slot: base, membership, sinceMs: this.#nowMs });
    this.#trimLog();
  }

  /**
   * Keeps the log above `slot` for a peer that was offered the snapshot of that slot. Does nothing
   * if entries are already kept for that peer.
   */
  snapshotOffered(node: number, slot: number): void {
    if (!this.#retainedForPeers.has(node)) this.keepAbove(node, slot);
  }

  /**
   * Keeps the log above `slot` for a peer. The peer is receiving these entries now, or it is
   * receiving the snapshot of `slot` and needs them next.
   */
  keepAbove(node: number, slot: number): void {
    const previous = this.#retainedForPeers.get(node);
    const sinceMs = previous?.slot === slot ? previous.sinceMs : this.#nowMs;
    this.#retainedForPeers.set(node, { slot, sinceMs, requestedMs: this.#nowMs });
  }

  /**
   * Trims the log up to `slot` immediately, because a peer's snapshot of this slot has replaced the
   * state. Up to this slot, the log may contain entries that were not chosen. So peers must not get
   * these slots from the log.
   */
  snapshotInstalled(slot: number, membership: MembershipEpoch): void {
    this.#pendingTrims = [];
    this.#retainedForPeers.clear();
    this.#trimmedTo = slot;
    this.#context.log.trim(slot, membership);
  }

  /** How many entries the log keeps for peers, although a checkpoint covers them. */
  get heldEntries(): number {
    const last = this.#pendingTrims.at(-1);
    return last === undefined ? 0 : last.slot - Math.max(this.#trimmedTo, this.#context.log.slotFirst - 1);
  }

  /** When `turn` must be called next; Infinity if no entries are kept for peers. */
  get dueMs(): number {
    if (this.#retainedForPeers.size > 0) return this.#nowMs + CHECK_MS;
    return this.#pendingTrims.length > 0 ? this.#nowMs + AWAITED_CHECK_MS : Infinity;
  }

  turn(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#retainedForPeers.size === 0 && this.#pendingTrims.length === 0) return;
    for (const [node, { sinceMs, requestedMs }] of this.#retainedForPeers) {
      const keepMs = Math.max(this.#context.limits.heldForMs, INSTALL_TIME_FACTOR * (requestedMs - sinceMs));
      if (nowMs - requestedMs > keepMs) this.#retainedForPeers.delete(node);
    }
    this.#trimLog();
  }

  #trimLog(): void {
    const last = this.#pendingTrims.at(-1);
    if (last === undefined) return;
    const { limits, log } = this.#context;
    const slotMin = this.#isOverLimit() ? last.slot : last.slot - limits.heldEntriesMax;
    const awaitedSlot =
      this.awaited?.findKeptSlot(this.#trimmedTo, this.#nowMs - this.#pendingTrims[0]!.sinceMs) ?? Infinity;
    let trimToSlot = awaitedSlot < slotMin ? last.slot : Math.min(last.slot, awaitedSlot);
    for (const [node, { slot }] of this.#retainedForPeers) {
      if (slot < slotMin) {
        this.#retainedForPeers.delete(node);
        this.earlyTrimCount += 1;
      } else trimToSlot = Math.min(trimToSlot, slot);
    }
    const count = this.#pendingTrims.filter(({ slot }) => slot <= trimToSlot).length;
    if (count === 0) return;
    const { slot, membership } = this.#pendingTrims[count - 1]!;
    this.#pendingTrims = this.#pendingTrims.slice(count);
    this.#trimmedTo = slot;
    log.trim(slot, membership);
  }

  #isOverLimit(): boolean {
    const { limits, logBytes, snapshotBytes, totalSnapshotBytes, isDiskFull } = this.#context;
    if (isDiskFull()) return true;
    const bytes = logBytes();
    if (bytes <= Math.max(limits.logBytesMax + limits.heldLogBytesMax, 4 * snapshotBytes())) return false;
    // Allow `heldLogBytesMax` above the target size of the log, which rises with the snapshots.
    return bytes > totalSnapshotBytes() + limits.heldLogBytesMax;
  }
}
