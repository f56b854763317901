/** A byte string, and where it belongs in an encoding that lacks it. */
export interface Gap {
  readonly position: number;
  readonly bytes: Uint8Array;
}

/** An encoded tuple whose large byte strings are still where the caller has them (see `encodeTupleInParts`). */
export class TupleParts {
  readonly length: number;
  readonly #rest: Uint8Array;
  readonly #gaps: readonly Gap[];

  constructor(rest: Uint8Array, gaps: readonly Gap[]) {
    this.#rest = rest;
    this.#gaps = gaps;
    this.length = gaps.reduce((sum, { bytes }) => sum + bytes.length, rest.length);
  }

  /** Writes the whole encoding. Throws `TypeError` if one of the byte strings was freed. */
  copyTo(target: Uint8Array, start: number): void {
    let at = start;
    let copiedTo = 0;
    for (const { position, bytes } of this.#gaps) {
      target.set(this.#rest.subarray(copiedTo, position), at);
      at += position - copiedTo;
      target.set(bytes, at);
      at += bytes.length;
      copiedTo = position;
    }
    target.set(this.#rest.subarray(copiedTo), at);
  }
}
