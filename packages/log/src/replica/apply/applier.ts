import type { RequestId } from "@quorate/base";
import type { CallFailure, Composite, Settlement } from "@quorate/machine";
import {
  type Ballot,
  takesEffect,
  type Entry,
  ENTRY_OVERHEAD_BYTES,
  FIRST_ORDER_STATE,
  type OrderState,
  orderStateAfter,
} from "@quorate/paxos";
import type { CommandHistory } from "./command-history.ts";

const NO_CALLS: readonly number[] = [];

/** Applies chosen entries to the state machines, each once, in slot order. */
export class Applier {
  composite: Composite;
  appliedTo: number;
  #orderState: OrderState;
  readonly history: CommandHistory | null;
  readonly #reply: (request: RequestId, settlement: Settlement) => void;
  readonly #onApplied: (entry: Entry, tookEffect: boolean) => void;
  /**
   * The last batch that took effect: its slot, and its `origin`, which is the ballot that first
   * proposed it.
   *
   * A snapshot does not say in which slot this batch was. So after a snapshot has replaced the
   * state, `slot` is the last slot of the snapshot, and `origin` may be 0 (unknown).
   */
  lastBatch: { readonly slot: number; readonly origin: Ballot } = { slot: 0, origin: 0 };
  /** The digest after `appliedTo`. That of `composite` may include a part of an entry that has failed. */
  digest: number;
  /** The last slot at which this process ran one of the machines that are audited often; 0 if none. */
  auditedSlot = 0;
  /** See `BatchPlace.isInherited`. */
  inheritedTo = 0;
  /** Number of entries applied since the last checkpoint started. */
  entriesSinceCheckpoint = 0;
  /** Size of the entries applied since the last checkpoint started, in bytes. */
  bytesSinceCheckpoint = 0;
  /** How long it took to apply these entries, without audits. `EngineRounds` measures it. */
  msSinceCheckpoint = 0;
  /** How long it took to apply all entries since the replica started. */
  msSinceStart = 0;
  /** Number of commands applied since the replica started, including those of sessions. */
  commandsApplied = 0;
  lastEntryCommands = 0;
  /** How many batches were void, that is, changed nothing on any replica (rule 9). */
  voidBatches = 0;

  constructor(
    composite: Composite,
    reply: (request: RequestId, settlement: Settlement) => void,
    applied: (entry: Entry, tookEffect: boolean) => void,
    history: CommandHistory | null = null,
  ) {
    this.history = history;
    this.composite = composite;
    this.appliedTo = 0;
    this.digest = composite.digest;
    this.#orderState = FIRST_ORDER_STATE;
    this.#reply = (request, settlement) => {
      this.commandsApplied += 1;
      history?.add(settlement, this.composite);
      reply(request, settlement);
    };
    this.#onApplied = applied;
  }

  /** Memory for the entries applied since the last checkpoint started, in bytes. */
  get replayBytes(): number {
    return this.bytesSinceCheckpoint + ENTRY_OVERHEAD_BYTES * this.entriesSinceCheckpoint;
  }

  get orderState(): OrderState {
    return this.#orderState;
  }

  /**
   * Replaces the state with that of a newer snapshot. `slot` is the last slot that the snapshot
   * includes.
   */
  replace(composite: Composite, slot: number, orderState: OrderState): void {
    if (slot <= this.appliedTo) throw new Error(`a snapshot of slot ${slot} is older than slot ${this.appliedTo}`);
    this.composite = composite;
    this.appliedTo = slot;
    this.history?.restart(composite.revision);
    this.digest = composite.digest;
    this.#orderState = orderState;
    this.lastBatch = { slot, origin: orderState.tookEffect ? orderState.origin : 0 };
    this.entriesSinceCheckpoint = 0;
    this.bytesSinceCheckpoint = 0;
    this.msSinceCheckpoint = 0;
  }

  /** Replaces the state with an equal one, which lacks the changes of an entry that has failed. */
  rewind(composite: Composite): void {
    this.composite = composite;
  }

  /**
   * Applies the next entry; ignores one that was applied before.
   *
   * @param skipped - the calls of the entry that the replicas have agreed to skip (rule 28).
   * @param resume - continues an earlier attempt to apply this entry.
   * @throws what `Composite.step` throws. The state may then be wrong, so no later entry may be
   * applied to it.
   */
  apply(entry: Entry, skipped: readonly number[] = NO_CALLS, resume: CallFailure["resume"] = null): void {
    if (entry.slot <= this.appliedTo) return;
    if (entry.slot !== this.appliedTo + 1) {
      throw new Error(`slot ${entry.slot} cannot be applied after slot ${this.appliedTo}`);
    }
    const tookEffect = takesEffect(this.#orderState, entry);
    const commandsBefore = this.commandsApplied;
    if (entry.kind === "batch") {
      const { slot } = entry;
      const { auditedChanges } = this.composite;
      if (resume === null) this.history?.beginEntry(slot, this.composite.revision);
      if (resume !== null) resume(skipped);
      else if (tookEffect)
        this.composite.step(entry.bytes, this.#reply, { slot, skipped, isInherited: slot <= this.inheritedTo });
      else this.voidBatches += 1;
      if (resume !== null || this.composite.auditedChanges !== auditedChanges) this.auditedSlot = slot;
      this.history?.endEntry();
      if (tookEffect) this.lastBatch = { slot: entry.slot, origin: entry.origin };
    }
    this.#orderState = orderStateAfter(this.#orderState, entry);
    this.appliedTo = entry.slot;
    this.digest = this.composite.digest;
    this.lastEntryCommands = this.commandsApplied - commandsBefore;
    this.entriesSinceCheckpoint += 1;
    this.bytesSinceCheckpoint += entry.bytes.length;
    this.#onApplied(entry, tookEffect);
  }
}
