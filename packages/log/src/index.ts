export type { Disk, DiskFile, Done } from "./disk/disk.ts";
export { KEEP_ALL, LOSE_ALL, MemoryDisk } from "./disk/memory-disk.ts";
export type { DiskFault, DiskOperation } from "./disk/disk-fault.ts";
export type { PowerLoss, MemoryDiskOptions, UnsyncedChange } from "./disk/memory-disk.ts";
export type { SyncedBytes } from "./disk/memory-file.ts";
export { type Identity } from "./host/identity.ts";
export { createHost } from "./host/host.ts";
export type { FailedGroup, Host, HostStatus, StoredGroup } from "./host/host-interface.ts";
export type { DataStatus } from "./host/upkeep/upkeep.ts";
export type { NodeSilence } from "./host/node-watch.ts";
export { type EngineSettings, type HostOptions, initialMembers, type ReplicaOptions } from "./host/host-options.ts";
export { inspectFolder } from "./inspect/inspect-folder.ts";
export type {
  FolderFault,
  FolderReport,
  GroupReport,
  RecordReport,
  SegmentReport,
  SnapshotReport,
  UnitReport,
} from "./inspect/report.ts";
export { LOG_LIMITS, type LogLimits } from "./limits.ts";
export type { Replica, ReplicaState, ReplicaStatus } from "./replica/replica.ts";
export type { PendingUpgrade } from "./replica/apply/upgrades.ts";
export type { ReplicaObserver } from "./replica/context/replica-observer.ts";
export type { SnapshotProgress } from "./transfer/receive.ts";
export { SNAPSHOT_DEFAULTS, type SnapshotLimits } from "./store/limits.ts";
export { type MissingGroup, type SavedNote, type SavedSnapshot } from "./store/saved-snapshot.ts";
export { memoryNetwork } from "./transport/memory-transport.ts";
export type { FramePart, FrameSchedule, MemoryNetwork } from "./transport/memory-transport.ts";
export type {
  Announcement,
  DigestReport,
  FormedMember,
  Forming,
  LeaderClaim,
  NodeAddress,
  NodeHeartbeat,
  OldCopy,
  PeerMessage,
  Relay,
  SnapshotChunk,
  SnapshotWanted,
  Transport,
} from "./transport/transport.ts";
export type { SnapshotHead } from "./wal/group-log.ts";
export type { GroupSummary } from "./wal/group-summary.ts";
export {
  type FoundRecord,
  type StoredRecord,
  type BornRecord,
  type PromisedLostRecord,
  type VouchRecord,
  type TrimRecord,
} from "./wal/record-codec.ts";
export { type WrittenRecords } from "./wal/written-records.ts";
export { WAL_DEFAULTS, type WalLimits } from "./wal/limits.ts";
export type { WalFault } from "./wal/recovered.ts";
export type {
  AuditReport,
  BytesWanted,
  Details as AuditDetails,
  DetailsWanted as AuditDetailsWanted,
  FaultMessage,
  LentBytes,
  Progress as ApplyProgress,
  Ruling,
  StateDigest,
  Step,
} from "./transport/fault-messages.ts";
export type { IdleTime, IdleTimesReport } from "./transport/transport.ts";

export type { ReplicaHoldings, Timeline, Timelines } from "./host/timeline.ts";
export type { TimelineName } from "./transport/transport.ts";

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  withoutSync,
} from "./disk/lying-disk.ts";
export {
  /** @deprecated Internal. */
  BLOCK_BYTES,
  /** @deprecated Internal. */
  SECTOR_BYTES,
} from "./disk/sector.ts";
export {
  /** @deprecated Internal. */
  type LoadedIdentity,
  /** @deprecated Internal. */
  loadIdentity,
  /** @deprecated Internal. */
  incarnationOf,
} from "./host/identity.ts";
export {
  /** @deprecated Internal. */
  beginRestore,
  /** @deprecated Internal. */
  restoredHead,
  /** @deprecated Internal. */
  type RestoredFolder,
  /** @deprecated Internal. */
  type RestoreOptions,
} from "./host/restore-folder.ts";
export {
  /** @deprecated Internal. */
  type GroupCopy,
} from "./inspect/merge-copies.ts";
export {
  /** @deprecated Internal. */
  openSalvage,
  /** @deprecated Internal. */
  salvageGroup,
  /** @deprecated Internal. */
  type Salvaged,
  /** @deprecated Internal. */
  type SalvagedFolder,
} from "./inspect/salvage.ts";
export {
  /** @deprecated Internal. */
  encodeSavedNote,
  /** @deprecated Internal. */
  readSavedNotes,
  /** @deprecated Internal. */
  readSavedSnapshot,
  /** @deprecated Internal. */
  type SavedPart,
} from "./store/saved-snapshot.ts";
export {
  /** @deprecated Internal. */
  snapshotParts,
} from "./store/snapshot-file.ts";
export {
  /** @deprecated Internal. */
  checkWholeSnapshot,
} from "./format/whole-snapshot.ts";
export {
  /** @deprecated Internal. */
  ballotOfRecord,
} from "./wal/record-codec.ts";
export {
  /** @deprecated Internal. */
  segmentKeyOf,
  /** @deprecated Internal. */
  readWrittenRecords,
} from "./wal/written-records.ts";
export {
  /** @deprecated Internal. */
  type SegmentKey,
} from "./wal/format.ts";

// Names of the first release.
export {
  /** @deprecated Use `PowerLoss`. */
  type PowerLoss as Decide,
  /** @deprecated Use `UnsyncedChange`. */
  type UnsyncedChange as Pending,
} from "./disk/memory-disk.ts";
export {
  /** @deprecated Internal. */
  checkWholeSnapshot as wholeSnapshot,
} from "./format/whole-snapshot.ts";
export {
  /** @deprecated Internal. */
  readWrittenRecords as writtenRecords,
} from "./wal/written-records.ts";
export type { OldMemoryDiskOptions } from "./disk/memory-disk.ts";
