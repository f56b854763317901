import type { FirstCall, IdempotentCall } from "../contract/idempotent-call.ts";

export interface MachineName {
  readonly text: string;
  readonly utf8: Uint8Array;
}

export type StoredCall = readonly [dueMs: number, ...FirstCall];

/** The first calls of a few hours (see `first-calls.ts`). No key of a machine is added twice. */
export interface Generation {
  /** The due times of its first and of its last call. */
  readonly firstDueMs: number;
  lastDueMs: number;
  /** The length of its pages in an image. */
  readonly bytes: number;
  /** The memory that it takes outside of the heap. */
  readonly bufferBytes: number;
  /** If so, further calls need a new generation. */
  readonly isFull: boolean;
  /** @param hash - that of the call's key, so that a lookup computes it once for all generations. */
  find(machine: MachineName, call: IdempotentCall, hash: number): StoredCall | undefined;
  add(machine: MachineName, call: IdempotentCall, hash: number, dueMs: number, outcome: Uint8Array): void;
  /** Returns its present pages, none of which is empty. Later calls do not change them. Takes constant time. */
  freeze(): Iterable<Uint8Array>;
  /**
   * Adds the next page of an image, and may keep its bytes.
   *
   * @throws TypeError if the page is damaged.
   */
  restorePage(page: Uint8Array): void;
}
