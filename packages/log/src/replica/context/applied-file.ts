import { checkInt, checkList, checkText, checkTuple, type Clock, concatenate, crc32c, tupleCodec } from "@quorate/base";
import type { Disk } from "../../disk/disk.ts";
import { readWholeFile, replaceFile } from "../../disk/whole-file.ts";

export const APPLIED_FILE = "applied";
const FORMAT_VERSION = 1;
const HEAD_BYTES = 8;
const FILE_BYTES_MAX = 16 << 20;
/** After a crash, the results of at most about this long are not recorded. */
const SAVE_DELAY_MS = 1_000;

/** The slots up to `slotTo` were first applied by this version of Node.js; empty if a release did not record it. */
export type Era = readonly [slotTo: number, nodeJs: string];

/**
 * What a replica has applied: the digest of its results up to `slot` (0 for none), and by which Node.js. That may also have
 * applied later slots, unless `earlier` ends with `[slot, nodeJs]`.
 */
export type AppliedRecord = readonly [slot: number, digest: number, nodeJs: string, earlier: readonly Era[]];

const checkNatural = checkInt(0, Number.MAX_SAFE_INTEGER);
const checkEras = checkList(checkTuple(checkNatural, checkText(64)), FILE_BYTES_MAX);
const checkRecord = checkTuple(checkNatural, checkNatural, checkText(64), checkEras);
const recordsCodec = tupleCodec(checkList(checkTuple(checkNatural, checkRecord), FILE_BYTES_MAX));

/** What `AppliedFile` needs from its host. */
export interface AppliedFileOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly nodeJs: string;
  /** Tells the operator that a replay is not checked completely. */
  warn(what: string): void;
}

/**
 * Stores an `AppliedRecord` for each group of a node, so that the next process can check its replay. No
 * write waits for this file, and a node runs without it.
 */
export class AppliedFile {
  readonly options: AppliedFileOptions;
  readonly #records = new Map<number, AppliedRecord>();
  #isChanged = false;
  #isWriting = false;
  #hasFailed = false;
  #isClosed = false;
  #cancelSave: (() => void) | null = null;
  #onWritten: (() => void) | null = null;
  /** Those who wait for the next write to end. */
  #waiting: (() => void)[] = [];

  constructor(options: AppliedFileOptions) {
    this.options = options;
  }

  load(done: () => void): void {
    const { disk, warn } = this.options;
    const giveUp = (why: string): void => {
      warn(`the file "${APPLIED_FILE}" cannot be read, so only the seals in the log check this replay: ${why}`);
      done();
    };
    disk.list("", (listError, names) => {
      if (listError !== null) return giveUp(listError.message);
      if (!names.includes(APPLIED_FILE)) return done();
      readWholeFile(disk, APPLIED_FILE, FILE_BYTES_MAX, (error, bytes) => {
        if (error !== null) return giveUp(error.message);
        const body = bytes.subarray(HEAD_BYTES);
        if (!headOf(body).every((byte, at) => byte === bytes[at]))
          return giveUp("it is damaged, or of a later release");
        for (const [group, record] of recordsCodec.decode(body)) this.#records.set(group, record);
        done();
      });
    });
  }

  get(group: number): AppliedRecord | undefined {
    return this.#records.get(group);
  }

  set(group: number, record: AppliedRecord): void {
    this.#records.set(group, record);
    this.#saveSoon();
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
    const body = recordsCodec.encode([...this.#records]);
    this.#isChanged = false;
    this.#isWriting = true;
    replaceFile(disk, APPLIED_FILE, concatenate([headOf(body), body]), (error) => {
      if (error !== null && !this.#hasFailed)
        warn(`the file "${APPLIED_FILE}" cannot be written, so a replay would check fewer results: ${error.message}`);
      this.#isWriting = false;
      this.#hasFailed = error !== null;
      this.#isChanged ||= this.#hasFailed;
      done();
    });
  }
}

/** See "Applied" in FORMAT.md. */
function headOf(body: Uint8Array): Uint8Array {
  const view = new DataView(new ArrayBuffer(HEAD_BYTES));
  view.setUint32(0, crc32c(body), true);
  view.setUint32(4, FORMAT_VERSION, true);
  return new Uint8Array(view.buffer);
}
