const utf8Encoder = new TextEncoder();
const utf8Decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Writes fields one after the other into a growing buffer. Integers are encoded as LEB128: 7 bits
 * per byte, lowest bits first.
 */
export class ByteWriter {
  #bytes: Uint8Array;
  #view: DataView;
  #length = 0;

  constructor(expectedBytes: number = 4096) {
    this.#bytes = new Uint8Array(expectedBytes);
    this.#view = new DataView(this.#bytes.buffer);
  }

  get length(): number {
    return this.#length;
  }

  /** Returns the written bytes. The array is valid until the next write. */
  getWritten(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  clear(): void {
    this.#length = 0;
  }

  /** Writes an integer from 0 to 2^53 − 1. */
  writeInteger(value: number): void {
    this.#reserve(8);
    const bytes = this.#bytes;
    let rest = value;
    let at = this.#length;
    for (; rest > 0x7fffffff; rest = Math.floor(rest / 0x80)) bytes[at++] = (rest % 0x80) | 0x80;
    for (; rest > 0x7f; rest >>>= 7) bytes[at++] = (rest & 0x7f) | 0x80;
    bytes[at++] = rest;
    this.#length = at;
  }

  writeFloat(value: number): void {
    this.#reserve(8);
    this.#view.setFloat64(this.#length, value);
    this.#length += 8;
  }

  writeBytes(value: Uint8Array): void {
    this.writeInteger(value.length);
    this.#reserve(value.length);
    this.#bytes.set(value, this.#length);
    this.#length += value.length;
  }

  writeText(value: string): void {
    // A length below 128 takes one byte.
    if (value.length >= 0x80 || !this.#writeAscii(value)) this.writeBytes(utf8Encoder.encode(value));
  }

  /**
   * Writes a text that is pure ASCII. Returns false for any other text, and leaves `length`
   * unchanged.
   */
  #writeAscii(value: string): boolean {
    this.#reserve(value.length + 1);
    const bytes = this.#bytes;
    const from = this.#length + 1;
    for (let index = 0; index < value.length; index++) {
      const unit = value.charCodeAt(index);
      if (unit > 0x7f) return false;
      bytes[from + index] = unit;
    }
    bytes[this.#length] = value.length;
    this.#length = from + value.length;
    return true;
  }

  #reserve(more: number): void {
    if (this.#length + more <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(this.#bytes.length * 2, this.#length + more));
    grown.set(this.getWritten());
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }
}

/** Thrown by `ByteReader` if a field continues beyond the bytes that are available. */
export class MoreBytesNeeded extends Error {}

/**
 * Reads fields that `ByteWriter` wrote. Throws `MoreBytesNeeded` if the bytes end within a field,
 * and `RangeError` for an integer of 2^53 or more.
 */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #position = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  get position(): number {
    return this.#position;
  }

  readInteger(): number {
    let value = 0;
    for (let scale = 1; scale <= 2 ** 49; scale *= 0x80) {
      this.#requireBytes(1);
      const byte = this.#bytes[this.#position++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) break;
        return value;
      }
    }
    throw new RangeError("an integer beyond 2^53");
  }

  readFloat(): number {
    this.#requireBytes(8);
    const value = this.#view.getFloat64(this.#position);
    this.#position += 8;
    return value;
  }

  /** Returns a copy, so that a small value does not keep the whole input buffer in memory. */
  readBytes(): Uint8Array {
    return this.#readLengthPrefixed().slice();
  }

  readText(): string {
    return utf8Decoder.decode(this.#readLengthPrefixed());
  }

  #readLengthPrefixed(): Uint8Array {
    const length = this.readInteger();
    this.#requireBytes(length);
    const part = this.#bytes.subarray(this.#position, this.#position + length);
    this.#position += length;
    return part;
  }

  #requireBytes(count: number): void {
    if (this.#position + count > this.#bytes.length) throw new MoreBytesNeeded();
  }
}
