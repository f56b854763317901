import type { Clock } from "@quorate/base";

/** How often to check whether a slow link has sent enough, in milliseconds. */
const CHECK_MS = 10;

/** A chunk that waits until the link to its peer has sent enough. */
interface WaitingChunk {
  readonly bytes: number;
  readonly send: () => void;
}

/** Options of a {@link ChunkQueue}. */
export interface ChunkQueueOptions {
  readonly clock: Clock;
  /** A node gets no further chunk while more than this many bytes are queued for it. */
  readonly queuedBytesMax: number;
  /** Returns how many bytes wait to be sent to `node`. */
  readonly queuedBytes: (node: number) => number;
}

/**
 * Chunks of snapshots that are ready to be sent. They wait here while too many bytes are queued for
 * their receiver. Otherwise, the snapshots of many groups would delay all other messages to a node
 * with a slow link.
 */
export class ChunkQueue {
  readonly #options: ChunkQueueOptions;
  /** The chunks for each node, in the order in which they will be sent. */
  readonly #waiting = new Map<number, WaitingChunk[]>();

  constructor(options: ChunkQueueOptions) {
    this.#options = options;
  }

  /** Calls `send` as soon as a chunk of `bytes` bytes may be sent to the node `to`. */
  add(to: number, bytes: number, send: () => void): void {
    const waiting = this.#waiting.get(to);
    if (waiting !== undefined) return void waiting.push({ bytes, send });
    this.#waiting.set(to, [{ bytes, send }]);
    this.#sendNext(to);
  }

  /** Drops all chunks. */
  clear(): void {
    this.#waiting.clear();
  }

  #sendNext(to: number): void {
    const { clock, queuedBytesMax, queuedBytes } = this.#options;
    const waiting = this.#waiting.get(to);
    if (waiting === undefined) return;
    // The transport counts the bytes only at the end of the turn.
    let bytesLeft = queuedBytesMax - queuedBytes(to);
    while (bytesLeft >= 0 && waiting.length > 0) {
      const { bytes, send } = waiting.shift()!;
      bytesLeft -= bytes;
      send();
    }
    if (waiting.length === 0) this.#waiting.delete(to);
    else clock.after(CHECK_MS, () => this.#sendNext(to));
  }
}
