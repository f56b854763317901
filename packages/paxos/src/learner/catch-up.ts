import type { Ballot } from "../ballot.ts";
import type { Core } from "../core.ts";
import type { Entry } from "../entry.ts";
import type { IgnoreReason } from "../output/events.ts";
import type { Fetch, Learn } from "../message.ts";
import type { EngineActions } from "../engine-actions.ts";
import type { Peer } from "../peers.ts";

/**
 * Transfers chosen entries to nodes that missed them. The node that lags sends `fetch`, and a node
 * that has the entries replies with `learn`. Entries that are no longer in memory come from the
 * host's log or from a snapshot.
 */
export class CatchUp {
  /** When this node last sent `fetch`; −Infinity if it may send the next one immediately. */
  private fetchedMs = -Infinity;
  /**
   * The highest slot that was known to be chosen when the process started. Some entries up to this
   * slot may be unreadable. This node must learn them from other nodes before it campaigns.
   */
  private readonly recoveredTo: number;
  private readonly core: Core;
  private readonly actions: EngineActions;

  /** @param recoveredTo - the highest slot that this node's disk reports as chosen. */
  constructor(core: Core, actions: EngineActions, recoveredTo: number) {
    this.core = core;
    this.actions = actions;
    this.recoveredTo = recoveredTo;
  }

  /** Whether this node lacks entries that it knew before the process started. */
  get lacksRecovered(): boolean {
    return this.core.learner.chosenTo < this.recoveredTo;
  }

  /**
   * Marks the recovered slots above chosenTo as chosen, up to the first one whose entry is missing or
   * unreadable. Call this again whenever this node has learned such an entry.
   */
  markRecovered(onMembershipChange: () => void): void {
    const { learner, votes, acceptor } = this.core;
    while (this.lacksRecovered) {
      const next = learner.chosenTo + 1;
      if (votes.get(next) === null || acceptor.isFaulty(next)) return;
      learner.markNextChosen(learner.floorAt(next) ?? 0, onMembershipChange);
    }
  }

  /**
   * Asks `node` for the chosen entries that this node lacks, at most once per heartbeat interval.
   */
  fetch(node: number): void {
    const { core } = this;
    if (core.nowMs - this.fetchedMs < core.config.heartbeatMs) return;
    this.fetchedMs = core.nowMs;
    core.send([node], { kind: "fetch", slotFrom: core.learner.chosenTo + 1 });
  }

  onFetch(peer: Peer, message: Fetch): void {
    if (message.slotFrom > this.core.learner.chosenTo)
      return this.core.ignore(peer.node, message.kind, "already known");
    this.sendChosen(peer.node, message.slotFrom);
  }

  /**
   * Sends chosen entries to `node`, from `slotFrom` on, as many as fit in one message. If the first
   * entry is no longer in memory, asks the host to send the entries from its log, or to send a
   * snapshot.
   */
  sendChosen(node: number, slotFrom: number): void {
    const { core } = this;
    const { messageEntriesMax, messageBytesMax } = core.config.limits;
    const entries: Entry[] = [];
    const floors: Ballot[] = [];
    let bytes = 0;
    for (let slot = slotFrom; slot <= core.learner.chosenTo && entries.length < messageEntriesMax; slot++) {
      const entry = core.votes.get(slot);
      if (entry === null) break;
      bytes += entry.bytes.length;
      if (bytes > messageBytesMax && entries.length > 0) break;
      if (entry.kind === "members") {
        const floor = core.learner.floorAt(slot);
        if (floor === null) break;
        floors.push(floor);
      }
      entries.push(entry);
    }
    if (entries.length === 0) {
      core.supplyRequests.push({ to: node, slotFrom, slotTo: core.learner.chosenTo });
      return;
    }
    core.send([node], { kind: "learn", entries, floors, chosenTo: core.learner.chosenTo });
  }

  onLearn(peer: Peer, message: Learn): void {
    const { core, actions } = this;
    if (actions.leadership !== null && !actions.leadership.wantsToLearn)
      return core.ignore(peer.node, message.kind, "not asked for");
    const chosenToBefore = core.learner.chosenTo;
    const ignoreReason = this.learnAll(message);
    if (ignoreReason !== null) core.ignore(peer.node, message.kind, ignoreReason);
    if (core.learner.chosenTo === chosenToBefore) return;
    this.markRecovered(() => actions.onMembershipChange(false));
    core.acceptor.advance();
    core.durability.refreshDurable();
    this.fetchedMs = -Infinity;
    if (message.chosenTo > core.learner.chosenTo) this.fetch(peer.node);
    actions.onSlotsLearned();
  }

  /**
   * Learns the entries for the slots right above chosenTo. Returns `contradiction` if an entry
   * conflicts with a vote of this node, `already known` if there was nothing new, and `null`
   * otherwise.
   */
  private learnAll({ entries, floors }: Learn): IgnoreReason | null {
    const { core, actions } = this;
    let learnedCount = 0;
    let floorIndex = 0;
    for (const entry of entries) {
      const floor = entry.kind === "members" ? floors[floorIndex++]! : 0;
      if (entry.slot !== core.learner.chosenTo + 1) continue;
      if (!core.acceptor.isConsistentWithVote(entry)) return "contradiction";
      core.acceptor.learn(entry);
      core.learner.markNextChosen(floor, () => actions.onMembershipChange(false));
      learnedCount++;
    }
    return learnedCount === 0 ? "already known" : null;
  }
}
