/** The bytes of a stream that a decoder has not used yet. It joins chunks only on demand, so a large message costs linear time. */
export class ByteQueue {
  /** The number of bytes that were taken. */
  offset = 0;
  length = 0;
  #chunks: Buffer[] = [];

  push(bytes: Uint8Array): void {
    this.#chunks.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
    this.length += bytes.length;
  }

  /** Returns at least `count` bytes, or all. */
  peek(count: number): Buffer {
    if ((this.#chunks[0]?.length ?? -1) < count) this.#chunks = [Buffer.concat(this.#chunks)];
    return this.#chunks[0]!;
  }

  take(count: number): Buffer {
    const first = this.peek(count);
    if (first.length === count) this.#chunks.shift();
    else this.#chunks[0] = first.subarray(count);
    this.offset += count;
    this.length -= count;
    return first.subarray(0, count);
  }
}
