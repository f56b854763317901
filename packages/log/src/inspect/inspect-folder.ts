import { argument, codeEntry, QuorateError } from "@quorate/base";
import { ENGINE_DEFAULTS, slotsAheadMax } from "@quorate/paxos";
import type { Disk, Done } from "../disk/disk.ts";
import { runInOrder } from "../disk/in-turn.ts";
import { asReadOnly } from "../disk/read-only.ts";
import { hasIdentityFile, type Identity, IDENTITY_FILE, loadIdentity } from "../host/identity.ts";
import type { Reads } from "../format/file-reads.ts";
import { PARTIAL_SUFFIX } from "../transfer/receive.ts";
import { checkFile, readOutline, type SnapshotFile } from "../format/read-snapshot.ts";
import { Snapshot } from "../store/snapshot-chain.ts";
import { readOpenFile, UNFINISHED_SNAPSHOT_SUFFIX } from "../store/snapshot-file.ts";
import { parseSnapshotName, SNAPSHOT_FOLDER } from "../format/snapshot-format.ts";
import { ROSTER_FILE, segmentPath, WAL_FOLDER } from "../wal/format.ts";
import type { RecoveredPart, Recovery } from "../wal/recovered.ts";
import { recover } from "../wal/recovery.ts";
import { fileOffset, findWrittenEnd } from "../wal/sector-stamp.ts";
import { FIRST_UNIT_OFFSET, readContent, type Segment, UNFINISHED_SUFFIX } from "../wal/segment.ts";
import { inspectSegment } from "./inspect-segment.ts";
import type { FolderFault, FolderReport, GroupReport, SegmentReport, SnapshotReport, UnitReport } from "./report.ts";

/**
 * With the default settings, a node votes at most this many slots above the last slot that it knows
 * to be chosen.
 */
const OPEN_SLOTS_MAX = slotsAheadMax(ENGINE_DEFAULTS.limits);

/**
 * Checks the data folder of a node and reports everything it finds. It uses the same code as the
 * recovery of a starting node, but changes nothing. The folder must not be in use.
 *
 * @param disk - the data folder, which the caller must have locked.
 * @param onUnit - called with each write unit, in log order.
 * @param done - gets the report, with all problems in `faults`. Errors: `BAD_OPTION` if this is not
 * the folder of a node; `LOG_FAILED` if a file cannot be read.
 */
export function inspectFolder(disk: Disk, onUnit: (report: UnitReport) => void, done: Done<FolderReport>): void {
  const { callback, fields } = argument;
  argument.checkArguments("inspectFolder", { disk: fields({}), onUnit: callback, done: callback }, arguments);
  new Inspection(asReadOnly(disk), onUnit, done).run();
}

class Inspection {
  readonly #disk: Disk;
  readonly #onUnit: (report: UnitReport) => void;
  readonly #done: Done<FolderReport>;
  readonly #segments: SegmentReport[] = [];
  readonly #snapshots: SnapshotReport[] = [];
  readonly #chains = new Map<number, readonly Snapshot[]>();
  readonly #unlinked: SnapshotFile[] = [];
  readonly #unfinishedFiles: string[] = [];
  readonly #faults: FolderFault[] = [];
  readonly #harmlessDamage: { readonly file: string; readonly offset: number; readonly why: string }[] = [];
  #groups: readonly GroupReport[] = [];
  #identity: Identity | null = null;
  readonly #tornWrites: { readonly file: string; readonly offset: number }[] = [];
  #lastUnit = 0;

  constructor(disk: Disk, onUnit: (report: UnitReport) => void, done: Done<FolderReport>) {
    this.#disk = disk;
    this.#onUnit = onUnit;
    this.#done = done;
  }

  run(): void {
    this.#disk.list("", (error, names) => {
      if (error !== null) return this.#end(error);
      if (hasIdentityFile(names)) return this.#loadIdentity();
      if (names.includes(WAL_FOLDER) || names.includes(SNAPSHOT_FOLDER)) {
        const why = "the identity file is missing, and nothing in the folder can be checked without it";
        this.#faults.push(createFault("WIPED", IDENTITY_FILE, 0, why));
        return this.#end(null);
      }
      const message = `this is not the data folder of a node: it has neither ${IDENTITY_FILE} nor ${WAL_FOLDER}. Name the folder of one node, for example .quorate/1`;
      this.#end(new QuorateError("BAD_OPTION", message, { outcome: "not-applied" }));
    });
  }

  #loadIdentity(): void {
    loadIdentity(this.#disk, (error, loaded) => {
      if (error !== null) return this.#reportFault(error, () => this.#end(null));
      const { identity } = loaded;
      this.#identity = identity;
      if (identity.state === "old-copy") {
        const why = "a peer reported that this folder is an old copy, so the node never votes again";
        this.#faults.push(createFault("WIPED", IDENTITY_FILE, 0, why));
      }
      for (const { file, offset, why } of loaded.faults)
        this.#faults.push(createFault("LOG_CORRUPT", file, offset, why));
      this.#listUnfinished(
        WAL_FOLDER,
        (name) => name.endsWith(UNFINISHED_SUFFIX) && name !== ROSTER_FILE,
        this.#onSuccess(() => this.#recover(identity.cluster)),
      );
    });
  }

  #recover(cluster: string): void {
    // The report includes the votes that a snapshot covers.
    const options = { disk: this.#disk, cluster, openSlots: OPEN_SLOTS_MAX, coveredTo: () => 0 };
    recover(options, (error, recovery) => {
      if (error !== null) return this.#reportFault(error, () => this.#listSnapshots(cluster));
      this.#lastUnit = recovery.lastUnitNumber;
      this.#groups = [...recovery.parts].map(([group, part]) =>
        createGroupReport(group, part, recovery.lastUnitNumber),
      );
      this.#addRecoveryFaults(recovery);
      const all = [...recovery.segments, ...recovery.spares];
      runInOrder(
        all,
        (segment, next) => this.#inspect(segment, recovery, next),
        this.#onSuccess(() =>
          runInOrder(
            all,
            ({ file }, next) => file.close(next),
            this.#onSuccess(() => this.#listSnapshots(cluster)),
          ),
        ),
      );
    });
  }

  #addRecoveryFaults(recovery: Recovery): void {
    for (const { file, offset, why } of recovery.faults)
      this.#faults.push(createFault("LOG_CORRUPT", file, offset, why));
    for (const { group, faulty, promisedLost } of this.#groups) {
      const prefixWithGroup = (what: string): string => `group ${group}: ${what}`;
      if (faulty.length > 0) {
        const what = `this node's votes cannot be read in these slots: ${faulty.slice(0, 10).join(", ")}${faulty.length > 10 ? ", …" : ""}`;
        this.#faults.push(createFault("LOG_CORRUPT", WAL_FOLDER, 0, prefixWithGroup(what)));
      }
      if (promisedLost)
        this.#faults.push(
          createFault(
            "LOG_CORRUPT",
            WAL_FOLDER,
            0,
            prefixWithGroup(
              "the promised ballot may be lost: the node votes again only after it has heard from all other voters",
            ),
          ),
        );
    }
  }

  #inspect(segment: Segment, recovery: Recovery, next: Done): void {
    readContent(segment, 0, segment.contentBytes, (error, content) => {
      if (error !== null) return next(error, undefined);
      const isSpare = recovery.spares.includes(segment);
      const file = segmentPath(segment.number);
      const reportDamage = (offset: number, why: string, action: string): void => {
        this.#faults.push({ code: "LOG_CORRUPT", file, offset, why, action });
      };
      const reportHarmless = (offset: number, why: string): void =>
        void this.#harmlessDamage.push({ file, offset, why });
      this.#segments.push(inspectSegment(segment, content, isSpare, this.#onUnit, reportDamage, reportHarmless));
      const mayHaveTornWrite = isSpare || segment === recovery.segments.at(-1);
      const from = isSpare ? FIRST_UNIT_OFFSET : recovery.position;
      if (mayHaveTornWrite && findWrittenEnd(content.sectors, from) > from)
        this.#tornWrites.push({ file, offset: fileOffset(from) });
      next(null, undefined);
    });
  }

  #listSnapshots(cluster: string): void {
    const isUnfinished = (name: string): boolean =>
      name.endsWith(UNFINISHED_SNAPSHOT_SUFFIX) || name.endsWith(PARTIAL_SUFFIX);
    this.#listUnfinished(SNAPSHOT_FOLDER, isUnfinished, (listError) => {
      if (listError !== null) return this.#end(listError);
      this.#disk.list(SNAPSHOT_FOLDER, (error, names) => {
        if (error !== null) return this.#end(error);
        const completeNames = names.filter((name) => parseSnapshotName(name) !== null);
        runInOrder(
          completeNames,
          (name, next) => this.#readSnapshot(`${SNAPSHOT_FOLDER}/${name}`, cluster, next),
          this.#onSuccess(() => this.#finish()),
        );
      });
    });
  }

  #readSnapshot(path: string, cluster: string, next: Done): void {
    this.#disk.open(path, (openError, file) => {
      if (openError !== null) return next(openError, undefined);
      readOpenFile(file, readCheckedFile(path, file.bytes, cluster), (error, found) => {
        file.close((closeError) => {
          if (error !== null) return this.#reportFault(error, () => next(null, undefined));
          this.#addSnapshot(found);
          next(closeError, undefined);
        });
      });
    });
  }

  /** The files of a group come in the order of their slots. */
  #addSnapshot(file: SnapshotFile): void {
    const { path, bytes, head } = file;
    const { group, slot, revision, digest, membership } = head;
    const older = this.#chains.get(group) ?? [];
    const snapshot = Snapshot.link(file, older);
    if (snapshot === null) return void this.#unlinked.push(file);
    this.#chains.set(group, [...older, snapshot]);
    const previousSlot = snapshot.previous?.head.slot ?? 0;
    this.#snapshots.push({ file: path, bytes, group, slot, previousSlot, revision, digest, membership });
  }

  /** Finds problems that only show when log and snapshots are compared. */
  #finish(): void {
    for (const { path, bytes, head } of this.#unlinked) {
      // Then the node has only ended while it removed old files.
      if (head.slot < (this.#chains.get(head.group)?.at(-1)?.head.slot ?? 0)) continue;
      const why = "the snapshot builds on a file that is missing or damaged";
      this.#faults.push(createFault("LOG_CORRUPT", path, bytes, why));
    }
    for (const { group, base, hasLeft } of this.#groups) {
      if (hasLeft) continue;
      const coveredTo = Math.max(0, ...this.#snapshots.filter((one) => one.group === group).map(({ slot }) => slot));
      if (coveredTo >= base) continue;
      const why = `the log of group ${group} begins after slot ${base}, but the newest whole snapshot covers slot ${coveredTo}`;
      this.#faults.push(createFault("LOG_CORRUPT", SNAPSHOT_FOLDER, 0, why));
    }
    this.#end(null);
  }

  #listUnfinished(folder: string, isUnfinished: (name: string) => boolean, done: Done): void {
    this.#disk.list(folder, (error, names) => {
      if (error === null)
        for (const name of names) if (isUnfinished(name)) this.#unfinishedFiles.push(`${folder}/${name}`);
      done(error, undefined);
    });
  }

  /**
   * Adds an error to the report and continues. Only an unreadable file (`LOG_FAILED`) or a
   * shortage ends the inspection.
   */
  #reportFault(error: QuorateError, next: () => void): void {
    if (error.code === "LOG_FAILED" || error.code === "OVERLOADED") return this.#end(error);
    const { file, offset } = error.detail;
    this.#faults.push(createFault(error.code, String(file ?? WAL_FOLDER), Number(offset ?? 0), error.message));
    next();
  }

  #onSuccess(next: () => void): Done {
    return (error) => {
      if (error !== null) this.#end(error);
      else next();
    };
  }

  #end(error: QuorateError | null): void {
    this.#done(error, {
      identity: this.#identity,
      segments: this.#segments,
      groups: this.#groups,
      snapshots: this.#snapshots,
      unfinished: this.#unfinishedFiles,
      torn: this.#tornWrites,
      unit: this.#lastUnit,
      harmless: this.#harmlessDamage,
      faults: this.#faults,
    });
  }
}

function* readCheckedFile(path: string, bytes: number, cluster: string): Reads<SnapshotFile> {
  const file = yield* readOutline(path, bytes, cluster);
  yield* checkFile(file, cluster);
  return file;
}

function createGroupReport(group: number, { facts, index, coveredTo }: RecoveredPart, unit: number): GroupReport {
  const durable = facts.toDurable(index, coveredTo, unit);
  const { accepted } = durable;
  return {
    group,
    promised: durable.promised,
    base: durable.base,
    hasLeft: facts.hasLeft,
    chosenTo: durable.chosenTo,
    votes: accepted.length,
    slotFrom: accepted[0]?.slot ?? 0,
    slotTo: accepted.at(-1)?.slot ?? 0,
    faulty: durable.faulty,
    promisedLost: durable.promisedLost,
    memberships: durable.memberships,
  };
}

function createFault(code: FolderFault["code"], file: string, offset: number, why: string): FolderFault {
  return { code, file, offset, why, action: codeEntry(code).action };
}
