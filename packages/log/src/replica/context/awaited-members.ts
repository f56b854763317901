import type { GroupLog } from "../../wal/group-log.ts";

/** Enough for a restart or an upgrade of a node. */
const AWAIT_MS = 300_000;

/** What `AwaitedMembers` needs from its replica. */
export interface AwaitedMembersContext {
  readonly log: Pick<GroupLog, "liveBytes">;
  /** The other members if the replica is cold, and its node has memory for more entries. Otherwise none. */
  members(): readonly number[];
  snapshotBytes(): number;
}

/**
 * Knows which entries a cold replica keeps for members that are away. Its checkpoints follow each other within seconds,
 * so a node would otherwise need a copy of all its data after each restart under load.
 */
export class AwaitedMembers {
  readonly #context: AwaitedMembersContext;
  /** By node: the last slot that it has applied, as far as this replica knows. */
  readonly #slots = new Map<number, number>();

  constructor(context: AwaitedMembersContext) {
    this.#context = context;
  }

  noteApplied(node: number, slot: number): void {
    this.#slots.set(node, slot);
  }

  /**
   * Returns the slot above which the log should keep its entries; Infinity if no member needs any.
   *
   * @param trimmedTo - the last slot that this process has let the log drop; 0 if there is none.
   * @param waitedMs - for how long the oldest trim has been put off.
   */
  findKeptSlot(trimmedTo: number, waitedMs: number): number {
    const { log, members, snapshotBytes } = this.#context;
    let keptSlot = Infinity;
    for (const node of members()) {
      const slot = this.#slots.get(node) ?? 0;
      // A member that lacks older entries is likely to need a snapshot anyway.
      if (slot >= trimmedTo) keptSlot = Math.min(keptSlot, slot);
    }
    return waitedMs < AWAIT_MS && log.liveBytes <= snapshotBytes() ? keptSlot : Infinity;
  }
}
