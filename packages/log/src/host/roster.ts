import { type Clock, crc32c, type QuorateError } from "@quorate/base";
import type { Disk, Done } from "../disk/disk.ts";
import { readWholeFile, replaceFile } from "../disk/whole-file.ts";
import { ROSTER_FILE, dataViewOf, WAL_FOLDER } from "../wal/format.ts";
import type { WalFault } from "../wal/recovered.ts";
import type { OpenedWal } from "../wal/wal.ts";
import { MAIN_GROUP } from "../main-group.ts";

const PATH = `${WAL_FOLDER}/${ROSTER_FILE}`;
const FORMAT_VERSION = 1;
const HEADER_BYTES = 16;
const FILE_BYTES_MAX = 16 << 20;
const SPACE_RETRY_MS = 1_000;

/** Options of {@link Roster}. */
export interface RosterOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly incarnation: number;
  /** Must stop the node. */
  readonly onFailed: (error: QuorateError) => void;
}

/** The roster that a start has found. */
export interface StoredRoster {
  /** Null if the file is missing or unusable. */
  readonly groups: ReadonlySet<number> | null;
  readonly faults: readonly WalFault[];
}

/**
 * Lists each group before its replica first runs on this disk (rule 59). The list is outside of the segments, so it
 * says which groups cannot have had promises in a part of the log that is lost.
 */
export class Roster {
  readonly faults: readonly WalFault[];
  readonly #options: RosterOptions;
  readonly #log: OpenedWal;
  /** The groups for the next file. */
  readonly #groups: Set<number>;
  /** The groups that may run: the file lists them, or there is no file. */
  #listed: ReadonlySet<number>;
  readonly #waiting = new Map<number, () => void>();
  #isWriting = false;
  #cancelRetry: () => void = () => undefined;
  #onClosed: (() => void) | null = null;

  constructor(options: RosterOptions, log: OpenedWal, stored: StoredRoster) {
    this.faults = stored.faults;
    this.#options = options;
    this.#log = log;
    // Every file has the main group, so it never waits.
    this.#listed = stored.groups ?? new Set([MAIN_GROUP]);
    this.#groups = new Set([...this.#listed, ...log.groups.keys()]);
    if (stored.groups === null) this.#write();
  }

  /** Calls `run` once a replica of `group` may run; at once if it is listed. Also calls it if the host ends. */
  enrol(group: number, run: () => void): void {
    if (this.#listed.has(group)) return run();
    this.#waiting.set(group, run);
    const list = (): void => {
      this.#groups.add(group);
      this.#write();
    };
    // After a crash, a listed group without any record would seem to have lost its records in the old damage.
    const { wal, hasLostRecords } = this.#log;
    if (hasLostRecords && !wal.isDiskFull) wal.group(group).append([], list);
    else list();
  }

  /** Calls `done` once no write is in progress. */
  close(done: () => void): void {
    this.#cancelRetry();
    this.#onClosed = done;
    this.#release(this.#waiting.keys());
    if (!this.#isWriting) done();
  }

  #release(groups: Iterable<number>): void {
    for (const group of groups) {
      const run = this.#waiting.get(group);
      this.#waiting.delete(group);
      run?.();
    }
  }

  #write(): void {
    if (this.#isWriting || this.#onClosed !== null) return;
    const { disk, clock, incarnation, onFailed } = this.#options;
    this.#cancelRetry();
    this.#isWriting = true;
    const groups = new Set(this.#groups);
    const onStored: Done = (error) => {
      this.#isWriting = false;
      if (this.#onClosed !== null) return this.#onClosed();
      if (error !== null) {
        onFailed(error);
        return this.close(() => undefined);
      }
      this.#listed = groups;
      if (groups.size < this.#groups.size) this.#write();
      this.#release(groups);
    };
    // No roster proves nothing, but an incomplete one would prove something false.
    if (this.#log.initialState.promisedLost) return disk.remove(PATH, onStored);
    replaceFile(disk, PATH, encodeRoster(incarnation, groups), (error) => {
      if (error?.code !== "DISK_FULL") return onStored(error);
      disk.remove(PATH, (removeError) => {
        if (this.#onClosed === null) this.#cancelRetry = clock.after(SPACE_RETRY_MS, () => this.#write());
        onStored(removeError);
      });
    });
  }
}

export function readRoster(disk: Disk, incarnation: number, done: Done<StoredRoster>): void {
  disk.list(WAL_FOLDER, (listError, names) => {
    if (listError !== null || !names.includes(ROSTER_FILE)) return done(listError, { groups: null, faults: [] });
    readWholeFile(disk, PATH, FILE_BYTES_MAX, (error, bytes) => {
      const groups = error === null ? decodeRoster(bytes, incarnation) : null;
      const faults = groups === null ? [{ file: PATH, offset: 0, why: "the list of groups cannot be read" }] : [];
      done(error?.code === "LOG_CORRUPT" ? null : error, { groups, faults });
    });
  });
}

function encodeRoster(incarnation: number, groups: ReadonlySet<number>): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES + 4 * groups.size);
  const view = dataViewOf(bytes);
  view.setUint32(4, FORMAT_VERSION, true);
  view.setFloat64(8, incarnation, true);
  for (const [index, group] of [...groups].entries()) view.setUint32(HEADER_BYTES + 4 * index, group, true);
  view.setUint32(0, crc32c(bytes.subarray(4)), true);
  return bytes;
}

/** Returns null if the bytes are damaged, or of another version or disk. */
function decodeRoster(bytes: Uint8Array, incarnation: number): ReadonlySet<number> | null {
  const count = (bytes.length - HEADER_BYTES) / 4;
  const view = dataViewOf(bytes);
  if (count < 1 || !Number.isInteger(count) || view.getUint32(0, true) !== crc32c(bytes.subarray(4))) return null;
  if (view.getUint32(4, true) !== FORMAT_VERSION || view.getFloat64(8, true) !== incarnation) return null;
  return new Set(Array.from({ length: count }, (_, index) => view.getUint32(HEADER_BYTES + 4 * index, true)));
}
