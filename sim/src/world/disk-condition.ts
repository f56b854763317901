import type { Code } from "@quorate/base";

/** The state of a machine when one of its processes starts. */
interface StartingMachine {
  readonly hasLastRelease: boolean;
  /** Whether a fault will make a sync fail. */
  readonly failsSync: boolean;
}

/**
 * What faults have done to the disk of a machine, and which errors this may cause.
 *
 * Processes are identified by their number among all processes that the machine has started.
 */
export class DiskCondition {
  /** Whether the disk was wiped and the node has not served since. */
  isWiped = false;
  /** Whether a block of this disk is unreadable. */
  hasBadBlock = false;
  /**
   * The first process that starts after synced data was damaged; 0 if there is no damage. This
   * process reads the disk when it starts, and so finds the damage.
   */
  #damageFoundBy = 0;
  /** The first process on an old copy of the disk; 0 if the disk is no old copy. */
  #firstOnOldCopy = 0;
  /** Errors that a disk fault or a missing upgrade may cause. All others are violations. */
  readonly #expectedErrors = new Set<Code>();

  /** Whether the disk is an old copy of itself, so that the peers ignore this node. */
  get isOldCopy(): boolean {
    return this.#firstOnOldCopy > 0;
  }

  /** Whether a process has run on the old copy. `process` is the latest process. */
  hasUsedOldCopy(process: number): boolean {
    return this.isOldCopy && process >= this.#firstOnOldCopy;
  }

  /** Whether the latest process has found damage on the disk. */
  hasFoundDamage(process: number): boolean {
    return this.#damageFoundBy > 0 && process >= this.#damageFoundBy;
  }

  /** Whether there is damage that only a later process than this one will find. */
  hasUnfoundDamage(process: number): boolean {
    return process < this.#damageFoundBy;
  }

  /** Collects the errors that the state of the machine may cause in the next process. */
  processStarts({ hasLastRelease, failsSync }: StartingMachine): void {
    const expectedErrors = this.#expectedErrors;
    expectedErrors.clear();
    // `LOG_NEWER` is expected, because a node that is not a voter may still run the old release
    // when a new version comes into force. `checkUpgrade` reports a violation if a voter does so.
    if (!hasLastRelease) expectedErrors.add("LOG_NEWER");
    if (failsSync || this.hasBadBlock) expectedErrors.add("LOG_FAILED");
    if (this.isWiped || this.isOldCopy) expectedErrors.add("WIPED");
    if (this.#damageFoundBy > 0) for (const code of ["LOG_CORRUPT", "WIPED"] as const) expectedErrors.add(code);
  }

  expectError(code: Code): void {
    this.#expectedErrors.add(code);
  }

  isExpected(code: Code): boolean {
    return this.#expectedErrors.has(code);
  }

  /** Records that the disk was replaced by an empty one. */
  wiped(): void {
    this.isWiped = true;
    this.#firstOnOldCopy = 0;
    this.#damageFoundBy = 0;
    this.hasBadBlock = false;
  }

  /** Records that the disk was replaced by an old copy, before process `next` starts. */
  replacedByOldCopy(next: number): void {
    this.#firstOnOldCopy = next;
  }

  /** Records that synced data was damaged, before process `next` starts. */
  damaged(next: number): void {
    this.#damageFoundBy = next;
    this.#expectedErrors.add("LOG_CORRUPT");
    // A log that lost its end looks like an older copy of itself.
    this.#expectedErrors.add("WIPED");
  }

  /** Records that the node has repaired all damage from its peers. */
  repaired(): void {
    this.#damageFoundBy = 0;
  }
}
