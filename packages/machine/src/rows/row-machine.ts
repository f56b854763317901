import type { Span } from "@quorate/ranges";
import type { RowTable } from "./row-table.ts";
import type { FrozenTable, RowFiles } from "./stored-rows.ts";

/**
 * A machine whose keys may be on disk. Its `prefetch` methods request the rows that a step will read. They change no
 * replicated state, and run no code of the application. A row that they omit costs time, but changes no result.
 */
export interface RowMachine {
  /** By names that never change. */
  readonly tables: Readonly<Record<string, RowTable>>;
  /** Called when the tables of a restored machine have their rows. */
  onRestored?(): void;
  /** For a salvage, on a machine with empty tables. It gets the rows of its first table, and derives the others. */
  refill?(): RowRefill;
  /** Called about once a second. Frees what has not been used for a while. */
  sweep?(): void;
  /** For the clock step at `logTimeMs`, when the date is at most `dateMs`, and for the next `dueMs`. */
  prefetchDue(logTimeMs: number, dateMs: number): void;
  /** May throw if the command is malformed, like `weighCommand`. */
  prefetchCommand(command: Uint8Array): void;
  prefetchSpan(span: Span, keysMax: number): void;
  /** For what `Shardable.stage` has returned. */
  prefetchChanges(changes: Uint8Array): void;
  prefetchImport(span: Span, exported: Uint8Array): void;
  /** Returns how many bytes of rows a command may have to read from disk. By default, too few to matter. */
  weighCommand?(command: Uint8Array): number;
  /** Like `Shardable.measure`, but it may guess the sizes of rows that are on disk. */
  estimate(span: Span, keysMax: number, bytesMax: number): { keys: number; bytes: number; end: string };
  /** How many keys one query may pass to `estimate` in all. */
  estimatedKeysMax(): number;
}

/** Takes the rows of a table of which some may be lost. */
export interface RowRefill {
  add(key: string, row: Uint8Array): void;
  /** Returns how many rows are accounted for: those that were added, and those that the machine could derive. */
  end(hasHoles: boolean): number;
  /** Names a key for an operator. */
  describe(key: string): string;
}

/** The state of a log at one moment, for a checkpoint. */
export interface RowCapture {
  /** All but the rows. Its `release` also releases the tables. */
  readonly image: { next(bytesMax: number): Uint8Array | null; release(): void };
  readonly tables: readonly FrozenTable[];
  /** Whether `tables` have all rows. If not, they must be merged with the files of the log. */
  readonly isComplete: boolean;
  /** Whether the log still has the files that it had at the capture, or newer ones. */
  readonly isCurrent: () => boolean;
  /** Offers the files of this checkpoint to the log, and returns whether it uses them. `isCurrent` must hold. */
  onSaved(files: RowFiles): boolean;
}

/** The tables of all machines of a log. */
export interface LogRows {
  readonly tables: readonly RowTable[];
  /** Whether all rows are in memory. */
  readonly isWhole: boolean;
  /** Requests the rows that a batch will read; with null, those that `Composite.dueMs` will. */
  prefetch(batch: Uint8Array | null): void;
  /** See `RowMachine.weighCommand`. Never throws. */
  weigh(machine: string, command: Uint8Array): number;
  /** @param mayDetach - lets a whole log, if most of its rows keep changing, do without files and the marks of changes. */
  capture(mayDetach: boolean): RowCapture;
  /** See `RowTable.detach`. */
  detach(): void;
  sweep(): void;
}

/** Hashes the changed rows of a frozen machine, for an audit. */
export interface RowSums {
  /** Returns the number of bytes that it has read: at least `bytesMax`, unless it has finished. */
  read(bytesMax: number): number;
  /** The totals of all tables; null until `read` has finished. */
  readonly totals: Uint8Array | null;
  release(): void;
}
