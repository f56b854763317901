import type { Composite } from "@quorate/machine";
import type { DurableState, Engine, Entry, Member, Output } from "@quorate/paxos";
import type { SnapshotHead } from "../../wal/group-log.ts";

/**
 * Observes a replica, for simulators, tests and tracing. The replica calls each method at the
 * moment of the event.
 *
 * An observer must neither throw nor call the replica. Entries, messages, records and snapshot
 * heads never change, so it may keep them. All other arguments may be reused after the call.
 */
export interface ReplicaObserver {
  /**
   * Promises that the observer keeps the bytes of no larger entry, so that the node may free them. The default is Infinity.
   *
   * @hidden
   */
  readonly keptEntryBytesMax?: number;
  /**
   * The replica started.
   *
   * @param life - a random number that identifies this run of the process.
   * @param durable - the engine's first state, as recovery read it from the disk.
   * @param composite - the state machines at slot `durable.base`.
   */
  began(self: Member, life: number, durable: DurableState, composite: Composite): void;
  /**
   * The engine returned an output, and none of it is carried out yet. `nowMs` is the time that was
   * last passed to the engine.
   */
  output(output: Output, nowMs: number): void;
  /**
   * The reads of one turn were passed to the engine, which will return their read index under
   * `token`.
   */
  readsAsked(token: number): void;
  /**
   * The reads with read index `bound` are being answered from the present state.
   *
   * @param validUntilMs - the end of the lease that `bound` relies on; Infinity if it relies on
   * none.
   */
  readsAnswered(bound: number, validUntilMs: number): void;
  /**
   * `entry` was applied. `tookEffect` is false if the entry was void (rule 9) or a no-op, and so
   * did not change `composite`.
   */
  applied(entry: Entry, tookEffect: boolean, composite: Composite): void;
  /** A checkpoint of `composite` starts. The state is the one right after `head.slot`. */
  checkpointing(head: SnapshotHead, composite: Composite): void;
  /**
   * A checkpoint of the state after `head.slot` is durable, so the log up to that slot may be
   * trimmed.
   */
  checkpointed(head: SnapshotHead): void;
  /**
   * A snapshot from a peer replaced the state, and the engine was informed. Inspect the engine only
   * through a copy.
   */
  installed(head: SnapshotHead, composite: Composite, engine: Pick<Engine, "copy">): void;
}
