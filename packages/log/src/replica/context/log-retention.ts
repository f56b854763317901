import { type MembershipEpoch, must } from "@quorate/paxos";
import type { LogLimits } from "../../limits.ts";
import type { GroupStore } from "../../store/group-store.ts";
import type { GroupLog } from "../../wal/group-log.ts";

/** What `LogRetention` needs to know. */
export interface LogRetentionContext {
  readonly log: Pick<GroupLog, "trim" | "slotFirst" | "liveBytes">;
  readonly store: Pick<GroupStore, "bytes" | "durableTo" | "isCold">;
  readonly limits: LogLimits;
  /** Bytes that the log of all groups together takes on disk. */
  logBytes(): number;
  /** Bytes of the newest snapshots of all groups together. */
  totalSnapshotBytes(): number;
  /** Whether the disk is full, or too small for the present log. */
  isDiskFull(): boolean;
  /** Whether the disk of this node or of `peer` is full, and checkpoints will not change that. */
  hasLastingShortage(peer: number): boolean;
  /** The other members, if the node has memory for more entries. Otherwise none. */
  awaitedMembers(): readonly number[];
}

/** How often to check whether the entries that are kept for peers can be trimmed, in milliseconds. */
const CHECK_MS = 100;
/** The same for entries that are only kept for members that are away. */
const AWAITED_CHECK_MS = 1_000;
/** How long a trim waits for such members. Enough for a restart or an upgrade of a node. */
const AWAIT_MS = 300_000;
/**
 * On a full disk, a trim waits only this long for a peer that fetches entries. That peer is usually just ending a passing
 * shortage of its own, and would otherwise need the whole state.
 */
const FULL_DISK_HOLD_MS = 2_000;
/** Nodes that have stopped together start within this time of each other. */
const RESTART_MS = 30_000;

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

/** The log keeps the entries above `slot` for one peer, until `endMs`. */
interface Hold {
  readonly slot: number;
  readonly endMs: number;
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
  readonly #context: LogRetentionContext;
  /** In ascending order of slots. */
  #pendingTrims: PendingTrim[] = [];
  /** By node: the holds of the peers that request entries or a snapshot. */
  readonly #requested = new Map<number, Hold & { readonly sinceMs: number }>();
  /** By node: the last slot that it has applied, as far as this replica knows. */
  readonly #appliedTo = new Map<number, number>();
  /** The same for the members that have reported nothing to this process. */
  #presumedAppliedTo = 0;
  #restartEndMs = -Infinity;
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
    must(base <= this.#context.store.durableTo, "a log is trimmed only up to a durable snapshot");
    this.#pendingTrims.push({ slot: base, membership, sinceMs: this.#nowMs });
    this.#trimLog();
  }

  /**
   * Keeps the log above `slot` for a peer that was offered the snapshot of that slot. Does nothing
   * if entries are already kept for that peer.
   */
  snapshotOffered(node: number, slot: number): void {
    if (!this.#requested.has(node)) this.keepAbove(node, slot);
  }

  /**
   * Keeps the log above `slot` for a peer. The peer is receiving these entries now, or it is
   * receiving the snapshot of `slot` and needs them next.
   */
  keepAbove(node: number, slot: number): void {
    const previous = this.#requested.get(node);
    const sinceMs = previous?.slot === slot ? previous.sinceMs : this.#nowMs;
    const endMs = this.#nowMs + Math.max(this.#context.limits.heldForMs, INSTALL_TIME_FACTOR * (this.#nowMs - sinceMs));
    this.#requested.set(node, { slot, sinceMs, endMs });
  }

  /**
   * Must be called when the replica starts, with the slot up to which its log is trimmed, and when it stops. The other
   * nodes may be restarting too, a few slots behind (rule 62).
   */
  restarts(nowMs: number, base: number = this.#presumedAppliedTo): void {
    this.#nowMs = nowMs;
    this.#restartEndMs = nowMs + RESTART_MS;
    this.#presumedAppliedTo = base;
  }

  noteApplied(node: number, slot: number): void {
    this.#appliedTo.set(node, slot);
  }

  /**
   * Trims the log up to `slot` immediately, because a peer's snapshot of this slot has replaced the
   * state. Up to this slot, the log may contain entries that were not chosen. So peers must not get
   * these slots from the log.
   */
  snapshotInstalled(slot: number, membership: MembershipEpoch): void {
    this.#pendingTrims = [];
    this.#requested.clear();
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
    if (this.#requested.size > 0) return this.#nowMs + CHECK_MS;
    return this.#pendingTrims.length > 0 ? this.#nowMs + AWAITED_CHECK_MS : Infinity;
  }

  turn(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#requested.size === 0 && this.#pendingTrims.length === 0) return;
    for (const [node, { endMs }] of this.#requested) if (nowMs > endMs) this.#requested.delete(node);
    this.#trimLog();
  }

  #trimLog(): void {
    const last = this.#pendingTrims.at(-1);
    if (last === undefined) return;
    const { limits, log, isDiskFull, hasLastingShortage } = this.#context;
    const slotMin = this.#isOverLimit() ? last.slot : last.slot - limits.heldEntriesMax;
    const isInGrace = isDiskFull() && this.#nowMs < this.#pendingTrims[0]!.sinceMs + FULL_DISK_HOLD_MS;
    for (const [node, { slot }] of this.#requested) {
      if (slot >= slotMin || (isInGrace && !hasLastingShortage(node))) continue;
      this.#requested.delete(node);
      this.earlyTrimCount += 1;
    }
    const holds = [...this.#requested.values(), ...this.#listAwaited().filter(({ slot }) => slot >= slotMin)];
    const slots = holds.filter(({ endMs }) => this.#nowMs <= endMs).map(({ slot }) => slot);
    const trimToSlot = Math.min(last.slot, ...slots);
    const count = this.#pendingTrims.filter(({ slot }) => slot <= trimToSlot).length;
    if (count === 0) return;
    const { slot, membership } = this.#pendingTrims[count - 1]!;
    this.#pendingTrims = this.#pendingTrims.slice(count);
    this.#trimmedTo = slot;
    log.trim(slot, membership);
  }

  /** The holds of members that request nothing, because they may be away. */
  #listAwaited(): readonly Hold[] {
    const { log, store, awaitedMembers } = this.#context;
    // The checkpoints of a cold replica follow each other within seconds, so a member would need a copy after each
    // restart under load. But a snapshot that is smaller than the entries is cheaper to send.
    const isWorthIt = store.isCold && log.liveBytes <= store.bytes;
    const endMs = Math.max(this.#restartEndMs, isWorthIt ? this.#pendingTrims[0]!.sinceMs + AWAIT_MS : -Infinity);
    const holds = awaitedMembers().map((node) => ({
      slot: this.#appliedTo.get(node) ?? this.#presumedAppliedTo,
      endMs,
    }));
    // A member that lacks older entries is likely to need a snapshot anyway.
    return holds.filter(({ slot }) => slot >= this.#trimmedTo);
  }

  #isOverLimit(): boolean {
    const { limits, store, logBytes, totalSnapshotBytes, isDiskFull } = this.#context;
    if (isDiskFull()) return true;
    const bytes = logBytes();
    if (bytes <= Math.max(limits.logBytesMax + limits.heldLogBytesMax, 4 * store.bytes)) return false;
    // Allow `heldLogBytesMax` above the target size of the log, which rises with the snapshots.
    return bytes > totalSnapshotBytes() + limits.heldLogBytesMax;
  }
}
