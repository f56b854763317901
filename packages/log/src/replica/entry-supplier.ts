import type { Entry, Learn, Supply } from "@quorate/paxos";
import type { LogLimits } from "../limits.ts";
import { ENTRY_WINDOW, SendWindow } from "../transport/send-window.ts";
import type { GroupLog } from "../wal/group-log.ts";
import type { MembershipHistory } from "./engine/membership-history.ts";
import type { CopySource } from "./first-copy.ts";

/** What `EntrySupplier` needs from its replica. */
export interface EntrySupplierContext {
  readonly limits: LogLimits;
  readonly log: GroupLog;
  readonly membershipHistory: MembershipHistory;
  /** The maximum number of entries in one `learn` message. */
  readonly messageEntriesMax: number;
  /** See `Checkpoints.chosenAbove`. */
  chosenAbove(): number;
  /** See `FirstCopy.chooseSource`. */
  chooseFirstSource(isRepeated: boolean): CopySource;
  appliedTo(): number;
  nowMs(): number;
  chosenTo(): number;
  queuedBytes(node: number): number;
  send(to: number, message: Learn): void;
  /** Keeps the log from `slotFrom` on for a peer that is about to get these entries. */
  retainLogFor(to: number, slotFrom: number): void;
  /**
   * Called when the log entry at `slot` is unreadable. Peers then need a snapshot that covers it.
   */
  onUnreadable(slot: number): void;
  /** Offers a snapshot to a peer that needs entries which the log no longer has. */
  offerSnapshot(to: number): void;
  wake(): void;
}

/** The entries that one peer gets. */
interface Stream {
  readonly window: SendWindow;
  slotTo: number;
  /** At most one read of the log is in progress for each peer. */
  isReading: boolean;
  /** Whether its last request was for the first slot. */
  isAtStart: boolean;
}

/**
 * Sends lagging peers the chosen entries that they lack, read from the log. If the log no longer
 * has them, or would be the slower way to a first copy, offers a snapshot.
 */
export class EntrySupplier {
  readonly #context: EntrySupplierContext;
  readonly #streams = new Map<number, Stream>();
  #readyToSend: { readonly to: number; readonly entries: readonly Entry[] }[] = [];
  #closed = false;
  entriesSupplied = 0;
  snapshotsOffered = 0;

  constructor(context: EntrySupplierContext) {
    this.#context = context;
  }

  close(): void {
    this.#closed = true;
    this.#readyToSend = [];
  }

  /** Handles a peer's request for entries. The peer repeats it until it has them. */
  supply({ to, slotFrom, slotTo }: Supply): void {
    const stream = this.#streams.get(to) ?? {
      window: new SendWindow(ENTRY_WINDOW),
      slotTo,
      isReading: false,
      isAtStart: false,
    };
    this.#streams.set(to, stream);
    stream.slotTo = slotTo;
    const source = slotFrom === 1 ? this.#context.chooseFirstSource(stream.isAtStart) : "log";
    stream.isAtStart = slotFrom === 1;
    if (source === "later") return;
    if (source === "snapshot") return this.#offerSnapshot(to);
    stream.window.onRequest(slotFrom, this.#context.nowMs());
    if (this.#hasEntry(slotFrom)) this.#context.retainLogFor(to, slotFrom);
    this.#readNext(to, stream);
  }

  #hasEntry(slot: number): boolean {
    return slot > this.#context.chosenAbove() && slot >= this.#context.log.slotFirst;
  }

  #readNext(to: number, stream: Stream): void {
    const { limits, log } = this.#context;
    const { window } = stream;
    if (stream.isReading || !window.hasRoom || this.#context.queuedBytes(to) > limits.supplyQueuedBytesMax) return;
    const slotFrom = window.position;
    const last = Math.min(stream.slotTo, this.#context.appliedTo());
    if (last < slotFrom) return;
    if (!this.#hasEntry(slotFrom)) return this.#offerSnapshot(to);
    stream.isReading = true;
    log.entries(slotFrom, last, limits.supplyBytesPerTurn, (error, entries) => {
      stream.isReading = false;
      if (this.#closed) return;
      if (error !== null) {
        // The log entry at `slotFrom` became unreadable after this process started. This replica
        // has already applied the entry, so the peer can get a snapshot instead.
        this.#context.onUnreadable(slotFrom);
        return this.#offerSnapshot(to);
      }
      if (entries.length === 0) return this.#offerSnapshot(to);
      const bytes = entries.reduce((sum, entry) => sum + entry.bytes.length, 0);
      // The peer may have requested other entries meanwhile.
      if (window.position === slotFrom) window.onSent(slotFrom + entries.length, bytes, this.#context.nowMs());
      this.#readyToSend.push({ to, entries });
      this.#context.wake();
    });
  }

  /** Sends the entries that were read since the last turn. */
  send(): void {
    if (this.#readyToSend.length === 0) return;
    const readyEntries = this.#readyToSend;
    this.#readyToSend = [];
    for (const { to, entries } of readyEntries) this.#sendTo(to, entries);
    for (const { to } of readyEntries) this.#readNext(to, this.#streams.get(to)!);
  }

  #sendTo(to: number, entries: readonly Entry[]): void {
    const { messageEntriesMax, membershipHistory } = this.#context;
    for (let from = 0; from < entries.length; from += messageEntriesMax) {
      const part = entries.slice(from, from + messageEntriesMax);
      const floors = membershipHistory.floorsOf(part);
      // A membership change must be sent with its floor, the ballot in which it was counted as
      // chosen (rule 12). If this node does not know the floor, the peer needs a snapshot, which
      // includes the membership.
      if (floors === null) return this.#offerSnapshot(to);
      this.entriesSupplied += part.length;
      this.#context.send(to, { kind: "learn", entries: part, floors, chosenTo: this.#context.chosenTo() });
    }
  }

  #offerSnapshot(to: number): void {
    this.snapshotsOffered += 1;
    this.#context.offerSnapshot(to);
  }
}
