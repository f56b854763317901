import { crc32c, type QuorateError } from "@quorate/base";
import type { DiskFile, Done } from "../disk/disk.ts";
import { logCorrupt, logNewer } from "../errors.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { type ReadableFile, readSnapshotFile } from "./snapshot-file.ts";

/**
 * Description of a saved snapshot. It is stored behind the snapshot, in the same file. A file may have
 * several snapshots, each of another group.
 */
export interface SavedNote {
  /** Name of the cluster. The snapshot itself only has a hash of it. */
  readonly cluster: string;
  /**
   * The node that the snapshot was taken from. If it was made from several data folders: the node
   * with the latest entries.
   */
  readonly node: number;
  /** Time of saving, by the clock of the machine that saved it; ISO 8601. */
  readonly savedAt: string;
  /** Size of the snapshot in bytes, without this note. */
  readonly bytes: number;
  /**
   * The last slot up to which the snapshot certainly has the chosen entries. Later entries in it
   * may only have been accepted. So other nodes may have different entries in these slots. 0 means
   * that everything in the snapshot was chosen.
   */
  readonly chosenTo: number;
  /** The position of the snapshot in the file: 1 for the first one. */
  readonly part: number;
  /** How many snapshots the file has. */
  readonly parts: number;
  /** Present if the group was not saved. The note then follows no snapshot: `bytes` is 0. */
  readonly missing?: MissingGroup;
}

/** A keyed group that a partial backup lacks. */
export interface MissingGroup {
  readonly group: number;
  /** The error with which the group has failed, for people. */
  readonly reason: string;
  /** The routing keys that it owned, as far as the other groups knew. `end` is not in a range. */
  readonly ranges: readonly { readonly machine: string; readonly from: string; readonly end: string }[];
}

/** A snapshot in a file that was not read yet. */
export interface SavedPart {
  readonly note: SavedNote;
  /** Where the snapshot begins in the file. */
  readonly offset: number;
}

/** Result of reading a whole saved snapshot. */
export interface SavedSnapshot {
  readonly note: SavedNote;
  readonly head: SnapshotHead;
}

const FIRST_LINE_START = "quorate snapshot ";
/**
 * The newest format version that this code reads. It writes the lowest that it can, so that older releases can read
 * the file: 1 if that has only one snapshot, and 3 only for a missing group, which they must not overlook.
 */
const SAVED_VERSION = 3;
/**
 * The last line of the file: the length in bytes of the two lines before it, and their CRC-32C.
 * Both are hexadecimal.
 */
const LAST_LINE = /^(?<length>[0-9a-f]{8}) (?<checksum>[0-9a-f]{8})\n$/;
const LAST_LINE_BYTES = 18;
/** Only the ranges of a missing group make a note longer than the first read. */
const FIRST_READ_BYTES = 64 * 1024;
const NOTE_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Encodes the note as three lines: `quorate snapshot` and the version, the fields as JSON, and the
 * last line with length and checksum. The note must directly follow its snapshot in the file.
 *
 * @param paddingBytes - the number of spaces after the JSON.
 */
export function encodeSavedNote(note: SavedNote, paddingBytes: number = 0): Uint8Array {
  const { cluster, node, savedAt, bytes, chosenTo, part, parts, missing } = note;
  const fields = { cluster, node, savedAt, bytes, chosenTo, ...(parts === 1 ? {} : { part, parts }), missing };
  const version = missing !== undefined ? 3 : parts > 1 ? 2 : 1;
  const body = `${FIRST_LINE_START}${version}\n${JSON.stringify(fields)}${" ".repeat(paddingBytes)}\n`;
  const encoded = new TextEncoder().encode(body);
  return new TextEncoder().encode(`${body}${hex(encoded.length)} ${hex(crc32c(encoded))}\n`);
}

/**
 * Reads the notes of all snapshots in a file, and checks that none is missing. `done` gets them in
 * their order in the file.
 *
 * Errors: `LOG_CORRUPT`, whose details contain the offset of the damage; `LOG_NEWER`.
 */
export function readSavedNotes(file: DiskFile, done: Done<readonly SavedPart[]>): void {
  const parts: SavedPart[] = [];
  const fail = (error: QuorateError): void => {
    done(error, undefined as never);
  };
  // Each note says how long its snapshot is. So the notes are found from the end of the file.
  const readBefore = (end: number): void => {
    readNote(file, end, (error, part) => {
      if (error !== null) return fail(error);
      const next = parts[0];
      const { note, offset } = part;
      const isExpected =
        next === undefined
          ? note.part === note.parts
          : note.part === next.note.part - 1 && note.parts === next.note.parts;
      if (!isExpected || (note.part === 1) !== (offset === 0)) {
        const why = `snapshot ${note.part} of ${note.parts} does not belong here: others are missing`;
        return fail(logCorrupt(file.path, offset, why));
      }
      parts.unshift(part);
      if (offset === 0) done(null, parts);
      else readBefore(offset);
    });
  };
  readBefore(file.bytes);
}

/**
 * Reads and checks one saved snapshot. `push` gets the state of the machines (the image) in chunks,
 * unless it is null. Discard the chunks unless `done` reports success, because a later part of the snapshot may be
 * damaged.
 *
 * Errors: `LOG_CORRUPT`, whose details contain the offset of the damage in the snapshot; `LOG_NEWER`.
 */
export function readSavedSnapshot(
  file: DiskFile,
  { note, offset }: SavedPart,
  push: ((chunk: Uint8Array) => void) | null,
  done: Done<SavedSnapshot>,
): void {
  const path = note.parts === 1 ? file.path : `snapshot ${note.part} of ${note.parts} in ${file.path}`;
  readSnapshotFile(partOf(file, path, offset, note.bytes), note.cluster, push, (error, head) => {
    if (error === null) done(null, { note, head });
    else done(error, undefined as never);
  });
}

/** Reads the note that ends at `end`. */
function readNote(file: DiskFile, end: number, done: Done<SavedPart>, readBytes: number = FIRST_READ_BYTES): void {
  const reportDamage = (offset: number, why: string): void => {
    done(logCorrupt(file.path, offset, why), undefined as never);
  };
  const tailOffset = Math.max(0, end - readBytes);
  file.read(tailOffset, end - tailOffset, (error, tail) => {
    if (error !== null) return done(error, undefined as never);
    const bodyEnd = tail.length - LAST_LINE_BYTES;
    const lastLine = LAST_LINE.exec(new TextDecoder().decode(tail.subarray(Math.max(0, bodyEnd))));
    const length = Number.parseInt(lastLine?.groups?.["length"] ?? "", 16);
    if (length > bodyEnd && tailOffset > 0 && length <= NOTE_BYTES_MAX && readBytes === FIRST_READ_BYTES)
      return readNote(file, end, done, length + LAST_LINE_BYTES);
    if (!(length <= bodyEnd)) {
      return reportDamage(
        Math.max(0, end - LAST_LINE_BYTES),
        "it does not end like a saved snapshot: it was cut short, or is something else",
      );
    }
    const body = tail.subarray(bodyEnd - length, bodyEnd);
    const noteOffset = tailOffset + bodyEnd - length;
    if (hex(crc32c(body)) !== lastLine?.groups?.["checksum"]) return reportDamage(noteOffset, "its note is damaged");
    const [first, fields] = new TextDecoder().decode(body).split("\n");
    const version =
      first?.startsWith(FIRST_LINE_START) === true ? Number(first.slice(FIRST_LINE_START.length)) : Number.NaN;
    if (version > SAVED_VERSION) return done(logNewer(file.path, version, SAVED_VERSION), undefined as never);
    const note = version >= 1 ? parseNote(fields ?? "") : null;
    if (note === null || note.bytes > noteOffset)
      return reportDamage(noteOffset, "its note is none of a saved snapshot");
    done(null, { note, offset: noteOffset - note.bytes });
  });
}

function parseNote(fields: string): SavedNote | null {
  let value: unknown;
  try {
    value = JSON.parse(fields);
  } catch {
    return null; // the caller reports where and why
  }
  const {
    cluster,
    node,
    savedAt,
    bytes,
    chosenTo,
    part = 1,
    parts = 1,
    missing,
  } = (value ?? {}) as Record<string, unknown>;
  if (typeof cluster !== "string" || typeof node !== "number" || typeof savedAt !== "string") return null;
  if (typeof bytes !== "number" || typeof chosenTo !== "number") return null;
  if (typeof part !== "number" || typeof parts !== "number") return null;
  const note = { cluster, node, savedAt, bytes, chosenTo, part, parts };
  if (missing === undefined) return note;
  // The snapshots are in the order of their groups, and the first is never missing.
  return isMissingGroup(missing) && missing.group === part && part > 1 && bytes === 0 ? { ...note, missing } : null;
}

function isMissingGroup(value: unknown): value is MissingGroup {
  const { reason, ranges } = (value ?? {}) as Record<string, unknown>;
  const isRange = (range: Record<string, unknown> | null): boolean =>
    ["machine", "from", "end"].every((name) => typeof range?.[name] === "string");
  return typeof reason === "string" && Array.isArray(ranges) && ranges.every(isRange);
}

/** Returns a view of `bytes` bytes of a file, from `offset` on, for reading. */
function partOf(file: DiskFile, path: string, offset: number, bytes: number): ReadableFile {
  return {
    path,
    bytes,
    read: (position, length, done) =>
      file.read(offset + position, Math.max(0, Math.min(length, bytes - position)), done),
  };
}

function hex(value: number): string {
  return value.toString(16).padStart(8, "0");
}
