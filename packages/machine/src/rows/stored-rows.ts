/** What machines, logs and hosts need from each other to keep rows on disk (rules 54 to 58). */
import { QuorateError } from "@quorate/base";
import type { Span } from "@quorate/ranges";
import type { RowTotals } from "./row-bytes.ts";

export type Row = readonly [key: string, value: Uint8Array];
export type RowOrTombstone = readonly [key: string, value: Uint8Array | null];

/** Thrown by `RowFiles` for a block that is on its way into memory, or damaged. No machine may turn it into a result. */
export const ROWS_MISSING: QuorateError = new QuorateError(
  "OVERLOADED",
  "the data could not be read from disk in time: try again",
  {
    outcome: "not-applied",
    innerReason: "rows-missing",
  },
);

/** A step has needed a row that cannot be read. The state is torn, and the calls from `callIndex` on have no result. */
export class UnreadableRows extends QuorateError {
  readonly callIndex: number;

  constructor(failure: QuorateError, callIndex: number) {
    const code = failure.code === "OVERLOADED" ? failure.code : "LOG_CORRUPT";
    super(code, failure.message, { outcome: "unknown", detail: failure.detail, cause: failure });
    this.callIndex = callIndex;
  }
}

/** The rows of a log as they were at a checkpoint. The values are views, and an empty `end` of a span is no bound. */
export interface RowFiles {
  /** Why a block could not be read; null if all could. A step that has needed it has no valid results. */
  readonly failure: QuorateError | null;
  totalsOf(table: string): RowTotals;
  get(table: string, key: string): Uint8Array | null;
  /** Yields tombstones too, so that the caller can note how far it has got if a block is missing. */
  scan(table: string, span: Span, descending: boolean): Iterable<RowOrTombstone>;
  /** Yields all rows past the cache. Damage makes it throw, and has no other effect. */
  scanAside(table: string): Iterable<RowOrTombstone>;
  /** Returns the size of the rows in `span`, rounded down. Reads nothing. */
  weigh(table: string, span: Span): number;
  /**
   * Returns where the first `bytesMax` of the rows in `span` end, or a little more, and their rough size. Reads nothing.
   * Null if `span` has too few rows for a guess.
   */
  divide(table: string, span: Span, bytesMax: number): { readonly end: string; readonly bytes: number } | null;
  /** Lets `read` request its missing blocks. Does nothing in a step, which cannot wait for them. */
  prefetch(read: () => unknown): void;
  /** Returns false if `read` has stopped at a missing block. */
  attempt(read: () => unknown): boolean;
  /** Requests the next few MiB of a long scan. Each wait takes a turn of the event loop, which is long on a busy node. */
  readAhead(table: string, from: string): void;
  /** Says that the next attempt of the present work will not need the blocks that it has read so far. */
  noteProgress(): void;
}

/** The rows that a table has in memory at one moment. */
export interface FrozenRows {
  /** In ascending order. */
  keys(): Iterable<string>;
  /** Returns a view, which is valid until the next call or step. */
  encode(key: string): Uint8Array | undefined;
  /** Both at once, if that is faster. */
  rows?(): Iterable<Row>;
  release(): void;
}

/** A table at one moment: the rows that its files may lack, and the totals of all others. */
export interface FrozenTable {
  readonly name: string;
  readonly unchanged: Readonly<RowTotals>;
  /** An estimate of the size of `changes`. */
  readonly changedBytes: number;
  /** Whether the changes include a slice that a move has imported. */
  readonly hasImported?: boolean;
  /** In ascending order. Null deletes the row. Each value is valid until the next one, or the next step. */
  changes(): Iterable<readonly [key: string, value: Uint8Array | null]>;
  release(): void;
}
