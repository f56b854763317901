/** The change of one key in one revision. `value` is null if the key was deleted. */
export interface GhostChange {
  readonly revision: number;
  readonly key: string;
  readonly value: Uint8Array | null;
}

/** All changes of the store's keys, ordered by revision and then by key. */
export class KvChanges {
  readonly all: GhostChange[] = [];

  /** Adds a change. Its revision must not be lower than that of any earlier change. */
  add(change: GhostChange): void {
    let at = this.all.length;
    while (at > 0 && this.all[at - 1]!.revision === change.revision && this.all[at - 1]!.key > change.key) at -= 1;
    this.all.splice(at, 0, change);
  }

  /** Returns the index of the first change above a revision. */
  indexAfter(revision: number): number {
    let low = 0;
    let high = this.all.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.all[middle]!.revision > revision) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
