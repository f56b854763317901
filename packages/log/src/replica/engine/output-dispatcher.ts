import type { Message, Output, Sender } from "@quorate/paxos";
import type { GroupLog } from "../../wal/group-log.ts";
import type { MembershipHistory } from "./membership-history.ts";

/**
 * How far the engine's records are durable. `seq` is the number of the last engine output whose
 * records are all durable (see `Output.seq`). `unit` is the number of the write unit that contains
 * the last of these records. The records of a write unit are written and synced together.
 */
export interface PersistedProgress {
  readonly seq: number;
  readonly unit: number;
}

/**
 * Carries out the engine's output: appends its records to the log and sends its messages.
 *
 * A later turn reports to the engine which records are durable. Until then the engine itself
 * withholds every message that depends on them.
 */
export class OutputDispatcher {
  readonly #log: GroupLog;
  readonly #membershipHistory: MembershipHistory;
  readonly #send: (sender: Sender, to: readonly number[], message: Message) => void;
  readonly #wake: () => void;
  readonly #putOff: () => number | null;
  #appendedSeq = 0;
  #persistedSeq = 0;
  #persistedUnit = 0;
  #reportedSeq = 0;
  /** When the last write ended, if it has woken nobody. */
  putOffAtMs: number | null = null;
  /** The highest slot for which this process has made an entry durable. */
  durableSlot = 0;
  messagesSent = 0;
  recordsAppended = 0;

  /** @param putOff - called when a write ends. Returns the present time if that needs no turn, and null if it does. */
  constructor(
    log: GroupLog,
    membershipHistory: MembershipHistory,
    send: (sender: Sender, to: readonly number[], message: Message) => void,
    wake: () => void,
    putOff: () => number | null,
  ) {
    this.#putOff = putOff;
    this.#log = log;
    this.#membershipHistory = membershipHistory;
    this.#send = send;
    this.#wake = wake;
  }

  /** Whether some appended records are not durable yet. */
  get isWriting(): boolean {
    return this.#appendedSeq > this.#persistedSeq;
  }

  /** Whether `takePersisted` has something to return that needs a turn. */
  get hasPersisted(): boolean {
    return this.#persistedSeq !== this.#reportedSeq && this.putOffAtMs === null;
  }

  /**
   * Returns how far the records are durable; `null` if this has not changed since the last call.
   */
  takePersisted(): PersistedProgress | null {
    if (this.#persistedSeq === this.#reportedSeq) return null;
    this.#reportedSeq = this.#persistedSeq;
    return { seq: this.#persistedSeq, unit: this.#persistedUnit };
  }

  dispatch(output: Output): void {
    if (output.records.length > 0) this.#append(output);
    for (const { to, message } of output.sends) {
      this.messagesSent += 1;
      this.#send(output.sender, to, message);
    }
  }

  #append(output: Output): void {
    const { seq, records } = output;
    let slot = 0;
    for (const record of records) {
      if (record.kind === "members") this.#membershipHistory.add(record.membership);
      else if (record.kind === "accepted") slot = Math.max(slot, record.entry.slot);
    }
    this.#appendedSeq = seq;
    this.recordsAppended += records.length;
    this.#log.append(records, (unit) => {
      this.#persistedSeq = seq;
      this.#persistedUnit = unit;
      this.durableSlot = Math.max(this.durableSlot, slot);
      this.putOffAtMs = this.#putOff();
      if (this.putOffAtMs === null) this.#wake();
    });
  }
}
