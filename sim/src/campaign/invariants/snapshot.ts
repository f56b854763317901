import type { FramePart, SnapshotHead, StoredRecord } from "@quorate/log";
import type { Composite } from "@quorate/machine";
import { type DurableState, type Entry, type Output, type PromiseMessage, showBallot } from "@quorate/paxos";
import type { GhostNode } from "../ghost/ghost-node.ts";
import { Checker } from "./checker.ts";

/**
 * Checks snapshots and the trimming of logs:
 * - A log is trimmed only up to a durable snapshot (E2).
 * - After a replica has installed a snapshot, it continues with the next slot (E3).
 * - Installing a snapshot or trimming the log loses no promise, and no vote for a later slot (E4).
 * - An open leader that installs a snapshot resigns (E5).
 *
 * `ApplyChecker` checks the content of snapshots (E1).
 */
export class SnapshotChecker extends Checker {
  /**
   * For each node that has just installed a snapshot: the slot of the snapshot, and the ballots that
   * the node had promised and led in before. All are compared with the next output of the node's engine.
   */
  readonly #installed = new Map<number, { readonly slot: number } & Pick<GhostNode, "promised" | "openBallot">>();
  /** The slot that each node must apply next, after it installed a snapshot. */
  readonly #nextSlots = new Map<number, number>();
  /** For each node, the slot up to which its log was trimmed when the node last started. */
  readonly #trimmedTo = new Map<GhostNode, number>();

  /**
   * Checks E2: a trim record is written only if a durable snapshot covers the trimmed slots. But a
   * replica that leaves its group deletes its snapshots, and needs none of its earlier records.
   */
  override recordDurable(node: GhostNode, record: StoredRecord): void {
    if (record.kind !== "trim" || record.base <= node.disk.snapshotTo) return;
    if (node.isDamaged || node.everDurable.hasLeft) return;
    const coveredSlots = `its complete snapshots on disk cover only the slots up to ${node.disk.snapshotTo}`;
    this.report("E2", `node ${node.id} trims its log up to slot ${record.base}, but ${coveredSlots}`);
  }

  override snapshotsRead(node: GhostNode): void {
    if (node.disk.snapshotTo >= node.disk.trimmedTo || node.isDamaged || node.disk.hasLeft) return;
    const coveredSlots = `its complete snapshots on disk cover only the slots up to ${node.disk.snapshotTo}`;
    this.report("E2", `node ${node.id} has trimmed its log up to slot ${node.disk.trimmedTo}, but ${coveredSlots}`);
  }

  /** Counts snapshots that arrive too late: the replica has already applied all their slots. */
  override frameDelivered(_frame: number, _from: number, to: number, parts: readonly FramePart[]): void {
    for (const { message } of parts) {
      if (message.kind !== "snapshot-chunk" || message.bytes.length === 0) continue;
      const { appliedTo, disk } = this.ghost.node(to);
      const isOvertaken = message.slot <= appliedTo && message.slot > disk.snapshotTo;
      if (isOvertaken) this.coverage.hit("snapshot overtaken by the log in transit");
    }
  }

  override replicaBegan(id: number): void {
    this.#installed.delete(id);
    this.#nextSlots.delete(id);
  }

  override replicaArrived({ id }: GhostNode): void {
    this.replicaBegan(id);
  }

  override snapshotInstalled(id: number, head: SnapshotHead, composite: Composite): void {
    const node = this.ghost.node(id);
    this.#installed.set(id, { slot: head.slot, promised: node.promised, openBallot: node.openBallot });
    this.#nextSlots.set(id, head.slot + 1);
    if (node.highestVotedSlot > head.slot && node.votesWritten(node.highestVotedSlot).length > 0) {
      this.coverage.hit("snapshot installed below votes");
    }
    if (composite.revision !== head.revision || composite.digest !== head.digest) {
      const headerContent = `revision ${head.revision} and digest ${head.digest}`;
      const shownState = `the state has revision ${composite.revision} and digest ${composite.digest}`;
      this.report(
        "E3",
        `node ${id} installs a snapshot of slot ${head.slot} whose header has ${headerContent}, but ${shownState}`,
      );
    }
    if (head.slot > (node.isDamaged ? node.everDurable : node.disk).snapshotTo) {
      this.report(
        "E2",
        `node ${id} installs a snapshot of slot ${head.slot} that is not durable: the newest one on its disk is of slot ${node.disk.snapshotTo}`,
      );
    }
  }

  /**
   * Checks E4 after a snapshot install: the node would still report its votes for higher slots to a
   * candidate.
   */
  override promiseProbed(
    id: number,
    slot: number,
    { slotFrom, slotTo, chosenTo, votes, faulty }: PromiseMessage,
  ): void {
    const node = this.ghost.node(id);
    if (votes.length > 0) this.coverage.hit("votes above an installed snapshot reported");
    for (
      let higherSlot = Math.max(slotFrom, chosenTo + 1);
      higherSlot <= Math.min(slotTo, node.highestVotedSlot);
      higherSlot++
    ) {
      const vote = node.votesWritten(higherSlot).at(-1);
      if (vote === undefined || faulty.includes(higherSlot)) continue;
      if (votes.some((reported) => reported.slot === higherSlot && reported.ballot >= vote.ballot)) continue;
      const lostVote = `its vote of ballot ${showBallot(vote.ballot)} in slot ${higherSlot}`;
      return this.report(
        "E4",
        `node ${id} installed a snapshot of slot ${slot}, but would no longer report ${lostVote}`,
      );
    }
  }

  /** Checks that the first slot applied after a snapshot install is the one right above it (E3). */
  override applied(id: number, entry: Entry): void {
    const next = this.#nextSlots.get(id);
    if (next === undefined) return;
    this.#nextSlots.delete(id);
    if (entry.slot !== next) {
      this.report(
        "E3",
        `node ${id} applies slot ${entry.slot} right after it installed a snapshot of slot ${next - 1}`,
      );
    }
  }

  /**
   * Checks right after a snapshot install that the node knows that all slots of the snapshot are
   * chosen (E3), and has resigned if it was an open leader (E5). Also checks that its promised
   * ballot is not lower than before (E4).
   */
  override outputProduced(node: GhostNode, output: Output): void {
    const installed = this.#installed.get(node.id);
    if (installed === undefined) return;
    this.#installed.delete(node.id);
    if (output.chosenTo < installed.slot) {
      this.report(
        "E3",
        `node ${node.id} installed a snapshot of slot ${installed.slot}, but considers only the slots up to ${output.chosenTo} chosen`,
      );
    }
    if (output.openBallot !== 0 && output.openBallot === installed.openBallot) {
      const ballot = showBallot(output.openBallot);
      this.report(
        "E5",
        `node ${node.id} installed a snapshot of slot ${installed.slot}, but still leads in ballot ${ballot}`,
      );
    }
    if (output.promised < installed.promised) {
      const ballots = `${showBallot(installed.promised)} before it installed a snapshot, and ${showBallot(output.promised)} after`;
      this.report("E4", `node ${node.id} had promised ballot ${ballots}`);
    }
  }

  /**
   * Checks E4 when a node starts: trimming the log lost no vote above the trimmed slots. If the log
   * was not trimmed since the last start, lost votes have another cause, and `StorageChecker`
   * reports them (M2).
   */
  override replicaRecovered(node: GhostNode, durable: DurableState): void {
    const { trimmedTo, votes } = node.everDurable;
    const before = this.#trimmedTo.get(node) ?? 0;
    this.#trimmedTo.set(node, trimmedTo);
    if (trimmedTo === before || durable.promisedLost) return;
    const recovered = new Map(durable.accepted.map((entry) => [entry.slot, entry]));
    for (const [slot, vote] of votes) {
      if (slot <= durable.base || durable.faulty.includes(slot)) continue;
      const entry = recovered.get(slot);
      if (entry !== undefined && entry.ballot >= vote.ballot) continue;
      if (entry !== undefined && this.ghost.values.valueOf(entry) === vote.value && node.hasLearnedAnew(entry))
        continue;
      const lostVote = `its vote of ballot ${showBallot(vote.ballot)} in slot ${slot}`;
      this.report("E4", `node ${node.id} trimmed its log up to slot ${trimmedTo}, and also lost ${lostVote}`);
      return;
    }
  }
}
