/** Names that earlier releases have exported. They stay, so that programs keep working. */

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
