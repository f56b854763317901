/**
 * `quorate/log`: runs the Paxos engine on your `Disk` and `Transport`, and applies the chosen commands to a state machine
 * (docs/low-level/own-transport-and-storage.md). This is the consensus log inside a node, not `q.log()`.
 *
 * @example
 * ```ts
 * import { createHost, initialMembers, type HostOptions, type Replica } from "quorate/log";
 * import { compose, fromReducer } from "quorate/machine";
 *
 * const counter = fromReducer({ name: "counter", version: 1, initial: 0, apply: (count) => [count + 1, count + 1] });
 *
 * function startReplica(options: HostOptions): Promise<Replica> {
 *   const group = { group: 1, machine: compose([counter]), members: initialMembers([1, 2, 3]) };
 *   return new Promise((resolve, reject) => {
 *     createHost(options).open(group, (error, replica) => (error === null ? resolve(replica) : reject(error)));
 *   });
 * }
 * ```
 * @packageDocumentation
 */

export type { Disk, DiskFile, Done } from "./disk/disk.ts";
export { MemoryDisk, type PowerLoss, type MemoryDiskOptions, type UnsyncedChange } from "./disk/memory-disk.ts";
export type { DiskFault, DiskOperation } from "./disk/disk-fault.ts";
export type { SyncedBytes } from "./disk/memory-file.ts";
export type { Identity } from "./host/identity.ts";
export { createHost } from "./host/host.ts";
export type { DiskUse, FailedGroup, Host, HostStatus, StoredGroup } from "./host/host-interface.ts";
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
export type { SavedNote } from "./store/saved-snapshot.ts";
export { memoryNetwork, type FramePart, type FrameSchedule, type MemoryNetwork } from "./transport/memory-transport.ts";
export type {
  Announcement,
  DigestReport,
  FormedMember,
  Forming,
  LeadershipNotice,
  NodeAddress,
  NodeHeartbeat,
  OldCopy,
  PeerMessage,
  Relay,
  SnapshotChunk,
  SnapshotWanted,
  Transport,
  IdleTime,
  IdleTimesReport,
  TimelineName,
} from "./transport/transport.ts";
export type { SnapshotHead } from "./wal/group-log.ts";
export type { StoredRecord, BornRecord, PromisedLostRecord, VouchRecord, TrimRecord } from "./wal/record-codec.ts";
export { WAL_DEFAULTS, type WalLimits } from "./wal/limits.ts";
export type { WalFault } from "./wal/recovered.ts";
export type {
  AuditReport,
  BytesWanted,
  Details as AuditDetails,
  DetailsWanted as AuditDetailsWanted,
  FaultMessage,
  Ruling,
  Progress as ApplyProgress,
  LentBytes,
  StateDigest,
  Step,
} from "./transport/fault-messages.ts";
export type { ReplicaHoldings, Timeline, Timelines } from "./host/timeline.ts";
export type { DiskShortage, Shortage, ShortageLevel } from "./shortage.ts";
export type { LeaseHolder } from "./store/backup-pins.ts";
