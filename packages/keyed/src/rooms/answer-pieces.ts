import { cborWithMaps, crc32c, encodeAnswer, encodeWithMaps } from "@quorate/base";
import { type Soon, whenKnown } from "@quorate/machine";

/** The largest answer that can be read in pieces. */
const ANSWER_BYTES_MAX = 256 << 20;
/** So many answers are kept for their readers. A reader that gives up leaves its answer until others replace it. */
const KEPT_MAX = 4;

/** Asks for a piece of the encoded answer. `checksum` is that of the earlier pieces; 0 for the first. */
export type PieceRequest = readonly [offset: number, checksum: number];

/** If `checksum` is not the one asked for, the answer has changed, and `bytes` are the start of the new one. */
export interface AnswerPiece {
  readonly kind: "piece";
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly total: number;
  readonly checksum: number;
}

const anyValue = cborWithMaps((value) => value);

/**
 * Serves answers that are too large for one message. It keeps an answer while it is read, so that a
 * room that changes all the time can be read too. This is no replicated state.
 */
export class AnswerPieces {
  readonly #machine: string;
  readonly #pieceBytes: number;
  /** By checksum and query, so that a client gets only what it may ask for. */
  readonly #kept = new Map<string, Uint8Array>();

  constructor(machine: string, resultBytesMax: number) {
    this.#machine = machine;
    this.#pieceBytes = Math.ceil(resultBytesMax / 2);
  }

  read(query: unknown, [offset, checksum]: PieceRequest, answer: () => unknown): Soon<AnswerPiece> {
    const queryId = encodeWithMaps(query).join();
    const kept = offset === 0 ? undefined : this.#kept.get(`${checksum} ${queryId}`);
    if (kept !== undefined) return this.#cut(queryId, kept, offset, checksum);
    return whenKnown(answer(), (value) => {
      const whole = encodeAnswer(this.#machine, anyValue, value, ANSWER_BYTES_MAX);
      const present = crc32c(whole) >>> 0;
      return this.#cut(queryId, whole, present === checksum ? offset : 0, present);
    });
  }

  #cut(queryId: string, whole: Uint8Array, offset: number, checksum: number): AnswerPiece {
    const end = offset + this.#pieceBytes;
    this.#kept.delete(`${checksum} ${queryId}`);
    if (end < whole.length) this.#kept.set(`${checksum} ${queryId}`, whole);
    if (this.#kept.size > KEPT_MAX) this.#kept.delete(this.#kept.keys().next().value!);
    return { kind: "piece", offset, bytes: whole.subarray(offset, end), total: whole.length, checksum };
  }
}
