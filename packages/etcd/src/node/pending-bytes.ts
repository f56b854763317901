const NOTHING = Buffer.alloc(0);

/** The start of a message. It is copied, because a list of tiny chunks would keep many times their size in memory. */
export class PendingBytes {
  length = 0;
  #buffer: Buffer = NOTHING;

  add(chunk: Buffer): void {
    const length = this.length + chunk.length;
    if (length > this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer], Math.max(length, 2 * this.length));
    this.#buffer.set(chunk, this.length);
    this.length = length;
  }

  /** Returns and forgets the bytes, with `chunk` at their end. */
  takeWith(chunk: Buffer): Buffer {
    if (this.length === 0) return chunk;
    this.add(chunk);
    const all = this.#buffer.subarray(0, this.length);
    [this.#buffer, this.length] = [NOTHING, 0];
    return all;
  }
}
