import { DATE_MACHINE } from "@quorate/machine";
import { type DurableState, type Entry, type Output, showBallot } from "@quorate/paxos";
import type { GhostNode } from "../ghost/ghost-node.ts";
import type { GhostLog, VoteTally } from "../ghost/ghost-log.ts";
import { commandsOf, showValue, type Value } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/**
 * Checks C1 to C4: each slot has one chosen value, and nodes treat no other value as chosen. Chosen
 * values stay on enough disks, and contain only commands that clients sent.
 */
export class AgreementChecker extends Checker {
  /** Checksums of the commands of each request, by session and number. A transaction has one for each attempt. */
  #sentCommandDigests = new Map<string, number[]>();

  override continueFrom(earlier: this): void {
    this.#sentCommandDigests = earlier.#sentCommandDigests;
  }

  /** Checks that a new timeline has all entries that a replica knows to be chosen (C1). */
  override replicaArrived({ id, knownChosenTo }: GhostNode, earlier: GhostLog): void {
    for (let slot = 1; slot <= knownChosenTo; slot++) {
      const [known, chosen] = [earlier.chosen(slot)!, this.ghost.log.chosen(slot)];
      if (known === chosen) continue;
      const there = `the timeline has ${chosen === null ? "nothing" : showValue(chosen)} there`;
      return this.report("C1", `node ${id} arrives with ${showValue(known)} chosen in slot ${slot}, but ${there}`);
    }
  }

  override requestSent(_client: number, session: number, number: number, machine: string, command: Uint8Array): void {
    const id = `${session}:${number}`;
    this.#sentCommandDigests.getOrInsert(id, []).push(digestOf(machine, command));
  }

  override chosen(vote: VoteTally, firstValue: Value | null): void {
    const { value, ballot } = vote;
    if (firstValue === null) return this.#checkCommandsWereSent(vote);
    if (firstValue === value) return;
    const first = this.ghost.log.firstChosenVote(value.slot)!;
    const one = `${showValue(firstValue)} in ballot ${showBallot(first.ballot)} at nodes ${nodesOf(first)}`;
    const other = `${showValue(value)} in ballot ${showBallot(ballot)} at nodes ${nodesOf(vote)}`;
    this.report("C1", `slot ${value.slot} has two chosen values: ${one}; ${other}`);
  }

  /** Checks that a client sent every command of a chosen batch (C4). */
  #checkCommandsWereSent({ value, ballot }: VoteTally): void {
    if (value.kind !== "batch") return;
    for (const { request, machine, command } of commandsOf(value.bytes)) {
      // The leader sets the date itself.
      if (machine === DATE_MACHINE) continue;
      const id = `${request.session}:${request.number}`;
      const submitted = this.#sentCommandDigests.get(id);
      if (submitted?.includes(digestOf(machine, command)) === true) continue;
      const what = submitted === undefined ? "which no client sent" : "which differs from what its client sent";
      this.report(
        "C4",
        `slot ${value.slot}, ballot ${showBallot(ballot)}, has a command of ${machine}, request ${id}, ${what}`,
      );
      return;
    }
  }

  override outputProduced(node: GhostNode, output: Output): void {
    const { log } = this.ghost;
    for (const entry of output.chosen) if (!this.#checkIsChosen(node, entry)) return;
    if (output.chosenTo > log.chosenTo) {
      const next = log.chosenTo + 1;
      const votesOnDisks = log.describe(next, showBallot) || "nothing";
      this.report(
        "C2",
        `node ${node.id} considers slot ${output.chosenTo} chosen, but slot ${next} is not: the disks have ${votesOnDisks}`,
      );
    }
  }

  #checkIsChosen(node: GhostNode, entry: Entry): boolean {
    const { log } = this.ghost;
    const { slot } = entry;
    const value = this.ghost.values.valueOf(entry);
    const chosen = slot <= log.chosenTo ? log.chosen(slot) : null;
    if (chosen === value) return true;
    const votesOnDisks = log.describe(slot, showBallot) || "nothing";
    const instead = chosen === null ? `no value is: the disks have ${votesOnDisks}` : `${showValue(chosen)} is chosen`;
    this.report("C2", `node ${node.id} considers ${showValue(value)} chosen in slot ${slot}, but ${instead}`);
    return false;
  }

  /**
   * Checks that every chosen entry is still on enough disks (C3). The check runs when a node
   * restarts, because its disk may have lost entries.
   */
  override replicaRecovered(node: GhostNode, _durable: DurableState): void {
    if (!node.isRefused) this.#checkEntriesRemain(node, "restarted");
  }

  /** Checks C3 when a replica has deleted its data. */
  override replicaLeft(node: GhostNode): void {
    this.#checkEntriesRemain(node, "left the group");
  }

  #checkEntriesRemain(node: GhostNode, event: string): void {
    const { log } = this.ghost;
    for (let slot = node.chosenDurableTo(log) + 1; slot <= log.chosenTo; slot++) {
      if (this.#knowsValue(node, slot)) continue;
      if (!this.#isRecoverable(slot, log.chosenTo)) {
        const votesOnDisks = log.describe(slot, showBallot);
        this.report(
          "C3",
          `node ${node.id} ${event} without the chosen entry of slot ${slot}, so a prepare quorum may miss it; the disks had ${votesOnDisks}`,
        );
        return;
      }
    }
  }

  /**
   * Whether a new leader will find the value of a slot. For this, every possible prepare quorum
   * must include a node that knows the value. It is enough if this is true for the membership of
   * the slot or for the current one.
   */
  #isRecoverable(slot: number, chosenTo: number): boolean {
    const { log } = this.ghost;
    for (const membership of new Set([log.membershipAt(slot), log.membershipAt(chosenTo + 1)])) {
      let withoutValue = 0;
      membership.quorum.voters.forEach((voter, index) => {
        const node = this.ghost.node(voter.node);
        // This voter can make no promise. Its disk was lost, is an old copy, or may have lost a
        // promise, or the replica has left the group.
        if (node.member.incarnation !== voter.incarnation || node.isRefused) return;
        if (node.disk.promisedLost || node.disk.hasLeft) return;
        // Nor can one that has gone on to a later timeline.
        if (node.timeline > this.ghost.timeline) return;
        // This node is down, and its disk may be damaged. The node reports its unreadable slots
        // only when it restarts. This check then runs again, so it ignores the node for now.
        if (node.isDamaged && !node.isAlive) return;
        if (!node.disk.isFaulty(slot) && !this.#knowsValue(node, slot)) withoutValue |= 1 << index;
      });
      if (!membership.quorum.isPrepareQuorum(withoutValue)) return true;
    }
    return false;
  }

  #knowsValue(node: GhostNode, slot: number): boolean {
    const { log } = this.ghost;
    if (slot <= node.disk.snapshotTo || slot <= node.chosenDurableTo(log)) return true;
    return node.disk.votes.get(slot)?.value === log.chosen(slot);
  }
}

function nodesOf({ voters }: VoteTally): string {
  return voters.map(({ node }) => node).join(", ");
}

/** Returns the FNV-1a hash of the machine's name and the command. */
function digestOf(machine: string, command: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < machine.length; index++) hash = Math.imul(hash ^ machine.charCodeAt(index), 0x01000193);
  for (let index = 0; index < command.length; index++) hash = Math.imul(hash ^ command[index]!, 0x01000193);
  return hash >>> 0;
}
