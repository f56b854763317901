import { CAUTIOUS_PIECES, EXTRA_MS_MAX, mayGrow } from "../transport/send-window.ts";

const GROWTH_MAX = 8;
const GROWN_BYTES_MAX = 2 * 1024 * 1024;

/**
 * Chooses the size of the chunks that a client downloads. It requests one chunk per round trip, so between
 * distant sites, the size bounds the rate. It grows as long as larger chunks take hardly any longer.
 */
export class ChunkSize {
  bytes: number;
  readonly #bytesMin: number;
  readonly #bytesMax: number;
  /** Where the last chunk ends, and when it was sent. */
  #sentTo = -1;
  #sentMs = 0;
  #fastestMs = Infinity;
  #cautiousChunks = 0;

  constructor(chunkBytes: number) {
    this.bytes = chunkBytes;
    this.#bytesMin = chunkBytes;
    this.#bytesMax = Math.max(chunkBytes, Math.min(GROWN_BYTES_MAX, GROWTH_MAX * chunkBytes));
  }

  onSent(end: number, nowMs: number): void {
    this.#sentTo = end;
    this.#sentMs = nowMs;
  }

  onRequest(position: number, nowMs: number): void {
    if (this.#sentTo < 0) return;
    // A repeated request means that the last chunk is lost or late.
    const roundMs = position === this.#sentTo ? nowMs - this.#sentMs : Infinity;
    this.#fastestMs = Math.min(this.#fastestMs, roundMs);
    const extraMs = roundMs === Infinity ? Infinity : roundMs - this.#fastestMs;
    if (extraMs > EXTRA_MS_MAX) {
      this.bytes = Math.max(this.#bytesMin, Math.floor(this.bytes / 2));
      this.#cautiousChunks = CAUTIOUS_PIECES;
    } else if (this.#cautiousChunks > 0) this.#cautiousChunks--;
    else if (mayGrow(roundMs, this.#fastestMs)) this.bytes = Math.min(this.#bytesMax, 2 * this.bytes);
  }
}
