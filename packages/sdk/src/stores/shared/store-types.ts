import type { AsyncClosable } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import type { LogEntry } from "../../logs/types.ts";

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
  /** Returns a hash of the data. The replicas compare it at each snapshot, after a load, and in `compare`. */
  digest?(): string | Promise<string>;
  /**
   * Takes the place of a `digest` that would pause `apply` for too long. It keeps a view of the data as they are now,
   * and returns a function that computes their digest while the other methods go on. That function is called once.
   */
  beginDigest?(): (() => Promise<string>) | Promise<() => Promise<string>>;
  /** Raise it when equal data get another digest. Only digests of the same version are compared. */
  readonly digestVersion?: number;
  /**
   * Returns whether the store has data although `open` returned no position. `replicate` refuses such a store: pass
   * it to `seed`.
   */
  hasUnreplicatedData?(): boolean | Promise<boolean>;
  /** Saves a position without changing the data. Only `seed` calls it. */
  setPosition?(position: string): unknown;
  /** Lets all methods work on a temporary copy until `close`. A `seed` with `replace` then leaves the store unchanged. */
  useScratchCopy?(): unknown;
  /** Limits the entries of one `apply`. Other work of the process can run between two batches. */
  readonly batchEntriesMax?: number;
}

export interface ReplicateOptions {
  /**
   * Distinguishes different stores that follow one log: 1 to 40 letters, digits, `_` or `-`. At most one store on a
   * log may omit it.
   */
  readonly name?: string;
  /**
   * The store takes a snapshot once the entries since the last one are larger than both this many bytes and that
   * snapshot. The default is 64 MiB.
   */
  readonly snapshotBytes?: number;
  /**
   * Whether entries that snapshots cover may be deleted from the log. With false, no store trims the log, until a
   * replica of this store starts with true. The default is the last setting of this store, or true at first.
   */
  readonly trim?: boolean;
  /** Called if a snapshot fails, or if replicas differ. The default is the `onWarning` of the connection. */
  readonly onWarning?: (message: string) => void;
}

export interface SeedOptions {
  /** The name of the store, as in `replicate`. */
  readonly name?: string;
  /** Whether the data of the store may replace the state that the replicas already have. The default is false. */
  readonly replace?: boolean;
  /**
   * With `replace`: what becomes of the writes in the log that the store lacks. `keep` applies them to its data, and
   * `discard` goes back to its data. If there are such writes, `seed` fails without this option.
   */
  readonly laterWrites?: "keep" | "discard";
  /** Cancels `seed`, which otherwise retries through outages without a time limit. */
  readonly signal?: AbortSignal;
}

/** What `compare` has found. The lists have the `owner` of the connection of each other replica. */
export interface StoreComparison {
  /** The entry at which the replicas have taken their digests. */
  readonly index: number;
  /** The replicas with the same digest as this one. */
  readonly agreeing: readonly string[];
  /** The replicas with another digest. */
  readonly differing: readonly string[];
  /** The replicas that are running, but have not reported a digest in time. */
  readonly silent: readonly string[];
  /** Whether most digests agree with each other, and differ from that of this replica. */
  readonly isOutvoted: boolean;
}

/** Keeps one copy of a store up to date. */
export interface StoreReplica<Command = unknown, Result = unknown> extends AsyncClosable {
  /** Aborts when the replica stops. The reason is a QuorateError, with the code `CLOSED` after `close()`. */
  readonly ended: AbortSignal;
  /** Appends a command to the log, and returns the result that this store gives. */
  call(command: Command, options?: CallOptions): Promise<Result>;
  /**
   * Waits until the store has all commands that were appended before. A read after it is linearizable.
   * Like `call`, it also waits while the replica doubts its data.
   */
  barrier(options?: CallOptions): Promise<void>;
  /** Lets all replicas take their `digest` at the same entry, and returns which of them agree with this one. */
  compare(options?: CallOptions): Promise<StoreComparison>;
  /** Waits for the running method of the store, and closes the store. */
  close(): Promise<void>;
}
