import type { RequestId } from "@quorate/base";
import type { SnapshotHead } from "@quorate/log";
import type { Composite, Settlement } from "@quorate/machine";
import type { DurableState, Entry, Member, Output } from "@quorate/paxos";
import { ReplicaComparison } from "../../world/state/replica-comparison.ts";
import { showValue } from "../../world/state/value.ts";
import type { GhostNode } from "../ghost/ghost-node.ts";
import { Checker } from "./checker.ts";

/**
 * Checks that every replica applies the chosen entries in order and once each (D1, D2, D4), and can read its rows (E9).
 * It then lets a `ReplicaComparison` compare results, states and the snapshots on the disks (D3, D5, E1).
 */
export class ApplyChecker extends Checker {
  readonly #comparison = new ReplicaComparison({
    run: this.ghost.run,
    group: this.ghost.group,
    report: this.report,
    readSnapshot: (id, slot) => this.ghost.imageOf(id, slot),
    beginsAt: (slot) => slot === this.ghost.log.takeover?.emptyAt,
    onUnreadable: (id, owner, { message }) => {
      if (!this.ghost.node(id).isDamaged) this.report("E9", `${owner} cannot read its rows: ${message}`);
    },
  });

  override continueFrom(earlier: this, chosenTo: number): void {
    this.#comparison.continueFrom(earlier.#comparison, chosenTo);
  }

  override replicaBegan(id: number, self: Member, life: number, durable: DurableState, composite: Composite): void {
    this.#comparison.replicaBegan(id, self, life, durable, composite);
  }

  /** Checks D4: the slot up to which a replica knows the log as chosen never decreases. */
  override outputProduced(node: GhostNode, { chosenTo }: Output): void {
    if (chosenTo < node.chosenTo) {
      this.report(
        "D4",
        `node ${node.id} reports the chosen slots up to ${chosenTo}, but had reported them up to ${node.chosenTo}`,
      );
    }
  }

  override settled(id: number, request: RequestId, settlement: Settlement): void {
    this.#comparison.settled(id, request, settlement);
  }

  override applied(id: number, entry: Entry, tookEffect: boolean, composite: Composite): void {
    const node = this.ghost.node(id);
    const { log } = this.ghost;
    const { slot } = entry;
    if (slot !== node.appliedTo + 1) {
      this.report(
        "D1",
        `node ${id} applies slot ${slot} right after slot ${node.appliedTo}, but must apply slot ${node.appliedTo + 1} next`,
      );
    }
    node.appliedTo = slot;
    const value = this.ghost.values.valueOf(entry);
    const chosen = slot <= log.chosenTo ? log.chosen(slot) : null;
    if (value !== chosen) {
      const instead = chosen === null ? "no value is chosen there" : `${showValue(chosen)} is chosen there`;
      this.report("D2", `node ${id} applies ${showValue(value)} in slot ${slot}, but ${instead}`);
    }
    this.#comparison.applied(id, entry, tookEffect, composite);
  }

  override snapshotInstalled(id: number, head: SnapshotHead, composite: Composite): void {
    const node = this.ghost.node(id);
    if (head.slot <= node.appliedTo) {
      this.report(
        "D1",
        `node ${id} installs a snapshot of slot ${head.slot}, but has already applied slot ${node.appliedTo}`,
      );
    }
    this.coverage.hit("snapshot installed while running");
    node.appliedTo = head.slot;
    this.#comparison.snapshotInstalled(id, head, composite);
  }

  override snapshotBegun(id: number, head: SnapshotHead, composite: Composite): void {
    this.#comparison.snapshotBegun(id, head, composite);
  }

  override snapshotTaken(id: number, head: SnapshotHead): void {
    this.#comparison.snapshotTaken(id, head);
  }
}
