import { checkBytes, checkInt, checkList, checkText, checkTuple, concatenate, type Check } from "@quorate/base";
import { KEY_LENGTH_MAX } from "./definition.ts";
import { checkRoomEdit, type RoomEdit, type RoomEditResult, type RoomRecord } from "./room-edits.ts";

/**
 * A {@link RoomEdit} whose state is too large for one command. Its record has the piece of the state at
 * `offset`. The last piece replaces the room.
 */
export interface RoomUpload {
  readonly uploadRoom: string;
  readonly record: RoomRecord;
  readonly overwrites: boolean;
  readonly offset: number;
  /** The size and the checksum of the whole state. */
  readonly total: number;
  readonly checksum: number;
}

/** `more`: send the next piece. `gap`: start again, because the session has ended or the room has moved. */
export type RoomUploadResult = RoomEditResult | "more" | "gap";

/** A piece of a run record that is too large for a command. The leader sends it with the empty key, and no session. */
export interface RunRecordPiece {
  /** The id of the run record; 0 deletes all that are kept. The key is stored, so it must not change. */
  readonly outcomePiece: number;
  readonly bytes: Uint8Array;
}

/** The pieces that have arrived. Run records have session 0, and their id as checksum. */
export type OpenUpload = readonly [session: number, key: string, checksum: number, pieces: readonly Uint8Array[]];

const checkNatural = checkInt(0, Number.MAX_SAFE_INTEGER);

export const checkOpenUploads: Check<readonly OpenUpload[]> = checkList(
  checkTuple(checkNatural, checkText(KEY_LENGTH_MAX), checkNatural, checkList(checkBytes(Infinity), Infinity)),
  Infinity,
);

export function isRoomUpload(command: unknown): command is RoomUpload {
  return typeof command === "object" && command !== null && "uploadRoom" in command;
}

export function checkRoomUpload(upload: RoomUpload): RoomUpload {
  const { replaceRoom, record, overwrites } = checkRoomEdit({ ...upload, replaceRoom: upload.uploadRoom });
  const [offset, total, checksum] = [
    checkNatural(upload.offset),
    checkNatural(upload.total),
    checkNatural(upload.checksum),
  ];
  if (record === null || offset + record[0].length > total) throw new TypeError("expected a piece of the state");
  return { uploadRoom: replaceRoom, record, overwrites, offset, total, checksum };
}

export function isRunRecordPiece(command: unknown): command is RunRecordPiece {
  if (typeof command !== "object" || command === null || !("outcomePiece" in command)) return false;
  // In stored entries, a command with further fields is of another kind.
  return Object.keys(command).length === 2 && "bytes" in command;
}

export function checkRunRecordPiece(command: unknown): RunRecordPiece {
  const { outcomePiece, bytes } = command as RunRecordPiece;
  return { outcomePiece: checkNatural(outcomePiece), bytes: checkBytes(Infinity)(bytes) };
}

/** Collects the pieces of imports. They are replicated state, and go when their session ends. */
export class RoomUploads {
  /** Replaced at each change, so that images can keep it. */
  open: readonly OpenUpload[];

  constructor(open: readonly OpenUpload[]) {
    this.open = open;
  }

  /** Calls `edit` after the last piece. If that throws, nothing has changed. */
  add(session: number, upload: RoomUpload, edit: (edit: RoomEdit) => RoomEditResult): RoomUploadResult {
    const {
      uploadRoom: key,
      record: [piece, ...facts],
      overwrites,
      offset,
      total,
      checksum,
    } = upload;
    const earlier = this.#find(session, upload);
    const pieces = offset === 0 ? [] : (earlier?.[3] ?? []);
    if (pieces.reduce((sum, { length }) => sum + length, 0) !== offset) return "gap";
    const isLast = offset + piece.length === total;
    const result = isLast
      ? edit({ replaceRoom: key, record: [concatenate([...pieces, piece]), ...facts], overwrites })
      : "more";
    const others = this.open.filter((each) => each !== earlier);
    this.open = isLast ? others : [...others, [session, key, checksum, [...pieces, piece]]];
    return result;
  }

  /** Returns the state that `upload` would complete; null if it is not the last piece. */
  peekWhole(session: number, upload: RoomUpload): Uint8Array | null {
    const [piece] = upload.record;
    if (upload.offset + piece.length !== upload.total) return null;
    const pieces = upload.offset === 0 ? [] : (this.#find(session, upload)?.[3] ?? []);
    return concatenate([...pieces, piece]);
  }

  #find(session: number, { uploadRoom, checksum }: RoomUpload): OpenUpload | undefined {
    return this.open.find((each) => each[0] === session && each[1] === uploadRoom && each[2] === checksum);
  }

  addRunRecordPiece({ outcomePiece: id, bytes }: RunRecordPiece): void {
    if (id === 0) return this.sessionEnded(0);
    const earlier = this.#findRunRecord(id);
    this.open = [...this.open.filter((each) => each !== earlier), [0, "", id, [...(earlier?.[3] ?? []), bytes]]];
  }

  /** Returns the pieces that have arrived. A piece may be missing or repeated, so the caller must check the whole. */
  joinRunRecord(id: number): Uint8Array {
    return concatenate(this.#findRunRecord(id)?.[3] ?? []);
  }

  #findRunRecord(id: number): OpenUpload | undefined {
    return this.open.find(([session, , checksum]) => session === 0 && checksum === id);
  }

  sessionEnded(session: number): void {
    if (this.open.length > 0) this.open = this.open.filter(([owner]) => owner !== session);
  }
}
