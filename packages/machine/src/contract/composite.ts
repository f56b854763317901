import type { Code, RequestId } from "@quorate/base";
import type { Activation } from "./batch.ts";
import type { BatchPlace } from "./machine-calls.ts";
import type { LogRows, RowSums } from "../rows/row-machine.ts";
import type { RowFiles } from "../rows/stored-rows.ts";
import type { StateHistory } from "./capabilities.ts";
import type { Reviewer } from "./review.ts";
import type { Image, Restore, Watcher } from "./state-machine.ts";
import type { MachineStops } from "./stops.ts";

/**
 * The final outcome of one request in the log. The log keeps the settlement until the client has
 * confirmed its receipt (`BatchCommand.releasedTo`).
 */
export interface Settlement {
  /**
   * Empty if the command was applied and `bytes` is its result. The other values mean:
   *
   * - `MACHINE_FAULT`: the command was applied, and the machine threw.
   * - `TOO_LARGE` with a `revision` above 0: the command was applied, and its result was dropped.
   * - Any other code: the reason why the command was not applied.
   */
  readonly error: Code | "";
  /** The result, or an error message in UTF-8, which may be empty. The same on every replica. */
  readonly bytes: Uint8Array;
  /**
   * What the machine threw, for the caller. Engines and releases word errors differently, so this is
   * not part of the digest or the image, and a replica that restored the settlement lacks it.
   */
  readonly reason?: string;
  /** The revision of the step that applied the command; 0 if it was not applied. */
  readonly revision: number;
  readonly logTimeMs: number;
}

/**
 * A state machine that a program can run, with the lowest and the highest version that it supports.
 */
export interface SupportedMachine {
  readonly name: string;
  readonly versionMin: number;
  readonly versionMax: number;
}

/** The state of one machine at one moment. */
export interface FrozenMachine {
  readonly name: string;
  readonly image: Image;
  /** See `StateMachine.parts`; null if the machine has none. */
  readonly parts: Iterable<readonly [key: string, bytes: Uint8Array]> | null;
  /** Stands for the rows that `image` leaves out. */
  readonly sums?: RowSums | undefined;
  /** Present if the log could stop this machine (stop rule 2). */
  readonly tally?: number | undefined;
}

/**
 * All state machines of one log, with its sessions and its log time. A replica uses them through
 * this interface, which handles only names and bytes, not typed commands.
 */
export interface Composite {
  /**
   * Applies one batch of the log (`encodeBatch`). First, the versions that the batch activates come
   * into force. Then a clock step expires everything that is due. Then the commands are applied.
   * `reply` is called synchronously, once for each request of the batch.
   *
   * @throws QuorateError if this replica must stop, because it cannot apply any later batch. The
   * code is `LOG_CORRUPT` for bytes that `encodeBatch` cannot have made. It is `LOG_NEWER`,
   * `LOG_OLDER` or `UNKNOWN_MACHINE` for a version that this program does not support. It is `MACHINE_FAULT` if a
   * new machine cannot restore its initial state.
   * @throws CallFailure `UPGRADE_FAILED` if a machine threw during its upgrade, and
   * `OUT_OF_RESOURCES` if the process ran out of memory or stack.
   */
  step(batch: Uint8Array, reply: (request: RequestId, settlement: Settlement) => void, place?: BatchPlace): void;
  /**
   * Sends an encoded query to `machine` and returns the encoded answer.
   *
   * @throws QuorateError `NOT_FORMED` if the log has no machines yet, `UNKNOWN_MACHINE` if it does
   * not have this machine, `MACHINE_STOPPED` if it has stopped it, `BAD_COMMAND` if the machine cannot answer the query, or `TOO_LARGE` if
   * the answer has more than `SessionLimits.resultBytesMax` bytes.
   * @param waitsUpTo - if the keys are reserved, the query throws `OVERLOADED`. A read of one key ignores
   * transactions that have reserved it after this revision. With the default of 0, no query waits.
   */
  query(machine: string, query: Uint8Array, waitsUpTo?: number): Uint8Array;
  /**
   * Starts a watch on `machine`. The machine calls `wake` when there may be new events. It may do
   * so in the middle of a step, so `wake` must only set a flag.
   *
   * Throws the same errors as `query`, except `TOO_LARGE`. `pull` throws `TOO_LARGE` for an event
   * of more than `SessionLimits.resultBytesMax` bytes.
   *
   * @param waitsUpTo - while a transaction that had reserved a watched key by this revision is open, the watch is refused
   * with the reason `key-reserved`. Its commit may be acknowledged already. The default, 0, waits for none.
   */
  watch(machine: string, request: Uint8Array, wake: () => void, waitsUpTo?: number): Watcher<Uint8Array>;
  /**
   * Describes which versions a program must support to restore the present state. If this differs from
   * the newest snapshot, the next release may be unable to start from that snapshot.
   */
  describeFormats(): string;
  /** Returns whether a command would make the present state larger. Changes nothing, and never throws. */
  needsMemory(request: RequestId, machine: string, command: Uint8Array): boolean;
  /**
   * Returns whether a command would make the present state smaller, or is needed to send such a command.
   * Changes nothing, and never throws.
   */
  freesSpace?(request: RequestId, machine: string, command: Uint8Array): boolean;
  /** Returns whether a command may use the margin of full disks or memory. Changes nothing, and never throws. */
  coordinates?(request: RequestId, machine: string, command: Uint8Array): boolean;
  /** Returns the number of values in the state that a command would import into a room; 0 for any other command. */
  countImportedValues?(request: RequestId, machine: string, command: Uint8Array): number;
  /** Returns the rough size of the states of all reducers without rooms, and of the keys of `kv`, in bytes. */
  weighReducers?(): number;
  /** Returns the memory that idempotency keys take outside of the heap, with their index, in bytes. */
  weighKeyPages?(): number;
  listHistories?(): readonly MachineHistory[];
  /** Returns the earliest log time at which something expires; Infinity if nothing will expire. */
  dueMs(): number;
  image(): Image;
  /**
   * Freezes the state of each machine, to compare it with other replicas. The caller must release
   * the images.
   *
   * @param all - whether to include the sessions, and the machines that are not `auditedOften`.
   * @param only - the one machine to freeze instead, without its parts.
   */
  freezeMachines?(all: boolean, only?: string): readonly FrozenMachine[];
  /** The machines of the application that the log has stopped, because their replicas differ. */
  readonly stops?: MachineStops;
  /** Decides which commands of a batch are valid. Absent or null if the program has no machine of the application. */
  readonly reviewer?: Reviewer | null;
  /**
   * Whether it is certain that no view of `batch` outlives its `step`. The node may then free the batch.
   *
   * @hidden
   */
  keepsNoViewOf?(batch: Uint8Array): boolean;
  /** Whether the leader must give each batch a date (see `Batch.dateMs`). */
  readonly needsDates?: boolean;
  /** Rises whenever the state of a machine in `ComposeOptions.auditedOften` may have changed. */
  readonly auditedChanges?: number;
  /** The revision of the last command that such a machine has run in this process, whatever the outcome; 0 if none. */
  readonly commandRevision?: number;
  /** Returns the machine and the key (empty if there is none) of each command in a batch. */
  findTargets?(batch: Uint8Array): readonly { readonly machine: string; readonly key: string }[];
  /**
   * Returns an object that builds a new composite from an image. The new composite supports the
   * same machines as this one. Watches on this composite stay open, so the replica must close them
   * when it replaces this composite.
   */
  restore(): Restore<Composite>;
  /** Like `restore`, for an image without its rows. The new composite reads them from `files` when it needs them. */
  restoreOver?(files: RowFiles): Restore<Composite>;
  /** Lets a host keep the rooms and keyspaces on disk; null or absent if this state must stay in memory. */
  readonly rows?: LogRows | null;
  /** The machines and versions that this program supports. A node announces them to its peers. */
  readonly machines: readonly SupportedMachine[];
  /**
   * The names of machines that must not be added to the log (see `ComposeOptions.onlyIfPresent`).
   */
  readonly onlyIfPresent: readonly string[];
  /**
   * Every limit that affects the result of a step, by name, for instance `session.resultBytesMax`
   * or `kv.valueBytesMax`. All replicas must have the same limits.
   */
  readonly limits: Readonly<Record<string, number>>;
  /**
   * The versions in force, by machine name; sessions count as a machine. Empty for a new log, which
   * refuses all commands until a batch activates versions.
   */
  readonly versions: ReadonlyMap<string, number>;
  /**
   * Returns the part of a batch that brings `version` of `machine` into force. If the log does not
   * have the machine yet, that part includes the initial image.
   *
   * @param logVersion - the version of "session", if the same batch activates one.
   */
  activation(machine: string, version: number, logVersion?: number): Activation;
  /** Runs the `upgrade` that `activation` would cause on a copy of its machine, and throws what that throws. Changes nothing. */
  tryUpgrade?(activation: Activation): void;
  /** The revision of the last step; 0 before the first one. */
  readonly revision: number;
  readonly logTimeMs: number;
  /** The number of the last failover that this state has seen; 0 if there was none. */
  readonly timeline?: number;
  /** A 32-bit digest over all results so far, to compare replicas. It is part of the image. */
  readonly digest: number;
}

/** The history of one machine, with an encoded command. */
export interface MachineHistory extends StateHistory<Uint8Array> {
  readonly machine: string;
}
