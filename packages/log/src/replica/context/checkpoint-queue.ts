/**
 * Maximum number of checkpoints that a node writes at the same time. Each of them encodes one part of
 * a state between two turns of the host. If all groups did this at once, the time between two turns
 * would be so long that the other nodes would consider this one dead.
 */
const RUNNING_MAX = 2;

/** Lets the groups of a node take their checkpoints one after the other. */
export class CheckpointQueue {
  readonly #running = new Set<number>();
  /** The waiting groups, in the order in which they arrived. */
  readonly #waiting = new Set<number>();
  readonly #wakeGroup: (group: number) => void;
  readonly #isSpaceTight: () => boolean;

  /** @param wakeGroup - makes sure that the host soon runs a turn of a group. */
  constructor(wakeGroup: (group: number) => void, isSpaceTight: () => boolean = () => false) {
    this.#isSpaceTight = isSpaceTight;
    this.#wakeGroup = wakeGroup;
  }

  /**
   * Returns whether `group` may begin its checkpoint now. If not, the group waits, and gets a turn
   * when it may try again.
   */
  enter(group: number): boolean {
    this.#waiting.add(group);
    if (!this.#findNext().includes(group)) return false;
    this.#waiting.delete(group);
    this.#running.add(group);
    return true;
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  isWaiting(group: number): boolean {
    return this.#waiting.has(group);
  }

  /** Must be called when the checkpoint has ended, or if a waiting group no longer needs one. */
  leave(group: number): void {
    const wasRunning = this.#running.delete(group);
    if (!this.#waiting.delete(group) && !wasRunning) return;
    for (const next of this.#findNext()) this.#wakeGroup(next);
  }

  /** Returns the waiting groups that may begin now. */
  #findNext(): readonly number[] {
    const next: number[] = [];
    // The shared reserve has space for one.
    const runningMax = this.#isSpaceTight() ? 1 : RUNNING_MAX;
    for (const group of this.#waiting) {
      if (this.#running.size + next.length >= runningMax) break;
      next.push(group);
    }
    return next;
  }
}
