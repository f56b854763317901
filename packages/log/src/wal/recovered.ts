import type { Disk } from "../disk/disk.ts";
import type { GroupFacts } from "./group-facts.ts";
import type { LastWrites } from "./last-writes.ts";
import type { Segment } from "./segment.ts";
import type { SlotIndex } from "./slot-index.ts";

/** What recovery needs to know before it reads the log. */
export interface RecoveryOptions {
  /** Whether the node is set to write the layout of parity.ts, as it is by default. */
  readonly writesWholeBlocks?: boolean;
  readonly disk: Disk;
  /** Name of the cluster. It is part of every checksum. */
  readonly cluster: string;
  /**
   * This node votes in at most this many slots above the last slot that it knows to be chosen.
   * Recovery uses this number to find out which votes may be lost. So the number must not be lower
   * than when the log was last written.
   */
  readonly openSlots: number;
  /**
   * Returns the last slot that the group's newest snapshot in the data folder covers; 0 if there is
   * no snapshot. Recovery keeps no entry up to this slot in memory.
   */
  readonly coveredTo: (group: number) => number;
  /** All groups whose replicas have ever run on this disk (rule 59). By default, they are unknown. */
  readonly roster?: ReadonlySet<number> | null;
  /**
   * Called after the first pass with a text that names all unreadable places; empty if there are
   * none. If it returns false, recovery fails before it repairs anything. By default, all read
   * errors count as damage.
   */
  readonly confirmDamage?: (places: string) => boolean;
}

/** A place in the log that was synced and is damaged now. */
export interface WalFault {
  readonly file: string;
  readonly offset: number;
  readonly why: string;
}

/** What recovery read from one group's records. */
export interface RecoveredPart {
  readonly facts: GroupFacts;
  /** Has no payloads of the slots up to `coveredTo`. They can still be read from the log. */
  readonly index: SlotIndex;
  /** See {@link RecoveryOptions}. */
  readonly coveredTo: number;
}

/** Result of recovery: everything that was read, and where the log continues. */
export interface Recovery {
  readonly parts: ReadonlyMap<number, RecoveredPart>;
  readonly faults: readonly WalFault[];
  /** Whether records of unknown groups were lost. */
  readonly hasLostRecords: boolean;
  /** Whether those records may have had promises of a group that is not in `parts`. */
  readonly mayMissGroups: boolean;
  /**
   * If a group may have lost records after its last readable one, it may have lost votes in up to
   * this many slots above its highest known slot.
   */
  readonly slotsBeyondLast: number;
  /** The segments in use, in ascending order. The log continues in the last one. */
  readonly segments: readonly Segment[];
  /** The end of the last unit with an intact header, by the number of its segment. */
  readonly ends: ReadonlyMap<number, number>;
  /** The last record of each group; `null` if damage may hide one. */
  readonly lastWrites: LastWrites | null;
  /** Unused segments, in ascending order. */
  readonly spares: readonly Segment[];
  /** Offset of the next write unit in the last of `segments`. */
  readonly position: number;
  /** Number of the last write unit. */
  readonly lastUnitNumber: number;
}
