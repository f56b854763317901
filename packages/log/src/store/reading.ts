import { QuorateError } from "@quorate/base";
import type { Block } from "../format/block.ts";
import type { BlockWaiter } from "./block-reader.ts";
import type { Part } from "../format/part.ts";

/** Work that needs blocks again after they have left the cache stops waiting after so many such attempts. */
const REPEATS_MAX = 8;
/** Two pieces of work could undo each other's progress for ever. */
const PROGRESS_MAX = 100_000;

/** What a {@link Reading} needs from its group. */
export interface ReadingOwner {
  /** Called when the blocks that the last attempt has requested are there. */
  onReady(): void;
  onUnreadable(part: Part, error: QuorateError): void;
}

/**
 * One piece of work that may wait for blocks: a prefetch, a query or a pull. It is attempted until it misses none. In
 * between, this holds the blocks that the last attempt has used or requested, so a small cache cannot starve it.
 */
export class Reading implements BlockWaiter {
  /** Whether the work is dropped, instead of blocking the process, if it cannot wait any more. */
  readonly isOptional: boolean;
  readonly #owner: ReadingOwner;
  #held = new Map<number, Block>();
  #heldBefore: ReadonlyMap<number, Block> | null = null;
  readonly #pending = new Set<number>();
  /** The blocks that any attempt has requested. */
  readonly #requested = new Set<number>();
  #usedBytes = 0;
  #pendingBytes = 0;
  #isRepeating = false;
  #repeats = 0;
  #progress = 0;

  constructor(isOptional: boolean, owner: ReadingOwner) {
    this.isOptional = isOptional;
    this.#owner = owner;
  }

  get isWaiting(): boolean {
    return this.#pending.size > 0;
  }

  get pendingCount(): number {
    return this.#pending.size;
  }

  /** Whether an earlier attempt has got blocks. */
  get hasBegun(): boolean {
    return (this.#heldBefore?.size ?? 0) > 0;
  }

  /** An attempt finds the blocks of the last one, but keeps only those that it uses. So a long scan does not hold all. */
  beginAttempt(): void {
    this.#heldBefore = this.#held;
    this.#held = new Map();
    this.#usedBytes = this.#pendingBytes = 0;
    if (this.#isRepeating) this.#repeats++;
    this.#isRepeating = false;
  }

  endAttempt(): void {
    this.#heldBefore = null;
  }

  /** A block that is needed again after this is needed for other rows. */
  noteProgress(): void {
    if (this.#requested.size === 0 || ++this.#progress > PROGRESS_MAX) return;
    this.#repeats = 0;
    this.#requested.clear();
  }

  find(id: number): Block | undefined {
    return this.#held.get(id) ?? this.#heldBefore?.get(id);
  }

  hold(id: number, block: Block): void {
    if (this.#held.has(id)) return;
    this.#held.set(id, block);
    this.#usedBytes += block.bytes.length;
  }

  isPending(id: number): boolean {
    return this.#pending.has(id);
  }

  /** `later`: the next attempt may request the block. `never`: no further attempt could succeed. */
  mayRequest(bytesMax: number): "now" | "later" | "never" {
    if (this.isWaiting && (2 * this.#pendingBytes >= bytesMax || this.#usedBytes >= bytesMax)) return "later";
    return this.#usedBytes >= bytesMax || this.#repeats > REPEATS_MAX ? "never" : "now";
  }

  expect(id: number, bytes: number): void {
    this.#pending.add(id);
    this.#pendingBytes += bytes;
    this.#isRepeating ||= this.#requested.has(id);
    this.#requested.add(id);
  }

  arrived(id: number, block: Block | QuorateError | null, part: Part): void {
    if (block instanceof QuorateError) this.#owner.onUnreadable(part, block);
    else if (block !== null) this.#held.set(id, block);
    if (this.#pending.delete(id) && !this.isWaiting) this.#owner.onReady();
  }
}
