import type { AsyncClosable } from "@quorate/base";
import type { CallOptions, Transactional } from "@quorate/machine";

/** One entry of a log. */
export interface LogEntry<Value = unknown> {
  /** 1 for the first entry, and one more for each further one. */
  readonly index: number;
  /** Names this very entry, also after a restore has given its index to another one. Store it to go on later. */
  readonly position: string;
  readonly value: Value;
}

export interface LogReadOptions extends CallOptions {
  /** An index or a position. By default, reading begins at the oldest entry that is left. */
  readonly after?: number | string;
  /** The default is 1,000. A page may have fewer entries although more follow. */
  readonly limit?: number;
}

/** A log within `transact`. */
export interface LogInTransaction<Value> {
  /** Returns the index that the entry has if the transaction commits. You must await it. */
  append(value: Value): Promise<number>;
}

/** A list of values that grows at its end, and that all readers see in the same order. */
export interface ReplicatedLog<Value = unknown> extends Transactional<never, never, LogInTransaction<Value>> {
  readonly name: string;
  /** Returns the index of the new entry. The appends of one connection keep their order, also if you do not wait. */
  append(value: Value, options?: CallOptions): Promise<number>;
  /**
   * Returns the next entries; none at the end of the log.
   *
   * @throws QuorateError `TRIMMED`, `LOG_CHANGED`, or `BAD_OPTION` for an index beyond the end.
   */
  read(options?: LogReadOptions): Promise<readonly LogEntry<Value>[]>;
  /** Yields all further entries in batches, until the signal aborts. It waits out outages, and throws like `read`. */
  follow(options?: Pick<LogReadOptions, "after" | "signal">): AsyncIterable<readonly LogEntry<Value>[]>;
  /** Names the last entry. An empty log has the index 0. */
  end(options?: CallOptions): Promise<{ readonly index: number; readonly position: string }>;
  /** Deletes the entries before an index or a position, in steps. The time limit applies to each. A trim may be repeated. */
  trim(before: number | string, options?: CallOptions): Promise<void>;
}

/** The bytes of a snapshot, for instance a readable stream. Text is encoded as UTF-8. */
export type StoreSnapshot = Uint8Array | string | Iterable<Uint8Array | string> | AsyncIterable<Uint8Array | string>;

/** Your data, as `replicate` needs it. One method is called at a time. */
export interface ReplicatedStore<Command = unknown, Result = unknown> {
  /** Returns the position that `apply` has saved last; an empty text for a new store. */
  open(): string | Promise<string>;
  /**
   * Applies commands deterministically, and returns one result for each. It must save the last position atomically with
   * the changes. If it throws, this replica halts.
   */
  apply(entries: readonly LogEntry<Command>[]): readonly Result[] | void | Promise<readonly Result[] | void>;
  /** Called once when the replica ends, also after a failure. */
  close?(): unknown;
  /** Returns the data and the position as they are now. `apply` resumes once the first 256 KiB are read. */
  save?(): StoreSnapshot | Promise<StoreSnapshot>;
  /** Replaces the data and the position by what `save` has returned. If the stream throws, the store must stay as it was. */
  load?(stream: AsyncIterable<Uint8Array>): unknown;
  /** Returns a hash of the data, for `compare`. */
  digest?(): string | Promise<string>;
}

export interface ReplicateOptions {
  /** A snapshot is due when the entries since the last one exceed both this and that snapshot. The default is 64 MiB. */
  readonly snapshotBytes?: number;
  /** Learns of snapshots that have failed, and of replicas that differ. The default is that of the connection. */
  readonly onWarning?: (message: string) => void;
}

/** Keeps one copy of a store up to date. */
export interface StoreReplica<Command = unknown, Result = unknown> extends AsyncClosable {
  /** Aborts when the replica stops. The reason is a QuorateError, with the code `CLOSED` after `close()`. */
  readonly ended: AbortSignal;
  /** Appends a command to the log, and returns the result that this store gives. */
  call(command: Command, options?: CallOptions): Promise<Result>;
  /** Waits until the store has all commands that were appended before. A read after it is linearizable. */
  barrier(options?: CallOptions): Promise<void>;
  /** Lets all replicas take their `digest` at the same entry. Each that differs from the first one warns. */
  compare(options?: CallOptions): Promise<void>;
  /** Waits for the running method of the store, and closes the store. */
  close(): Promise<void>;
}
