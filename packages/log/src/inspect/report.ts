import type { Code } from "@quorate/base";
import type { EntryKind, MembershipEpoch } from "@quorate/paxos";
import type { Identity } from "../host/identity.ts";
import type { StoredRecord } from "../wal/record-codec.ts";

/** A problem in a data folder: damage, or a state that a node cannot work with. */
export interface FolderFault {
  readonly code: Code;
  /** Path relative to the folder. */
  readonly file: string;
  /** Offset in bytes; 0 if the whole file is affected. */
  readonly offset: number;
  readonly why: string;
  /** What to do about it. */
  readonly action: string;
}

/** One record of the log. */
export interface RecordReport {
  /** Offset of the record's header in the segment file. */
  readonly offset: number;
  readonly kind: StoredRecord["kind"];
  readonly group: number;
  /** 0 if the record is not about a slot. */
  readonly slot: number;
  /** The ballot of a vote or promise, or the ballot floor of a membership; otherwise 0. */
  readonly ballot: number;
  /** For a vote: the ballot in which the entry was first proposed; otherwise 0. */
  readonly origin: number;
  /** For a vote: the kind of the entry; otherwise "". */
  readonly entry: EntryKind | "";
  /** For a vote: whether the entry's proposer knew that every lower slot was chosen (rule 9). */
  readonly anchored: boolean;
  /** Whether the record was moved here from an older segment. */
  readonly moved: boolean;
  readonly payloadBytes: number;
  /** Checksum of the payload (XXH32). */
  readonly payloadChecksum: number;
  /** CRC-32C of the record's header and of its place: cluster, segment number and offset. */
  readonly checksum: number;
}

/** A write unit with an intact header. One sync covered the whole unit. */
export interface UnitReport {
  readonly file: string;
  readonly offset: number;
  readonly unit: number;
  readonly bytes: number;
  readonly seal: boolean;
  /** CRC-32C of the unit's header and of its place: cluster, segment number and offset. */
  readonly checksum: number;
  /** The readable records of the unit. */
  readonly records: readonly RecordReport[];
}

/** One segment file of the log. */
export interface SegmentReport {
  readonly file: string;
  readonly number: number;
  readonly bytes: number;
  /** Whether the segment was created ahead of need and is not in use yet. */
  readonly spare: boolean;
  readonly header: "whole" | "damaged";
  readonly units: number;
  readonly seals: number;
  readonly records: number;
  /** Numbers of the first and last unit. 0 means that there is none. */
  readonly unitFrom: number;
  readonly unitTo: number;
  /** Lowest and highest slot with a vote in this segment, over all groups. 0 means none. */
  readonly slotFrom: number;
  readonly slotTo: number;
  /** Lowest and highest ballot in this segment, over all groups. 0 means none. */
  readonly ballotFrom: number;
  readonly ballotTo: number;
  /** File offset of the end of the last written sector. */
  readonly writtenTo: number;
}

/** What a starting node would read from the log about one group. */
export interface GroupReport {
  readonly group: number;
  readonly promised: number;
  /** A snapshot covers all slots up to this one, unless the replica has left. */
  readonly base: number;
  /** Whether the replica has left the group. It then has neither votes nor snapshots. */
  readonly hasLeft: boolean;
  /** All slots up to this one are known to be chosen; later ones may be, too. */
  readonly chosenTo: number;
  /** Number of votes above the base. */
  readonly votes: number;
  readonly slotFrom: number;
  readonly slotTo: number;
  /** Damaged slots. This node cannot tell what it voted for in them. */
  readonly faulty: readonly number[];
  /** Whether this incarnation may have lost its promised ballot. If so, it abstains (rule 5). */
  readonly promisedLost: boolean;
  /** The membership in force at the base, and all later ones. */
  readonly memberships: readonly MembershipEpoch[];
}

/** A file of a snapshot that was read completely. */
export interface SnapshotReport {
  readonly file: string;
  readonly bytes: number;
  readonly group: number;
  /** The snapshot includes all slots up to this one. */
  readonly slot: number;
  /** The file has only the changes since the file of this slot; 0 if it needs no other. */
  readonly previousSlot: number;
  readonly revision: number;
  readonly digest: number;
  /** The membership in force after that slot. */
  readonly membership: MembershipEpoch;
}

/** The content of one node's data folder. */
export interface FolderReport {
  /** `null` if the identity file cannot be read. */
  readonly identity: Identity | null;
  readonly segments: readonly SegmentReport[];
  readonly groups: readonly GroupReport[];
  readonly snapshots: readonly SnapshotReport[];
  /** Files that a crash left unfinished. The next start removes them. */
  readonly unfinished: readonly string[];
  /**
   * Places of incomplete writes, which a power loss can leave behind. These writes were never
   * synced, and the next start cuts them off.
   */
  readonly torn: readonly { readonly file: string; readonly offset: number }[];
  /** Number of the last write unit. */
  readonly unit: number;
  /**
   * Damage to bytes that no record needs, for example padding. Nothing is lost, but the disk did
   * not keep what was written.
   */
  readonly harmless: readonly { readonly file: string; readonly offset: number; readonly why: string }[];
  /** Problems that were found. Empty means that the folder is intact. */
  readonly faults: readonly FolderFault[];
}
