import { type DurableState, type DurableRecord, showBallot } from "@quorate/paxos";
import type { GhostNode } from "../ghost/ghost-node.ts";
import { showValue } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/**
 * Checks how a node recovers its log after a restart:
 * - Recovery reads everything that was synced, and at most a prefix of the later records. It
 *   returns no record that was never written (M1).
 * - It reports a damaged record as unreadable, never as missing (M2).
 * - After a failed sync, the same process does not write to the log again (M3).
 * - Recovery starts from the newest snapshot, and the log continues right above it (M4).
 */
export class StorageChecker extends Checker {
  /**
   * For each node: the true time at which a sync of its log last failed. Deleted when the node
   * starts a new process.
   */
  readonly #syncFailedMs = new Map<number, number>();
  /**
   * Nodes on whose disk only a part of the last log write is left (a torn write). A node is removed
   * when it restarts.
   */
  readonly #nodesWithTornLog = new Set<number>();

  override replicaRecovered(node: GhostNode, durable: DurableState): void {
    const isTorn = this.#nodesWithTornLog.delete(node.id);
    if (!node.isRefused) this.#checkRecoveredState(node, durable, isTorn);
    for (const slot of durable.faulty) node.unreadableAt.set(slot, this.ghost.eventCount);
  }

  #checkRecoveredState(node: GhostNode, durable: DurableState, isTorn: boolean): void {
    this.#checkAllIsReadable(node, durable);
    if (durable.promisedLost) return;
    this.#checkSyncedVotes(node, durable);
    this.#checkVotesWereWritten(node, durable);
    this.#checkUnsyncedPrefix(node, durable, isTorn);
    this.#checkSnapshotMeetsLog(node, durable);
  }

  /**
   * Checks M2: recovery returns each synced vote, or reports its slot as unreadable. It must never
   * report the slot as empty.
   */
  #checkSyncedVotes(node: GhostNode, durable: DurableState): void {
    const recovered = new Map(durable.accepted.map((entry) => [entry.slot, entry]));
    for (const [slot, vote] of node.everDurable.votes) {
      if (slot <= durable.base || durable.faulty.includes(slot)) continue;
      if (node.regained.some((at) => slot > at.slot && vote.ballot < at.ballot)) continue;
      const entry = recovered.get(slot);
      if (entry !== undefined && entry.ballot > vote.ballot) continue;
      const isSame = entry !== undefined && this.ghost.values.valueOf(entry) === vote.value;
      if (isSame && (entry.ballot === vote.ballot || node.hasLearnedAnew(entry))) continue;
      const syncedVote = `${showValue(vote.value)} of ballot ${showBallot(vote.ballot)} was synced`;
      const recoveredValue =
        entry === undefined
          ? "nothing"
          : `${showValue(this.ghost.values.valueOf(entry))} of ballot ${showBallot(entry.ballot)}`;
      this.report(
        "M2",
        `node ${node.id} recovers ${recoveredValue} in slot ${slot} and does not report damage, but ${syncedVote}`,
      );
      return;
    }
  }

  /** Checks M1: a disk without damage has no unreadable records. */
  #checkAllIsReadable(node: GhostNode, { faulty, promisedLost }: DurableState): void {
    if (node.isDamaged) return;
    const slot = faulty.find((each) => !node.disk.isFaulty(each));
    const unreadablePart =
      slot !== undefined ? `slot ${slot}` : promisedLost && !node.disk.promisedLost ? "its promise" : "";
    if (unreadablePart === "") return;
    this.report("M1", `node ${node.id} reports ${unreadablePart} as unreadable, but its disk has lost no synced data`);
  }

  /**
   * Checks M1: this node wrote every vote that it recovers. Votes from before the replica left its
   * group count only if the disk has lost the record of that.
   */
  #checkVotesWereWritten(node: GhostNode, durable: DurableState): void {
    for (const entry of durable.accepted) {
      const value = this.ghost.values.valueOf(entry);
      const durableVote = node.everDurable.votes.get(entry.slot);
      if (durableVote !== undefined && (durableVote.value === value || durableVote.ballot > entry.ballot)) continue;
      const written = node
        .votesWritten(entry.slot)
        .some((vote) => vote.ballot === entry.ballot && vote.value === value);
      if (written || node.isDeletionLost(entry.ballot, value)) continue;
      const what = `${showValue(value)} of ballot ${showBallot(entry.ballot)} in slot ${entry.slot}`;
      this.report("M1", `node ${node.id} recovers ${what}, which it never wrote`);
      return;
    }
  }

  /**
   * Checks M1: if recovery returns an unsynced record, it also returns all unsynced records that
   * were written before it.
   */
  #checkUnsyncedPrefix(node: GhostNode, durable: DurableState, isTorn: boolean): void {
    let missingRecord: DurableRecord | null = null;
    for (const record of node.unsynced) {
      const isRecovered = includesRecord(durable, record);
      if (isRecovered === null) continue;
      if (!isRecovered) missingRecord ??= record;
      else if (missingRecord !== null) {
        this.report(
          "M1",
          `node ${node.id} recovers ${showRecord(record)}, but not ${showRecord(missingRecord)}, which it wrote earlier; neither was synced`,
        );
        return;
      }
    }
    if (missingRecord === null) return;
    this.coverage.hit("unsynced end of a log discarded");
    if (isTorn) this.coverage.hit("torn end of a log discarded");
  }

  /** Checks M4: the node starts from its newest snapshot, and the log continues right above it. */
  #checkSnapshotMeetsLog(node: GhostNode, durable: DurableState): void {
    const { snapshotTo, trimmedTo } = node.disk;
    // A start does not read the blocks of rows, so it may take a snapshot in which one is damaged. And the older
    // snapshot that it fetches in place of a damaged one may complete the chain of a newer file again.
    const isExcused = node.isDamaged && node.brokenSnapshots.has(Math.max(durable.base, snapshotTo));
    const isNewest = durable.base === snapshotTo || isExcused;
    if (!isNewest || durable.base < trimmedTo) {
      const diskContent = `its newest complete snapshot is of slot ${snapshotTo}, and its log is trimmed up to slot ${trimmedTo}`;
      this.report("M4", `node ${node.id} starts from a snapshot of slot ${durable.base}, but ${diskContent}`);
    }
    if (durable.base > this.ghost.log.chosenTo) {
      const chosen = `only the slots up to ${this.ghost.log.chosenTo} are chosen`;
      this.report("M4", `node ${node.id} starts from a snapshot of slot ${durable.base}, but ${chosen}`);
    }
  }

  override logTorn(id: number): void {
    this.#nodesWithTornLog.add(id);
  }

  override syncFailed(id: number, path: string): void {
    if (path.startsWith("wal/")) this.#syncFailedMs.set(id, this.ghost.nowMs);
  }

  override processStarted(id: number): void {
    this.#syncFailedMs.delete(id);
  }

  /** Checks M3: a log is not written after one of its syncs failed. */
  override writeIssued(id: number, path: string, position: number): void {
    if (this.#syncFailedMs.size === 0 || !path.startsWith("wal/")) return;
    const failedMs = this.#syncFailedMs.get(id);
    if (failedMs === undefined) return;
    this.report(
      "M3",
      `node ${id} writes to ${path} at byte ${position}, although a sync of its log failed at ${failedMs.toFixed(3)} ms`,
    );
  }
}

/**
 * Whether the recovered state includes a record, or a later record that replaced it. Null if this
 * cannot be determined from the recovered state.
 */
function includesRecord(durable: DurableState, record: DurableRecord): boolean | null {
  switch (record.kind) {
    case "promised":
      // Recovery also counts each vote and each floor as a promise.
      if (impliedPromiseOf(durable) >= record.ballot) return null;
      return durable.promised >= record.ballot;
    case "accepted": {
      const { slot, ballot } = record.entry;
      if (slot <= durable.base || durable.faulty.includes(slot)) return null;
      return durable.accepted.some((entry) => entry.slot === slot && entry.ballot >= ballot);
    }
    default:
      return null;
  }
}

/** Returns the highest ballot that a node has promised according to its other records. */
function impliedPromiseOf({ accepted, memberships }: DurableState): number {
  return Math.max(0, ...accepted.map(({ ballot }) => ballot), ...memberships.map(({ floor }) => floor));
}

function showRecord(record: DurableRecord): string {
  if (record.kind === "promised") return `its promise of ballot ${showBallot(record.ballot)}`;
  if (record.kind !== "accepted") return record.kind;
  return `its vote of ballot ${showBallot(record.entry.ballot)} in slot ${record.entry.slot}`;
}
