import type { Codec } from "@quorate/base";
import type { Span } from "@quorate/ranges";
import type {
  AuditCapability,
  SessionCapability,
  ShortageCapability,
  TimerCapability,
  UndoCapability,
  UpgradeCapability,
} from "./capabilities.ts";
import type { Access, OwnedRanges, Shardable } from "./shardable.ts";
import type { At, Shape } from "./shape.ts";

export type { At, Shape } from "./shape.ts";

/**
 * A deterministic state machine. Its methods are synchronous and depend only on its state and their
 * arguments: no clock, no randomness, no I/O.
 *
 * It needs `apply` and `image`, and most machines have `query`, `watch` and `upgrade`. The interfaces that it extends are
 * optional capabilities.
 */
export interface StateMachine<S extends Shape>
  extends
    UndoCapability,
    TimerCapability<S>,
    SessionCapability,
    ShortageCapability<S>,
    UpgradeCapability,
    AuditCapability {
  /**
   * Applies a command and returns its result. To refuse a command, return a result that says so. If
   * `apply` throws, the result is `MACHINE_FAULT` on every replica. In that case `apply` must not
   * have changed the state.
   */
  apply(command: S["command"], at: At): S["result"];
  /**
   * Answers a query without changing the state. Queries run between steps, and `at` describes the
   * last step. The machine must limit the size of the answer itself, for instance by pages.
   */
  query?(query: S["query"], at: At): S["answer"];
  /**
   * Starts a watch on this replica. Watches are neither replicated nor part of the image. The
   * machine calls `wake` when the next `pull` may return events.
   */
  watch?(request: S["watch"], wake: () => void): Watcher<S["event"]>;
  /**
   * Returns a snapshot of the present state, in the format of the version in force. The snapshot
   * must not change when later steps are applied: it is encoded while they run.
   */
  image(): Image;
  /**
   * Converts the state from the previous version to `at.version`, which comes into force with this
   * step. It is called for each version in order, without gaps. The leader first calls it on a copy, which it restores from
   * `image`. If that throws, the old version stays in force. By default, the state stays as it is.
   *
   * @param input - what `upgradeInput` returned on the leader. Absent for all but the last of several
   * versions that come into force together, and in the stored entries of Quorate 0.1.0.
   */
  upgrade?(at: At, input?: Uint8Array): void;
}

/**
 * A snapshot of a state, read in chunks. Equal states must give equal bytes, whatever commands led
 * to them.
 */
export interface Image {
  /**
   * Returns the next chunk, of at most `bytesMax` bytes; null at the end. `bytesMax` may be larger
   * than the image, or than the memory: allocate only what the chunk needs.
   */
  next(bytesMax: number): Uint8Array | null;
  /**
   * Frees the snapshot, so that the machine can stop copying on write. Also called if the reader
   * stops before the end.
   */
  release(): void;
}

/**
 * An open watch. The machine calls `wake` when there may be new events, and the reader then calls
 * `pull` to get them. `wake` itself carries no events, so a slow reader can pull less often.
 */
export interface Watcher<E> {
  /**
   * Returns the next events in order, each once. If the list is empty, there are no events until
   * the next call of `wake`.
   */
  pull(bytesMax: number): readonly E[];
  /** Ends the watch and frees its resources. */
  close(): void;
}

/**
 * Builds a new machine from the chunks of an image. Until `end` returns, the replica may still use
 * its previous machine, so the restore must not change that machine.
 */
export interface Restore<M> {
  /** Reads the next chunk. Copy the bytes that you keep. */
  push(chunk: Uint8Array): void;
  /** Returns the machine. Throws if the image is incomplete. */
  end(): M;
}

/** Information about the log and its machines, which a machine may read during a step. */
export interface MachineContext {
  /**
   * Maximum size of an encoded result, in bytes. A machine that can predict a larger result should
   * refuse the command with an error of its own, before it builds the result.
   */
  readonly resultBytesMax: number;
  /**
   * The version of the log's own rules that is in force. It can rise between
   * two steps. If it is absent, the newest rules apply.
   */
  readonly logVersion?: number;
  /**
   * After a failover that may have lost entries: the log time before which no lock must be granted. It
   * returns to 0 after the first clock step at or after that time.
   */
  readonly locksFromMs?: number;
  /** Has the revision of the present step, or else of the last one. */
  readonly position?: { readonly revision: number };
  /** The revision of the image from which this replica has its state. It differs between replicas: no step may use it. */
  readonly restoredRevision?: number;
  /** In `sessionEnded`, equals `at.revision` if the session has expired. Only for metrics: no image has it. */
  readonly expiryRevision?: number;
  /** The group that has this log. The default is 1. */
  readonly group?: number;
  /** Absent or null while the log owns all keys, and has no transactions. */
  readonly ranges?: OwnedRanges | null;
  /**
   * Returns whether the lock named `lock` is held with the fencing token `token`. Always false if
   * no machine of the log keeps locks.
   */
  holdsLock(lock: string, token: number): boolean;
  /** Returns whether `session` is alive. */
  sessionLives(session: number): boolean;
}

/**
 * Answers whether a lock is held. The machine that keeps the locks of a log provides this object.
 * The other machines of the log use it through `MachineContext.holdsLock`.
 */
export interface LockKeeper {
  holdsLock(lock: string, token: number): boolean;
  /** Returns the longest time to live of a grant that belongs to no session. After a loss of entries, locks pause for that long. */
  findLongestLeaseMs?(): number;
  /** Gets the revision with which the log begins after it has read an image. Only the restore of a backup has raised it. */
  noteRestored?(revision: number, logTimeMs: number): void;
}

/** Says which keys a log owns. */
export interface PositionOwner {
  /** Returns whether the log owns the keys at `position` (`positionOf` in `@quorate/ranges`). */
  ownsPosition(position: number): boolean;
}

/**
 * Return the position of the key in a message; null if the message does not concern a single key.
 * For the same command, all releases must return the same position.
 */
export interface MessagePositions<S extends Shape> {
  ofCommand(command: S["command"]): number | null;
  ofQuery(query: S["query"]): number | null;
  ofWatch(request: S["watch"]): number | null;
}

/** Lets the keys of a machine take part in transactions, and move between groups. */
export interface Sharding<S extends Shape> {
  /** The log refuses the command unless it owns these spans, and none is reserved. */
  spansOfCommand(command: S["command"]): readonly Access[];
  /** The query waits while one of these is reserved. A query for a page names none, and uses `OwnedRanges`. */
  spansOfQuery(query: S["query"]): readonly Span[];
  /** The log must own these spans when the watch opens. */
  spansOfWatch(request: S["watch"]): readonly Span[];
  /** Whether a move may end the sessions of its keys. */
  readonly endsSessionsOnMove?: boolean;
  shardable(machine: StateMachine<S>): Shardable<S>;
}

/**
 * Describes a kind of state machine: its name, versions and codecs, and how to create and restore
 * it.
 */
export interface MachineDefinition<S extends Shape> {
  /**
   * The name of the machine: 1 to 48 characters, without "@". It must never change, because the
   * commands and images in a log contain it.
   */
  readonly name: string;
  /**
   * The newest version that this code supports; 1 or more. Raise it with every change to the
   * commands, to the state or to what a step does. The log then switches all replicas to the new
   * behaviour at the same entry, even if they run different releases.
   */
  readonly version: number;
  /**
   * The oldest version whose behaviour and images this code still supports. The default is
   * `version`.
   */
  readonly versionMin?: number;
  /**
   * Returns the lowest version that understands `command`. The log refuses the command with
   * `NOT_ACTIVE` until that version is in force. Required if `versionMin` is below `version`. The
   * default is `version`.
   */
  versionFor?(command: S["command"]): number;
  /** Returns the lowest `MachineContext.logVersion` under which the machine understands `command`. */
  logVersionFor?(command: S["command"]): number;
  /**
   * Whether all commands are accepted while memory is full, and within the margin of full disks. Only for small states.
   * The default is false.
   */
  readonly ignoresFullMemory?: boolean;
  /** Encodes and decodes the six message types. */
  readonly codecs: { readonly [K in keyof S]: Codec<S[K]> };
  /**
   * Limits that affect the result of `apply`, by name. Nodes compare them, since all replicas must
   * have the same limits. The default is none.
   */
  readonly limits?: Readonly<Record<string, number>>;
  /**
   * Creates the machine with its initial state, at `version`. In a new log, one node creates the
   * initial state, and all replicas start from an image of it.
   */
  create(context: MachineContext): StateMachine<S>;
  /** Reads an image that was made while `version` was in force. */
  restore(context: MachineContext, version: number): Restore<StateMachine<S>>;
  /**
   * Returns the object that answers `MachineContext.holdsLock`. At most one definition of a log may
   * have this method.
   */
  lockKeeper?(machine: StateMachine<S>): LockKeeper;
  /**
   * Returns the positions of the keys in messages. If a machine in the log has `positionOwner`, the
   * log refuses messages for keys that it does not own, with `WRONG_GROUP`. Default: the machine
   * accepts all messages.
   */
  readonly positions?: MessagePositions<S>;
  /** For the machines of `keyed` and of keyspaces. Default: the keys join no transactions, and never move. */
  readonly sharding?: Sharding<S>;
  /**
   * Returns the object that says which keys the log owns. At most one definition of a log may have
   * this method. Default: the log owns all keys.
   */
  positionOwner?(machine: StateMachine<S>): PositionOwner;
}
