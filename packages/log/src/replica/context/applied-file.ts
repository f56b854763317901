import {
  checkBoolean,
  checkList,
  checkText,
  checkTuple,
  type Clock,
  concatenate,
  crc32c,
  QuorateError,
  tupleCodec,
} from "@quorate/base";
import type { Disk } from "../../disk/disk.ts";
import { readWholeFile, replaceFile } from "../../disk/whole-file.ts";
import { ACKNOWLEDGED_FILE, AcknowledgedFile } from "./acknowledged-file.ts";
import { checkMachineName, checkMarks, checkNatural, type Results } from "./results.ts";
import { StateReadBudget } from "./state-read-budget.ts";

export const APPLIED_FILE = "applied";
/** The file keeps this version while it has no marks, so that a node can go back to 0.9.0. */
const FIRST_VERSION = 1;
const VERSION_WITH_MARKS = 2;
const HEAD_BYTES = 8;
const FILE_BYTES_MAX = 16 << 20;
/** After a power cut, the results of at most about this long are not recorded. */
const SAVE_DELAY_MS = 1_000;

/** The slots up to `slotTo` were first applied by this version of Node.js; empty if a release did not record it. */
export type Era = readonly [slotTo: number, nodeJs: string];

/** The node that has last answered for a machine, and whether this one has given answers that no audit has confirmed. */
export type Answerer = readonly [machine: string, lastNode: number, hasAnswered: boolean];

/** What a replica has applied, and by which Node.js. That may also have applied later slots, unless `earlier` ends with `[slot, nodeJs]`. */
export interface AppliedRecord extends Results {
  readonly nodeJs: string;
  readonly earlier: readonly Era[];
  readonly answerers: readonly Answerer[];
}

const checkEras = checkList(checkTuple(checkNatural, checkText(64)), FILE_BYTES_MAX);
const checkFirstFields = checkTuple(checkNatural, checkNatural, checkText(64), checkEras);
const checkAnswerers = checkList(checkTuple(checkMachineName, checkNatural, checkBoolean), FILE_BYTES_MAX);
const firstCodec = tupleCodec(checkList(checkTuple(checkNatural, checkFirstFields), FILE_BYTES_MAX));
const checkGroups = checkList(checkTuple(checkNatural, checkFirstFields, checkMarks, checkAnswerers), FILE_BYTES_MAX);
const withMarksCodec = tupleCodec(checkTuple(checkNatural, checkGroups));

/** What `AppliedFile` needs from its host. */
export interface AppliedFileOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly nodeJs: string;
  /** Tells the operator that a replay is not checked completely. */
  warn(what: string): void;
}

/**
 * Stores an `AppliedRecord` for each group of a node, so that the next process can check its replay. No write waits for
 * this file, and a node runs without it. Results that must be on record before a reply also go to `AcknowledgedFile`.
 */
export class AppliedFile {
  readonly options: AppliedFileOptions;
  readonly stateReadBudget: StateReadBudget = new StateReadBudget();
  readonly #acknowledged: AcknowledgedFile;
  readonly #records = new Map<number, AppliedRecord>();
  /** The groups whose records have changed, and how to get these. */
  readonly #changed = new Map<number, () => AppliedRecord>();
  #isChanged = false;
  #isWriting = false;
  #hasFailed = false;
  #hasAcknowledgingFailed = false;
  #isClosed = false;
  #cancelSave: (() => void) | null = null;
  #onWritten: (() => void) | null = null;
  /** Those who wait for the next write to end. */
  #waiting: (() => void)[] = [];

  constructor(options: AppliedFileOptions) {
    this.options = options;
    this.#acknowledged = new AcknowledgedFile(options.disk);
  }

  load(done: () => void): void {
    const { disk, warn } = this.options;
    const giveUp = (why: string): void =>
      warn(`the file "${APPLIED_FILE}" cannot be read, so only the seals in the log check this replay: ${why}`);
    disk.list("", (listError, names) => {
      if (listError !== null) {
        giveUp(listError.message);
        return done();
      }
      const finish = (): void => (names.includes(ACKNOWLEDGED_FILE) ? this.#loadAcknowledged(done) : done());
      if (!names.includes(APPLIED_FILE)) return finish();
      readWholeFile(disk, APPLIED_FILE, FILE_BYTES_MAX, (error, bytes) => {
        if (error !== null) giveUp(error.message);
        else if (!this.#decode(bytes)) giveUp("it is damaged, or of a later release");
        finish();
      });
    });
  }

  /** Returns false for bytes that this release cannot have written. */
  #decode(bytes: Uint8Array): boolean {
    const body = bytes.subarray(HEAD_BYTES);
    const hasVersion = (version: number): boolean => headOf(version, body).every((byte, at) => byte === bytes[at]);
    if (hasVersion(FIRST_VERSION)) {
      for (const [group, [slot, digest, nodeJs, earlier]] of firstCodec.decode(body))
        this.#records.set(group, { slot, digest, nodeJs, earlier, marks: [], answerers: [] });
      return true;
    }
    if (!hasVersion(VERSION_WITH_MARKS)) return false;
    const [serial, groups] = withMarksCodec.decode(body);
    this.#acknowledged.serial = serial;
    for (const [group, [slot, digest, nodeJs, earlier], marks, answerers] of groups)
      this.#records.set(group, { slot, digest, nodeJs, earlier, marks, answerers });
    return true;
  }

  #loadAcknowledged(done: () => void): void {
    this.#acknowledged.load((error, newer) => {
      if (error !== null) {
        const why = `so the last second before a crash is not checked in this replay: ${error.message}`;
        this.options.warn(`the file "${ACKNOWLEDGED_FILE}" cannot be read, ${why}`);
        return done();
      }
      for (const [group, results] of newer) {
        // Only the group's record in this file shows that the other one is not outdated.
        const record = this.#records.get(group);
        if (record !== undefined) this.#records.set(group, { ...record, ...results });
      }
      done();
    });
  }

  get(group: number): AppliedRecord | undefined {
    return this.#changed.get(group)?.() ?? this.#records.get(group);
  }

  /** @param describe - returns the record. It is called when the file is saved, so that a batch pays nothing for it. */
  set(group: number, describe: () => AppliedRecord): void {
    this.#changed.set(group, describe);
    this.#saveSoon();
  }

  /** Records `results` at once, for a process that may be killed. The caller must `set` them too. */
  acknowledge(group: number, results: Results): void {
    if (this.#isClosed) return;
    try {
      this.#acknowledged.write(group, results);
      this.#hasAcknowledgingFailed = false;
    } catch (thrown) {
      if (!(thrown instanceof QuorateError)) throw thrown;
      const why = `so a replay after a crash would not check the last second: ${thrown.message}`;
      if (!this.#hasAcknowledgingFailed) this.options.warn(`the file "${ACKNOWLEDGED_FILE}" cannot be written, ${why}`);
      this.#hasAcknowledgingFailed = true;
    }
  }

  /** Saves the present records without delay. Calls `done` also if that has failed, but not after `close`. */
  hurry(done: () => void): void {
    if (this.#waiting.push(done) > 1 || this.#isWriting) return;
    this.#cancelSave?.();
    this.#cancelSave = null;
    this.#saveSoon();
  }

  /** Saves what has changed, and then closes. */
  flush(done: () => void): void {
    this.close();
    if (this.#isWriting) this.#onWritten = () => this.#save(done);
    else this.#save(done);
  }

  /** Starts no more writes. */
  close(): void {
    this.#isClosed = true;
    this.#cancelSave?.();
  }

  #saveSoon(): void {
    this.#isChanged = true;
    if (this.#cancelSave !== null || this.#isClosed) return;
    this.#cancelSave = this.options.clock.after(this.#waiting.length > 0 ? 0 : SAVE_DELAY_MS, () => {
      const waiting = this.#waiting.splice(0);
      this.#save(() => {
        this.#cancelSave = null;
        if (this.#isChanged || this.#waiting.length > 0) this.#saveSoon();
        if (!this.#isClosed) for (const done of waiting) done();
        this.#onWritten?.();
      });
    });
  }

  #save(done: () => void): void {
    if (!this.#isChanged) return done();
    const { disk, warn } = this.options;
    for (const [group, describe] of this.#changed) this.#records.set(group, describe());
    this.#changed.clear();
    this.#isChanged = false;
    this.#isWriting = true;
    replaceFile(disk, APPLIED_FILE, this.#encode(), (error) => {
      if (error !== null && !this.#hasFailed)
        warn(`the file "${APPLIED_FILE}" cannot be written, so a replay would check fewer results: ${error.message}`);
      this.#isWriting = false;
      this.#hasFailed = error !== null;
      this.#isChanged ||= this.#hasFailed;
      done();
    });
  }

  #encode(): Uint8Array {
    const { serial } = this.#acknowledged;
    const groups = [...this.#records].map(
      ([group, { slot, digest, nodeJs, earlier, marks, answerers }]) =>
        [group, [slot, digest, nodeJs, earlier], marks, answerers] as const,
    );
    const hasMarks = serial > 0 || groups.some(([, , marks, answerers]) => marks.length + answerers.length > 0);
    const body = hasMarks
      ? withMarksCodec.encode([serial, groups])
      : firstCodec.encode(groups.map(([group, fields]) => [group, fields]));
    return concatenate([headOf(hasMarks ? VERSION_WITH_MARKS : FIRST_VERSION, body), body]);
  }
}

/** See "Applied" in FORMAT.md. */
function headOf(version: number, body: Uint8Array): Uint8Array {
  const view = new DataView(new ArrayBuffer(HEAD_BYTES));
  view.setUint32(0, crc32c(body), true);
  view.setUint32(4, version, true);
  return new Uint8Array(view.buffer);
}
