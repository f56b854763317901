import { diskKeyOf } from "./facts/disk-key.ts";
import type { PeerMessage } from "@quorate/log";
import { decodeMembers, type Members, type Output, quorumOf, sameMembers, type Sender } from "@quorate/paxos";
import type { Coverage } from "./facts/coverage.ts";
import { type ObservedRun, IgnoringObserver } from "./facts/observer.ts";

/**
 * Once a node has known for this long that an entry is chosen, the simulator assumes that the node
 * has the entry on disk. Writes take less time, unless the disk stalls.
 */
const DURABLE_AFTER_MS = 1500;

interface SlotMembers {
  readonly slot: number;
  readonly members: Members;
}

interface ChosenMembers extends SlotMembers {
  /** When the first node learned that this membership was chosen. */
  readonly learnedMs: number;
}

/** What the simulator knows about the chosen entries on one disk. */
interface DiskProgress {
  readonly node: number;
  readonly incarnation: number;
  /** All entries up to this slot are chosen, and durable on this disk. */
  slot: number;
  /**
   * At the time `seenMs`, the node knew that all entries up to this slot were chosen. They count as
   * durable `DURABLE_AFTER_MS` later.
   */
  seenSlot: number;
  seenMs: number;
}

/**
 * Tracks the memberships whose voters may still decide which entry is chosen for a slot:
 * - The current membership.
 * - Earlier memberships. Each one counts until a quorum of the next membership has all entries up
 *   to the membership change on disk (rule 13).
 * - Proposed memberships, because they may be chosen at any time.
 */
export class ActiveMemberships extends IgnoringObserver {
  /** All chosen memberships, in ascending order of timelines and slots. */
  readonly #chosen: ChosenMembers[] = [];
  /** The index of the first membership in `#chosen` that may still decide a slot. */
  #firstActive = 0;
  #proposed: SlotMembers[] = [];
  readonly #progressByDisk = new Map<string, DiskProgress>();
  /** Caches the last used entry of `#progressByDisk` for each node. */
  readonly #recent: DiskProgress[] = [];
  readonly #coverage: Coverage;
  #run: ObservedRun | null = null;

  constructor(coverage: Coverage) {
    super();
    this.#coverage = coverage;
  }

  override runBegan(run: ObservedRun): void {
    this.#run = run;
  }

  /**
   * Learns from messages which memberships are proposed, and up to which slot each disk has the
   * chosen entries.
   */
  override messageSent(node: number, { incarnation }: Sender, _to: readonly number[], message: PeerMessage): void {
    if (message.kind === "accept") {
      for (const { kind, slot, bytes } of message.entries) {
        if (kind !== "members" || slot <= this.slot) continue;
        const members = decodeMembers(bytes);
        if (members === null || this.#proposed.some((one) => one.slot === slot && sameMembers(one.members, members))) {
          continue;
        }
        this.#proposed.push({ slot, members });
      }
    } else if (message.kind === "heartbeat-answer" || message.kind === "accepted") {
      const progress = this.#progressOf(node, incarnation);
      progress.slot = Math.max(progress.slot, message.chosenTo);
    }
  }

  override output(node: number, { sender, membership, chosenTo }: Output): void {
    const progress = this.#progressOf(node, sender.incarnation);
    const { nowMs } = this.#run!;
    if (nowMs - progress.seenMs >= DURABLE_AFTER_MS) {
      progress.slot = Math.max(progress.slot, progress.seenSlot);
      progress.seenSlot = chosenTo;
      progress.seenMs = nowMs;
    }
    const { slot, members } = membership;
    // A site that a failover has left behind may choose further slots, which the new timeline uses again.
    const timelinesAhead = (members.timeline ?? 0) - (this.currentMembers?.timeline ?? 0);
    if (timelinesAhead < 0 || (timelinesAhead === 0 && slot <= this.slot)) return;
    this.#chosen.push({ slot, members, learnedMs: nowMs });
    if (slot > 0) this.#coverage.hit("members changed");
    this.#proposed = this.#proposed.filter((one) => one.slot > slot);
  }

  override processDied(node: number): void {
    this.#forget(node);
  }

  override powerLost(node: number): void {
    this.#forget(node);
  }

  /** Slot of the current membership; -1 before any node serves. */
  get slot(): number {
    return this.#chosen.at(-1)?.slot ?? -1;
  }

  /** The current membership; null before any node serves. */
  get currentMembers(): Members | null {
    return this.#chosen.at(-1)?.members ?? null;
  }

  /** Returns all memberships that may still decide a slot. */
  all(): readonly Members[] {
    while (
      this.#firstActive + 1 < this.#chosen.length &&
      this.#endsEarlierMemberships(this.#chosen[this.#firstActive + 1]!)
    )
      this.#firstActive += 1;
    return [...this.#chosen.slice(this.#firstActive), ...this.#proposed].map(({ members }) => members);
  }

  /** Returns the memberships that were in force at `sinceMs` or later, even if they no longer are. */
  inForceSince(sinceMs: number): readonly Members[] {
    const first = this.#chosen.findLastIndex(({ learnedMs }) => learnedMs <= sinceMs);
    return this.#chosen.slice(Math.max(first, 0)).map(({ members }) => members);
  }

  /**
   * Whether a quorum of the new members has all entries up to this membership change on disk. The
   * earlier memberships can then no longer decide a slot.
   */
  #endsEarlierMemberships({ slot, members }: SlotMembers): boolean {
    return areBothQuorums(members, (node, incarnation) => this.#progressOf(node, incarnation).slot >= slot);
  }

  /** Handles the death of a process. Entries that do not count as durable yet may be lost. */
  #forget(node: number): void {
    for (const progress of this.#progressByDisk.values()) {
      if (progress.node !== node) continue;
      progress.seenSlot = progress.slot;
      progress.seenMs = -Infinity;
    }
  }

  #progressOf(node: number, incarnation: number): DiskProgress {
    const cachedProgress = this.#recent[node];
    if (cachedProgress !== undefined && cachedProgress.incarnation === incarnation) return cachedProgress;
    const identity = diskKeyOf(node, incarnation);
    let progress = this.#progressByDisk.get(identity);
    if (progress === undefined) {
      progress = { node, incarnation, slot: 0, seenSlot: 0, seenMs: -Infinity };
      this.#progressByDisk.set(identity, progress);
    }
    this.#recent[node] = progress;
    return progress;
  }
}

/** Whether the voters for which `has` is true form both a prepare quorum and an accept quorum. */
export function areBothQuorums(members: Members, has: (node: number, incarnation: number) => boolean): boolean {
  const quorum = quorumOf(members);
  let voterBits = 0;
  for (const { node, incarnation } of members.voters) {
    if (has(node, incarnation)) voterBits |= quorum.bit(node, incarnation);
  }
  return quorum.isPrepareQuorum(voterBits) && quorum.isAcceptQuorum(voterBits);
}
