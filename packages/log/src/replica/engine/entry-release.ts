/**
 * Gives the bytes of large entries to the log once nothing else refers to them. The log frees them when they leave its
 * cache. An entry that is not released is left to the garbage collector, which is always safe.
 *
 * An entry is released only if all of these hold (rule 80):
 * - The transport shares its bytes with nobody, and the observer does not keep them.
 * - It is applied, and the machines have kept no view of it.
 * - The engine has dropped it, and all messages that the engine has made before are with the transport.
 */
import { LARGE_BYTES_MIN } from "@quorate/base";
import type { Composite } from "@quorate/machine";
import type { Engine, Entry } from "@quorate/paxos";
import type { ReplicaContext } from "../context/replica-context.ts";

export class EntryRelease {
  readonly #context: Pick<ReplicaContext, "log" | "sharedEntryBytesMax">;
  readonly #engine: Pick<Engine, "firstHeldSlot">;
  /** Applied entries that the engine may still send, in slot order. */
  readonly #applied: Entry[] = [];

  constructor(context: Pick<ReplicaContext, "log" | "sharedEntryBytesMax">, engine: Pick<Engine, "firstHeldSlot">) {
    this.#context = context;
    this.#engine = engine;
  }

  /** Must not be called for a void batch: the review of such a batch outlives its slot. */
  batchApplied(entry: Entry, composite: Composite): void {
    const { length } = entry.bytes;
    if (length < LARGE_BYTES_MIN.value || length <= this.#context.sharedEntryBytesMax) return;
    if (composite.keepsNoViewOf?.(entry.bytes) === true) this.#applied.push(entry);
  }

  /** Must be called only directly after the output of the engine was dispatched. */
  outputDispatched(): void {
    const applied = this.#applied;
    while (applied.length > 0 && applied[0]!.slot < this.#engine.firstHeldSlot)
      this.#context.log.release(applied.shift()!);
  }
}
