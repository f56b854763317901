import { brandClass } from "../brand-class.ts";
import type { DurableState } from "../acceptor/record.ts";
import type { Ballot } from "../ballot.ts";
import { ENGINE_DEFAULTS, type EngineLimits } from "../config.ts";
import { type Entry, FIRST_ORDER_STATE, type OrderState, orderStateAfter } from "../entry.ts";
import { must } from "../invariants.ts";
import type { Output, Send, Supply } from "../output/output.ts";

/**
 * Keeps all chosen entries of one engine in memory. It says which of them to apply, leaving out void batches (rule 9),
 * and sends them to peers that lag, each membership change with its floor (rule 12).
 */
export class ChosenLog {
  /** The entry of slot n is at index n − 1. */
  private readonly entries: Entry[] = [];
  private readonly floorsBySlot = new Map<number, Ballot>();
  private readonly limits: EngineLimits;
  private order: OrderState = FIRST_ORDER_STATE;

  /** Takes the state and the limits with which the engine was created. */
  constructor(state: DurableState, limits: EngineLimits = ENGINE_DEFAULTS.limits) {
    if (state.base !== 0)
      throw new RangeError(`ChosenLog needs the whole log, but this one begins after slot ${state.base}.`);
    this.limits = limits;
    for (const { slot, floor } of state.memberships) this.floorsBySlot.set(slot, floor);
  }

  /**
   * Must get every output of the engine, in order. Returns the batches to apply, and all messages to send. They replace
   * the output's `chosen`, `sends` and `supply`. After a restart, the batches begin again with the first one.
   */
  take(output: Output): { readonly batches: readonly Entry[]; readonly sends: readonly Send[] } {
    const isNext = this.entries.length + output.chosen.length === output.chosenTo;
    must(isNext, "ChosenLog.take gets every output of its engine once, in order");
    for (const record of output.records)
      if (record.kind === "members") this.floorsBySlot.set(record.membership.slot, record.membership.floor);
    const batches: Entry[] = [];
    for (const entry of output.chosen) {
      this.entries.push(entry);
      this.order = orderStateAfter(this.order, entry);
      if (entry.kind === "batch" && this.order.tookEffect) batches.push(entry);
    }
    return { batches, sends: [...output.sends, ...output.supply.map((request) => this.supply(request))] };
  }

  /** Fills one message. The peer fetches the rest when it has that one. */
  private supply({ to, slotFrom, slotTo }: Supply): Send {
    const { messageEntriesMax, messageBytesMax } = this.limits;
    const entries: Entry[] = [];
    const floors: Ballot[] = [];
    let bytes = 0;
    for (let slot = slotFrom; slot <= slotTo && entries.length < messageEntriesMax; slot++) {
      const entry = this.entries[slot - 1]!;
      bytes += entry.bytes.length;
      if (bytes > messageBytesMax && entries.length > 0) break;
      entries.push(entry);
      if (entry.kind !== "members") continue;
      const floor = this.floorsBySlot.get(slot);
      must(floor !== undefined, "each chosen membership change was recorded with its floor (rule 12)");
      floors.push(floor);
    }
    return { to: [to], message: { kind: "learn", entries, floors, chosenTo: this.entries.length } };
  }

  static {
    brandClass(this, "ChosenLog");
  }
}
