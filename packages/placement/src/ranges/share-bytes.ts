/**
 * Divides the bytes among enough groups that the nodes can share them. A split by positions cannot do that, because a
 * tenant of any size has only one position.
 *
 * A group's fair share is the movable bytes of the cluster, divided by `Sharing.groups`. A holder is a group with at
 * least a quarter of that. While there are too few holders, a group with more than its share gives a part to a group
 * that is not a holder.
 *
 * Splits and merges do not undo each other, because:
 * - Both groups of a split end up smaller than its source was.
 * - A merge stays well below the size at which a group is split.
 */
import type { CatalogState } from "@quorate/catalog";
import { countGroupsToShare } from "./group-count.ts";
import type { PlannedGroup, RangePlanView, Sharing } from "./plan-view.ts";
import { bytesOf } from "./report.ts";

type Sized = Pick<PlannedGroup, "ranges">;

/** @param splitBytes - the limit itself, also while `splitLateBytes` takes its place. */
export function sharingOf(catalog: CatalogState, splitBytes: number): Sharing {
  return { groups: countGroupsToShare(catalog), bytesMin: splitBytes / 4 };
}

export class ByteShares<Group extends Sized> {
  readonly #groups: readonly Group[];
  readonly #mayMove: RangePlanView["mayMove"];
  readonly #fairBytes: number;
  /** Infinity if the bytes are not shared. */
  readonly #splitBytes: number;
  /** How many holders there should be. */
  readonly wanted: number;

  constructor(view: Pick<RangePlanView, "sharing" | "mayMove"> & { readonly groups: readonly Group[] }) {
    const { groups: count = 1, bytesMin = Infinity } = view.sharing ?? {};
    this.#groups = view.groups;
    this.#mayMove = view.mayMove;
    const total = count === 1 ? 0 : view.groups.reduce((sum, group) => sum + this.#movableBytesOf(group), 0);
    this.wanted = total > bytesMin ? count : 1;
    this.#fairBytes = total / count;
    this.#splitBytes = count === 1 ? Infinity : Math.max(bytesMin, this.#fairBytes);
  }

  isHolder(group: Sized): boolean {
    return this.wanted > 1 && 4 * this.#movableBytesOf(group) >= this.#fairBytes;
  }

  /** Returns the groups that should give a part away, the largest first. */
  findSources(): readonly Group[] {
    if (this.wanted === 1 || this.#groups.filter((group) => this.isHolder(group)).length >= this.wanted) return [];
    return this.#groups
      .filter((group) => this.#movableBytesOf(group) > this.#splitBytes)
      .sort((one, other) => this.#movableBytesOf(other) - this.#movableBytesOf(one));
  }

  /** Returns the fraction that a source gives away. The receiver need not split again, so no byte moves twice. */
  shareOf(source: Sized): number {
    const bytes = this.#movableBytesOf(source);
    return 1 / Math.max(2, Math.round(bytes / this.#splitBytes));
  }

  mayJoin(one: Sized, other: Sized): boolean {
    return this.#movableBytesOf(one) + this.#movableBytesOf(other) <= (3 / 4) * this.#splitBytes;
  }

  #movableBytesOf({ ranges }: Sized): number {
    return bytesOf({ ranges: ranges.filter(({ machine }) => this.#mayMove(machine)) });
  }
}
