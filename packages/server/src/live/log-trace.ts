import type { ReplicaObserver } from "@quorate/log";
import { type Entry, NO_BYTES, type Output, showBallot } from "@quorate/paxos";
import type { DescribeEntry } from "./describe-entry.ts";

/** Number of slots that a node remembers for its live page. */
const SLOTS_REMEMBERED = 128;

/**
 * Maximum size of the buffer that contains the bytes of an entry. If the buffer is larger, the
 * trace remembers the entry without its bytes.
 *
 * All of the buffer stays in memory as long as the trace refers to the entry's bytes. With this
 * limit, all remembered slots together keep at most 8 MiB in memory.
 */
const BUFFER_BYTES_MAX = 64 * 1024;

/**
 * What one node knows about one slot of its log. `words` is empty if the entry was not described.
 */
export interface TracedSlot {
  readonly slot: number;
  readonly words: string;
  /** The ballot of this node's vote, as `counter.node`. */
  readonly ballot: string;
  readonly bytes: number;
  /** Whether this node knows that the entry is chosen. */
  readonly isChosen: boolean;
  /**
   * Milliseconds between the vote of this node and the moment when it knew that the entry was
   * chosen; 0 while it does not know.
   */
  readonly chosenAfterMs: number;
}

/**
 * Maximum number of entries that one call of `read` describes, newest first. Later calls describe
 * the others. The number is limited, because an entry must be completely decoded to describe it.
 * Under load, this takes most of the processor time that the live page uses.
 */
const DESCRIBED_MAX = 16;

interface RememberedSlot {
  entry: Entry | null;
  bytes: number;
  votedAtMs: number;
  chosenAtMs: number;
  /** Null until `read` has described the entry. */
  description: string | null;
}

/**
 * Remembers the last slots of a replica's log, for the live page. It keeps references to the
 * entries, and decodes them only when a page reads them.
 */
export class LogTrace implements ReplicaObserver {
  readonly keptEntryBytesMax: number = BUFFER_BYTES_MAX;
  readonly #describe: DescribeEntry;
  readonly #ring: readonly RememberedSlot[] = Array.from({ length: SLOTS_REMEMBERED }, () => ({
    entry: null,
    bytes: 0,
    votedAtMs: 0,
    chosenAtMs: 0,
    description: null,
  }));
  #slotLast = 0;
  #chosenTo = 0;

  constructor(describe: DescribeEntry) {
    this.#describe = describe;
  }

  began(...[, , durable]: Parameters<ReplicaObserver["began"]>): void {
    for (const entry of durable.accepted.slice(-SLOTS_REMEMBERED)) this.#voted(entry, 0);
    this.#chosenTo = durable.chosenTo;
  }

  output({ records, chosen, chosenTo }: Output, nowMs: number): void {
    for (const record of records) if (record.kind === "accepted") this.#voted(record.entry, nowMs);
    for (const { slot } of chosen) {
      const remembered = this.#ring[slot % SLOTS_REMEMBERED]!;
      if (remembered.entry?.slot === slot) remembered.chosenAtMs = nowMs;
    }
    this.#chosenTo = chosenTo;
  }

  #voted(entry: Entry, nowMs: number): void {
    const remembered = this.#ring[entry.slot % SLOTS_REMEMBERED]!;
    const isSmall = entry.bytes.buffer.byteLength <= BUFFER_BYTES_MAX;
    remembered.entry = isSmall ? entry : { ...entry, bytes: NO_BYTES };
    remembered.bytes = entry.bytes.length;
    remembered.votedAtMs = nowMs;
    remembered.chosenAtMs = 0;
    remembered.description = isSmall ? null : "";
    this.#slotLast = Math.max(this.#slotLast, entry.slot);
  }

  /** Returns the last `count` slots that this node voted for, in slot order. */
  read(count: number): readonly TracedSlot[] {
    const slots: TracedSlot[] = [];
    let described = 0;
    const slotFirst = Math.max(1, this.#slotLast - Math.min(count, SLOTS_REMEMBERED) + 1);
    for (let slot = this.#slotLast; slot >= slotFirst; slot--) {
      const remembered = this.#ring[slot % SLOTS_REMEMBERED]!;
      const { entry, bytes, votedAtMs, chosenAtMs } = remembered;
      if (entry?.slot !== slot) continue;
      if (remembered.description === null && described < DESCRIBED_MAX) {
        remembered.description = this.#describe(entry);
        described += 1;
      }
      slots.push({
        slot,
        ballot: showBallot(entry.ballot),
        bytes,
        isChosen: slot <= this.#chosenTo,
        chosenAfterMs: chosenAtMs === 0 || votedAtMs === 0 ? 0 : chosenAtMs - votedAtMs,
        words: remembered.description ?? "",
      });
    }
    return slots.reverse();
  }

  readsAsked(): void {}
  readsAnswered(): void {}
  applied(): void {}
  checkpointing(): void {}
  checkpointed(): void {}
  installed(): void {}
}
