import {
  type FoundRecord,
  incarnationOf,
  segmentKeyOf,
  type SyncedBytes,
  checkWholeSnapshot,
  readWrittenRecords,
  type WrittenRecords,
} from "@quorate/log";
import type { MembershipEpoch } from "@quorate/paxos";
import type { ObservedRun } from "../facts/observer.ts";

/** A record on a disk. `moved` means that the log copied it from an older segment. */
export type RecordOnDisk = Pick<FoundRecord, "record" | "moved">;

/** The records of one part of a log, such as one segment (file). */
export interface LogPart {
  readonly intact: readonly RecordOnDisk[];
  /**
   * Readable records whose write unit (the data that was written at once) is damaged or incomplete.
   */
  readonly damaged: readonly RecordOnDisk[];
}

/** A complete snapshot on a disk. */
export interface SnapshotOnDisk {
  /** The last slot that the snapshot covers. */
  readonly slot: number;
  /** The members after this slot. */
  readonly membership: MembershipEpoch;
}

/**
 * Reads the data that a power loss at this moment would leave on the disks. It returns only the
 * records and snapshots of one group.
 */
export interface DiskReader {
  /** Returns the intact records among bytes that were just synced. */
  syncedRecords(node: number, path: string, synced: SyncedBytes): readonly RecordOnDisk[];
  /** Returns the number that identifies a disk (its incarnation); null if it has none yet. */
  incarnationOf(node: number): number | null;
  /** Whether the next start sets the data aside, and continues with an empty disk (standby rule 66). */
  isGivenUp?(node: number): boolean;
  /** Returns the log of a node, in the order in which it was written. */
  logOf(node: number): Iterable<LogPart>;
  /** Whether a file is a snapshot of the group, or an unfinished one. */
  isSnapshot(path: string): boolean;
  /** Returns the newest complete snapshot; null if there is none. */
  newestSnapshot(node: number, onBroken?: (slot: number) => void): SnapshotOnDisk | null;
  /**
   * Returns the state in a complete snapshot of this slot, in chunks; null if there is no such
   * snapshot.
   */
  imageOf(node: number, slot: number): readonly Uint8Array[] | null;
}

const NO_RECORDS: WrittenRecords = { intact: [], damaged: [] };

/**
 * Reads log segments with the production parser. All groups of a node write to the same segments,
 * so each sync is read only once for all groups.
 */
export class SegmentReader {
  readonly #cluster: string;
  /**
   * For each path, the key that `readWrittenRecords` needs to read the log segment. The key
   * identifies the cluster and the segment. It is null if the file is not a log segment.
   */
  readonly #keys = new Map<string, ReturnType<typeof segmentKeyOf>>();
  #lastSync: { readonly synced: SyncedBytes; readonly records: WrittenRecords } | null = null;

  /** @param cluster - the cluster name that the disks store. */
  constructor(cluster: string) {
    this.#cluster = cluster;
  }

  /** Returns the records of all groups among bytes that were just synced. */
  readSync(path: string, synced: SyncedBytes): WrittenRecords {
    if (this.#lastSync?.synced !== synced) {
      const { from, end, image } = synced;
      const key = this.#keyOf(path);
      const records = key === null ? NO_RECORDS : readWrittenRecords(key, image, from, end);
      this.#lastSync = { synced, records };
    }
    return this.#lastSync.records;
  }

  /**
   * Returns the records of all groups in a file. `content` must return the durable content of the
   * file. Returns null if the file is not a log segment.
   */
  readFile(path: string, content: () => Uint8Array): WrittenRecords | null {
    const key = this.#keyOf(path);
    return key === null ? null : readWrittenRecords(key, content());
  }

  #keyOf(path: string): ReturnType<typeof segmentKeyOf> {
    let key = this.#keys.get(path);
    if (key === undefined)
      this.#keys.set(path, (key = path.startsWith("wal/") ? segmentKeyOf(this.#cluster, path) : null));
    return key;
  }
}

/** Reads the files of the simulated disks with the production parsers. */
export class FileReader implements DiskReader {
  readonly #cluster: string;
  readonly #run: ObservedRun;
  readonly #group: number;
  readonly #segments: SegmentReader;

  /**
   * @param cluster - the cluster name that the disks store.
   * @param segments - the reader that all groups of the run share.
   */
  constructor(cluster: string, run: ObservedRun, group: number, segments: SegmentReader = new SegmentReader(cluster)) {
    this.#cluster = cluster;
    this.#run = run;
    this.#group = group;
    this.#segments = segments;
  }

  syncedRecords(_node: number, path: string, synced: SyncedBytes): readonly RecordOnDisk[] {
    return this.#segments.readSync(path, synced).intact.filter(this.#isOfGroup);
  }

  incarnationOf(node: number): number | null {
    return this.#run.filePaths(node).includes("identity")
      ? incarnationOf(this.#run.durableContent(node, "identity"))
      : null;
  }

  isGivenUp(node: number): boolean {
    if (!this.#run.filePaths(node).includes("identity")) return false;
    const identity = new TextDecoder().decode(this.#run.durableContent(node, "identity"));
    return identity.includes('"state":"superseded"') && identity.includes('"rejoins":');
  }

  *logOf(node: number): Generator<LogPart, void> {
    for (const path of [...this.#run.filePaths(node)].sort()) {
      const records = this.#segments.readFile(path, () => this.#run.durableContent(node, path));
      if (records === null) continue;
      yield { intact: records.intact.filter(this.#isOfGroup), damaged: records.damaged.filter(this.#isOfGroup) };
    }
  }

  isSnapshot(path: string): boolean {
    return path.startsWith(`snapshot/${this.#group}-`);
  }

  newestSnapshot(node: number, onBroken?: (slot: number) => void): SnapshotOnDisk | null {
    for (const path of this.#run.filePaths(node).toSorted().reverse()) {
      if (!this.isSnapshot(path)) continue;
      const head = this.#readSnapshot(node, path, null);
      if (head !== null) return head;
      if (path.endsWith(".snap")) onBroken?.(Number.parseInt(path.slice(path.indexOf("-") + 1), 10));
    }
    return null;
  }

  imageOf(node: number, slot: number): readonly Uint8Array[] | null {
    const path = `snapshot/${this.#group}-${String(slot).padStart(16, "0")}.snap`;
    const chunks: Uint8Array[] = [];
    return this.#readSnapshot(node, path, (chunk) => chunks.push(chunk)) === null ? null : chunks;
  }

  /** Reads a file and those on which it builds. Returns null if one is missing or damaged. */
  #readSnapshot(node: number, path: string, push: ((chunk: Uint8Array) => void) | null): SnapshotOnDisk | null {
    const paths = this.#run.filePaths(node);
    const contentOf = (each: string): Uint8Array | null =>
      paths.includes(each) && this.#run.isReadable(node, each) ? this.#run.durableContent(node, each) : null;
    const content = contentOf(path);
    return content === null ? null : checkWholeSnapshot(this.#cluster, path, content, push, contentOf);
  }

  readonly #isOfGroup = ({ group }: { readonly group: number }): boolean => group === this.#group;
}
