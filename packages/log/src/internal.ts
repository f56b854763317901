/** For the other packages of the workspace: users cannot import this file. ../README.md has a map of the package. */
export * from "./index.ts";
export { KEEP_ALL, LOSE_ALL } from "./disk/memory-disk.ts";
export type { MissingGroup, SavedSnapshot } from "./store/saved-snapshot.ts";
export type { GroupSummary } from "./wal/group-summary.ts";
export type { FoundRecord } from "./wal/record-codec.ts";
export type { WrittenRecords } from "./wal/written-records.ts";
export { withoutSync } from "./disk/lying-disk.ts";
export { BLOCK_BYTES, SECTOR_BYTES } from "./disk/sector.ts";
export { checkBatchFits } from "./host/host-options.ts";
export { type LoadedIdentity, loadIdentity, incarnationOf } from "./host/identity.ts";
export { beginRestore, restoredHead, type RestoredFolder, type RestoreOptions } from "./host/restore-folder.ts";
export { type GroupCopy } from "./inspect/merge-copies.ts";
export {
  type CorrectedFolder,
  correctFolder,
  type PartialFolder,
  readPartialFolder,
} from "./inspect/damaged-folders.ts";
export { findLastSlot, openSalvage, salvageGroup, type Salvaged, type SalvagedFolder } from "./inspect/salvage.ts";
export { encodeSavedNote, readSavedNotes, readSavedSnapshot, type SavedPart } from "./store/saved-snapshot.ts";
export { snapshotParts } from "./store/snapshot-file.ts";
export { checkWholeSnapshot } from "./format/whole-snapshot.ts";
export { ballotOfRecord } from "./wal/record-codec.ts";
export { segmentKeyOf, readWrittenRecords } from "./wal/written-records.ts";
export { type SegmentKey } from "./wal/format.ts";
export { readWholeFile, replaceFile } from "./disk/whole-file.ts";
export { random48Bits } from "./host/keyed-random.ts";
export { RULING_STATES } from "./transport/fault-messages.ts";
export { FIRST_TIMELINE, isSameTimeline } from "./host/timeline.ts";
export type { HistoryPage } from "./replica/apply/command-history.ts";
export type { RunDone } from "./replica/requests/pending-run.ts";
export type { GroupReplica } from "./replica/group-replica.ts";
export type { Inspector } from "./replica/inspector.ts";
export { isRejoinStep } from "./errors.ts";
export { FORCED_FILE } from "./host/invitation.ts";
export { type AsideCopy, deleteAsideCopy, listAsideCopies } from "./host/set-aside.ts";
export { readNote } from "./replica/audit/audit-plan.ts";
