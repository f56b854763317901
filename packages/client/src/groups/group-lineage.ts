import type { ClusterIdentity, Lineage } from "@quorate/machine";

/** Remembers which revisions of one group the client has seen in its present cluster, and which in earlier ones. */
export class GroupLineage implements Lineage {
  replacements = 0;
  /** True from a replacement until `noteFirstRevision` finds a revision of the new cluster. */
  awaitsFirstRevision = false;
  readonly presentCluster: () => ClusterIdentity | null;
  readonly #seenRevision: () => number;
  #highestFormerRevision = 0;
  #firstRevision = 0;

  /** @param seenRevision - returns the highest revision that the client has seen in its present cluster. */
  constructor(seenRevision: () => number, presentCluster: () => ClusterIdentity | null) {
    this.presentCluster = presentCluster;
    this.#seenRevision = seenRevision;
  }

  /** Must be called before the client forgets the revisions of the old cluster. */
  handleReplacement(): void {
    this.replacements += 1;
    this.#highestFormerRevision = Math.max(this.#highestFormerRevision, this.#seenRevision());
    this.awaitsFirstRevision = true;
  }

  /** The later this is called, the more revisions of the new cluster count as former ones, which costs only a reload. */
  noteFirstRevision(): void {
    this.#firstRevision = this.#seenRevision();
    this.awaitsFirstRevision = this.#firstRevision === 0;
  }

  isFormerRevision(revision: number): boolean {
    if (revision <= 0 || revision > this.#highestFormerRevision) return false;
    if (this.awaitsFirstRevision) this.noteFirstRevision();
    // A watch that is to report the first revision begins after the one before.
    return revision < this.#firstRevision - 1 || revision > this.#seenRevision();
  }
}
