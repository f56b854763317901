import type { Engine } from "@quorate/paxos";
import { reaches } from "../shortage.ts";
import type { Applier } from "./apply/applier.ts";
import type { ApplyQueue } from "./apply/apply-queue.ts";
import type { Checkpoints } from "./checkpoints/checkpoints.ts";
import type { ReplicaContext } from "./context/replica-context.ts";
import type { EngineView } from "./engine/engine-view.ts";
import { findNeededFullMember, isFull } from "./requests/full-memory.ts";
import type { Shortcut } from "./shortcut.ts";

const HANDOVER_RETRY_MS = 1_000;
/** The old and the new state are in memory together, so the new one may have only this share of the old one's size. */
const SNAPSHOT_SHARE_MAX = 1 / 4;

/** What `MemoryPause` needs from its replica. */
export interface MemoryPauseParts {
  readonly context: ReplicaContext;
  readonly engine: Engine;
  readonly view: EngineView;
  readonly applier: Applier;
  readonly queue: ApplyQueue;
  readonly checkpoints: Checkpoints;
  readonly shortcut: Shortcut;
}

/**
 * Keeps a node alive whose memory runs out while its peers go on (rule 63). Its replica hands over, and takes no
 * entries. It still answers candidates and heartbeats.
 */
export class MemoryPause {
  readonly #parts: MemoryPauseParts;
  /** Whether it lacks entries because of a pause. Nobody has checked that these fit into this node. */
  #isBehind = false;
  #handOverAtMs = 0;
  #handOverCount = 0;

  constructor(parts: MemoryPauseParts) {
    this.#parts = parts;
  }

  get isOn(): boolean {
    const { context, view } = this.#parts;
    const shortage = context.memoryShortage();
    // Until the announcement, the peers and `findNeededFullMember` count on this node.
    if (!reaches(shortage, "strained") || context.directory.ownAnnouncement.memory === undefined) return false;
    if (reaches(shortage, "overdrawn") && this.#isBehind) return true;
    // It may have been removed, or be needed by members that it does not know yet.
    for (const { isAlive, notices } of context.heardNodes.all())
      if (isAlive && (notices.get(context.group)?.membersSlot ?? 0) > view.membership.slot) return false;
    return findNeededFullMember(context, view.membership.members) === 0;
  }

  turn(nowMs: number): void {
    const { context, engine, view } = this.#parts;
    this.#isBehind &&= engine.missingTo !== 0;
    if (view.leader !== context.node || nowMs < this.#handOverAtMs || !this.isOn) return;
    this.#handOverAtMs = nowMs + HANDOVER_RETRY_MS;
    const successors = view.membership.members.voters.filter(({ node, incarnation }) => {
      const announced = context.directory.announcementOf(node, incarnation);
      return announced !== null && !isFull(announced);
    });
    // An attempt may fail although the engine has begun it, so each begins with another voter.
    const first = this.#handOverCount++ % Math.max(1, successors.length);
    [...successors.slice(first), ...successors.slice(0, first)].some(({ node }) => engine.transferTo(node) === null);
  }

  /** Replaces a request for entries to `to`. */
  fallBehind(to: readonly number[], nowMs: number): void {
    const { context, applier, checkpoints, shortcut } = this.#parts;
    this.#isBehind = true;
    if (context.store.rows !== null || !shortcut.ask(to, nowMs)) return;
    // Its own snapshot is the measure of its state.
    if (checkpoints.savedTo < applier.appliedTo) checkpoints.request(applier.appliedTo, "memory");
  }

  /** Whether the memory allows a peer's snapshot of this size. */
  allowsSnapshot(bytes: number): boolean {
    const { context, queue } = this.#parts;
    // Rows stay on disk. And the entries that a halted replica cannot apply may be what fills the memory.
    if (context.store.rows !== null || queue.next !== undefined) return true;
    return bytes <= SNAPSHOT_SHARE_MAX * context.store.bytes || !this.isOn;
  }
}
