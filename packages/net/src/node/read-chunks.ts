import { freeBytes, LARGE_BYTES_MIN } from "@quorate/base";

/**
 * Frees the chunks that Node has read from one connection, once `ws` needs them no more. Node allocates a buffer for each
 * read, and offers `onread` only for connections that it dials.
 *
 * `ws` parses each chunk before `add` is called. So if a message has ended in a chunk, all earlier chunks are consumed.
 * That chunk itself may hold the start of the next message.
 */
export class ReadChunks {
  #chunks: Uint8Array[] = [];
  #hasMessageEnded = false;

  messageEnded(): void {
    this.#hasMessageEnded = true;
  }

  add(chunk: Uint8Array): void {
    if (this.#hasMessageEnded && this.#chunks.length > 0) {
      for (const earlier of this.#chunks) freeBytes(earlier);
      this.forget();
    }
    this.#hasMessageEnded = false;
    if (chunk.length >= LARGE_BYTES_MIN.value) this.#chunks.push(chunk);
  }

  /** Leaves the chunks to the garbage collector. Otherwise a flood of frames that are not messages would pile up here. */
  forget(): void {
    if (this.#chunks.length > 0) this.#chunks = [];
  }
}
