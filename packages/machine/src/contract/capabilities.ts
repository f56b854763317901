/** The optional methods of a `StateMachine`, grouped by their purpose. */
import type { At, Shape } from "./shape.ts";

/** Lets the log take back a command whose result it cannot deliver. */
export interface UndoCapability {
  /**
   * Reverts the last `apply`. Called right after an `apply` whose result cannot be encoded, or is
   * larger than `MachineContext.resultBytesMax`. If the result cannot be encoded, the client gets
   * the error `MACHINE_FAULT`. If it is too large, the client gets `TOO_LARGE`, with the outcome
   * `not-applied`.
   *
   * Without this method, the command stays applied, and its result is dropped.
   */
  undo?(): void;
  /** Called after each batch. Drops what `undo` would need, so that deleted data is freed. */
  forgetUndo?(): void;
}

/** Lets the state change at a certain log time, without a command. */
export interface TimerCapability<S extends Shape> {
  /**
   * Returns the earliest log time at which `advance` would change the state. Infinity means never.
   * Without this method, `advance` is never called.
   */
  dueMs?(): number;
  /**
   * Expires everything that is due at `at.logTimeMs`. This is a separate step, called a clock step.
   * It has its own revision, and runs before the commands of the same batch.
   */
  advance?(at: At, enter?: EnterKey, postpone?: PostponeFailure): void;
  /**
   * Returns the earliest log time at which something expires that concerns `command`. Only needed
   * if `advance` limits how much expires in one step, and only called if it has left something.
   * Without this method, `advanceFor` is never called.
   */
  dueMsFor?(command: S["command"]): number;
  /**
   * Expires everything that is due and concerns `command`. Called before `apply`, but only if the
   * clock step of the batch has not expired all of it. This is a separate step with its own revision.
   */
  advanceFor?(command: S["command"], at: At, enter?: EnterKey): void;
}

/** Lets a machine release what belongs to sessions that have ended. */
export interface SessionCapability {
  /**
   * Releases everything that `session` owned. Called when the session was closed or has expired.
   */
  sessionEnded?(session: number, at: At, enter?: EnterKey, postpone?: PostponeFailure): void;
  /**
   * Called in the first step after a failover that may have lost entries, once all sessions have
   * ended. Clients may have seen revisions between `survivingRevision` and `at.revision` that no
   * longer exist.
   */
  entriesLost?(at: At, survivingRevision: number): void;
}

/** Lets some commands pass while memory or disks are full. */
export interface ShortageCapability<S extends Shape> {
  /**
   * Returns whether `command` would make the present state larger, without changing it. While the
   * memory of a node is full, the leader refuses such commands with `MEMORY_FULL`. Without this
   * method, it refuses all commands.
   */
  needsMemory?(command: S["command"], at: At): boolean;
  /**
   * Returns whether `command` would make the present state smaller, without changing it. While too few
   * nodes have disk space, the leader refuses all other commands with `DISK_FULL`, unless `coordinates` accepts them.
   */
  freesSpace?(command: S["command"], at: At): boolean;
  /**
   * Returns whether `command` is a small write on the way to freeing space, such as the claim of a job. It must not change
   * the state. While disks or memory are full, the leader accepts such commands until the nodes' margin is used up.
   */
  coordinates?(command: S["command"], at: At): boolean;
  /** Describes old data that the state can do without. A node that is short of disk space has it dropped. */
  history?(): StateHistory<S["command"]>;
}

/** For upgrades that need data from the new release, or that convert the state in parts. */
export interface UpgradeCapability {
  /**
   * Returns data for the upgrade to `version` that depends on the release. The leader writes it into
   * the log, so that replicas of all releases get the same. Must not change the state.
   */
  upgradeInput?(version: number): Uint8Array;
  /** Returns the oldest version in whose format a part of the state is stored. Default: the one in force. */
  oldestVersion?(): number;
}

/** Lets an audit name the key in which two replicas differ. */
export interface AuditCapability {
  /**
   * Like `image`, but split by key, in ascending order, so that a difference between replicas can be
   * traced to a key. Each `bytes` is valid until the next pair is read.
   */
  parts?(): Iterable<readonly [key: string, bytes: Uint8Array]>;
}

/** See `ShortageCapability.history`. */
export interface StateHistory<Command> {
  readonly bytes: number;
  /** Returns a command that drops the oldest data, so that at most `bytesMax` remain. */
  planShortening(bytesMax: number): Command;
}

/**
 * A machine with a state for each key calls this before it runs the application's code for `key`. If
 * it throws, the machine treats that as an error of this code.
 */
export type EnterKey = (key: string) => void;

/**
 * Takes the error if the key that was entered last ran out of stack or memory, and is now as if
 * `enter` had thrown. The machine goes on with its other keys, so that one attempt finds all that fail.
 */
export type PostponeFailure = (error: unknown) => void;
