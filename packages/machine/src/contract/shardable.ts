import type { Span } from "@quorate/ranges";
import type { RowMachine } from "../rows/row-machine.ts";
import type { At, Shape } from "./shape.ts";

/** Routing keys that a command uses. */
export interface Access {
  readonly span: Span;
  readonly writes: boolean;
  /** Only for keyspaces: many transactions write these keys without a conflict, so one that aborts does not claim them. */
  readonly isShared?: boolean;
}

/** Where a span went: the group, and the revision of the step that imported it there. */
export interface Forward {
  readonly group: number;
  readonly revision: number;
}

export interface Measured {
  readonly keys: number;
  /** An estimate, which may differ between replicas. */
  readonly bytes: number;
  /** The highest revision at which one of the keys has changed; 0 without keys. */
  readonly revision: number;
  /** The keys below this bound were measured. It is above the start of the span, and a range may begin there. */
  readonly end: string;
}

/** A state whose changes are not visible yet. */
export interface Draft<S extends Shape> {
  /** Checks all limits, and aborts the transaction by `refuse`. Later commands see the changes. */
  apply(command: S["command"]): S["result"];
  /** Called after the last command. Returns the keys that the machine has used beyond `spansOfCommand`. */
  finish?(): readonly Access[];
}

/** The methods of a machine that only `quorate.ranges` calls. */
export interface Shardable<S extends Shape> {
  /**
   * Calls `run`, which applies commands to a draft of the state, and returns their changes. The state
   * stays as it was, also if `run` throws.
   */
  stage(at: At, run: (draft: Draft<S>) => void): Uint8Array;
  /** Applies what `stage` returned, perhaps under an older version, at `at.revision`. Must not fail. */
  commit(changes: Uint8Array, at: At): void;
  /** Whether a timer or the end of a session is due in `span`, reserved or not. */
  isOverdue(span: Span, logTimeMs: number): boolean;
  /** Whether a transaction that has read `span` must wait. It is only for deployed rooms and keyspaces. */
  blocksReader?(span: Span): boolean;
  /** Stops at the first possible bound at which it has found `keysMax` keys or `bytesMax` bytes. */
  measure(span: Span, keysMax: number, bytesMax: number): Measured;
  /** Estimates the size of all keys, in constant time. */
  size(): Pick<Measured, "keys" | "bytes">;
  /** Returns the first part of `span` that has keys with living sessions; null if there is none. */
  findPinned?(span: Span): Span | null;
  /** Encodes a reserved span. Runs outside of steps; `at` describes the step that reserved it. */
  exportSpan(span: Span, at: At): Uint8Array;
  /** Adds all keys of an export or, if it throws, none. `at.revision` is above all revisions of the source. */
  importSpan(span: Span, exported: Uint8Array, at: At): void;
  /** Deletes the keys of a span that another group owns now. Must not fail. */
  dropSpan(span: Span, forward: Forward, at: At): void;
  /** Rooms and keyspaces have this, and so may be larger than the memory. It is not for other machines. */
  readonly rows?: RowMachine;
}

/** What rooms and keyspaces offer besides `Shardable`. */
export interface Preparing<S extends Shape> {
  /**
   * Like `stage`, but the changes stay objects. Returns the function that commits them, which is called in the same
   * step or never. It must leave the state that `commit` would leave.
   */
  prepare(at: At, run: (draft: Draft<S>) => void): () => void;
}

/**
 * What a machine may know about the keys that its log owns. All keys are routing keys. The methods for
 * queries throw `WRONG_GROUP`, or an error that makes the read wait: do not catch them.
 */
export interface OwnedRanges {
  /** False if `isReserved` is false for all keys. */
  readonly hasReserved: boolean;
  /** A reserved key must not change: `dueMs`, `dueMsFor`, `advance` and `sessionEnded` skip it. */
  isReserved(machine: string, key: string): boolean;
  owns(machine: string, span: Span): boolean;
  /** Whether a move has reserved a part of `span`. */
  isLeaving(machine: string, span: Span): boolean;
  requireOwned(machine: string, span: Span): void;
  /** For `apply`: throws if the command must wait for owned keys that `spansOfCommand` could not name. Undo it then. */
  requireAdmitted(machine: string, accesses: readonly Access[], at: At): void;
  /** For queries: throws unless all of `span` can be read now. */
  requireReadable(machine: string, span: Span): void;
  /**
   * For queries: returns the longest start of `span` (its end, if `descending`) that is owned and can be
   * read now. Throws if that is empty.
   */
  clipToReadable(machine: string, span: Span, descending: boolean): Span;
  /** For queries: returns the spans that overlap `span`, and need `requireReadable`. Throws unless it is owned. */
  listBlocked(machine: string, span: Span): readonly Span[];
}
