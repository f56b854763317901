/** Reads and imports rooms that are larger than one message. */
import { crc32c, decodeWithMaps, encodeWithMaps, QuorateError } from "@quorate/base";
import type { RangeRouter } from "@quorate/client";
import type { AnswerPiece, RoomEdit, RoomEditResult, RoomUpload, RoomUploadResult } from "@quorate/keyed";
import type { Caller, ReadOptions, Reply } from "@quorate/machine";

/** Pieces are smaller if the nodes limit commands. */
const PIECE_BYTES_MAX = 1 << 20;
const PIECE_BYTES_MIN = 1 << 10;
const UPLOAD_ATTEMPTS_MAX = 5;

function isTooLarge(error: unknown): boolean {
  return error instanceof QuorateError && error.code === "TOO_LARGE" && error.outcome === "not-applied";
}

/** Returns a caller for a keyed machine that reads an answer in pieces if it is too large. */
export function withLargeAnswers(caller: Caller, router: () => RangeRouter): Caller {
  return {
    call: (machine, command, options) => caller.call(machine, command, options),
    watch: (machine, request, options) => caller.watch(machine, request, options),
    settle: (request, options) => caller.settle(request, options),
    session: (options) => caller.session(options),
    read: (machine, query, options = {}) =>
      caller.read(machine, query, options).catch((error: unknown) => {
        if (!isTooLarge(error)) throw error;
        return readPieces(caller, machine, decodeWithMaps(query) as object, router().limitTime(options));
      }),
  };
}

/** The reply has the revision of the first piece, at which the replica has computed the answer. */
async function readPieces(
  caller: Caller,
  machine: string,
  query: object,
  remaining: () => ReadOptions,
): Promise<Reply> {
  let whole: Reply | undefined;
  for (let next = [0, 0]; ;) {
    const reply = await caller.read(machine, encodeWithMaps({ ...query, piece: next }), remaining());
    const { offset, bytes, total, checksum } = decodeWithMaps(reply.bytes) as AnswerPiece;
    if (offset === 0) whole = { ...reply, bytes: new Uint8Array(total) };
    whole!.bytes.set(bytes, offset);
    if (offset + bytes.length === total) return whole!;
    next = [offset + bytes.length, checksum];
  }
}

/** Sends an edit, in pieces if it is too large for one command. */
export async function sendEdit(
  edit: RoomEdit,
  send: (command: RoomEdit | RoomUpload) => Promise<RoomUploadResult>,
): Promise<RoomEditResult> {
  try {
    return (await send(edit)) as RoomEditResult;
  } catch (error) {
    if (!isTooLarge(error) || edit.record === null) throw error;
  }
  const [state, ...facts] = edit.record;
  const common = {
    uploadRoom: edit.replaceRoom,
    overwrites: edit.overwrites,
    total: state.length,
    checksum: crc32c(state) >>> 0,
  };
  let pieceBytes = PIECE_BYTES_MAX;
  for (let offset = 0, attempts = 1; attempts <= UPLOAD_ATTEMPTS_MAX;) {
    try {
      const result = await send({ ...common, offset, record: [state.subarray(offset, offset + pieceBytes), ...facts] });
      if (result === "more") offset += pieceBytes;
      else if (result === "gap") [offset, attempts] = [0, attempts + 1];
      else return result;
    } catch (error) {
      if (!isTooLarge(error) || pieceBytes <= PIECE_BYTES_MIN) throw error;
      pieceBytes /= 2;
    }
  }
  const message = `room ${JSON.stringify(edit.replaceRoom)} has moved, or the session has ended, during each of ${UPLOAD_ATTEMPTS_MAX} uploads. Try again`;
  throw new QuorateError("OVERLOADED", message, { outcome: "not-applied" });
}
