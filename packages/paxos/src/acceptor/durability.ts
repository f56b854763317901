import type { Ballot } from "../ballot.ts";
import { FadingMaximum } from "../election/fading-maximum.ts";
import { OutputQueue } from "../output/output-queue.ts";
import { must } from "../invariants.ts";
import type { Message } from "../message.ts";
import type { DurableRecord } from "./record.ts";

/**
 * After a longer stall, in milliseconds, a write has probably ended long before this process noticed
 * it, so its time says nothing about the disk.
 */
const SHORT_STALL_MS_MAX = 5_000;

/**
 * The state of a node after the engine's output number `seq`. The node may report this state to
 * others only once the records of that output are durable.
 */
export interface DurableMark {
  readonly seq: number;
  readonly promised: Ballot;
  /** The ballot that `acceptedTo` refers to. */
  readonly voteBallot: Ballot;
  readonly acceptedTo: number;
  readonly chosenTo: number;
}

/** The methods of an engine that `Durability` calls. */
export interface DurabilityContext {
  /** Returns a mark with the node's present state and the output number `seq`. */
  createMark(seq: number): DurableMark;
  /**
   * Whether a withheld message may still be sent. Promises and heartbeat replies, for example, are
   * dropped once a higher ballot is promised (rule 2).
   */
  isStillValid(message: Message): boolean;
  /** Sends a message immediately, to other nodes or to this node itself. */
  send(to: readonly number[], message: Message): void;
}

/** A message that must not be sent before the records of output number `seq` are durable. */
interface Withheld {
  readonly seq: number;
  readonly to: readonly number[];
  readonly message: Message;
}

/**
 * Collects records for the disk, and withholds the messages that depend on them. A message passed
 * to `whenDurable`, such as a prepare or promise, is sent only after the host has reported that all
 * earlier records are durable. The `accepted` message reports only the state in `durable`, so it
 * never has to wait.
 */
export class Durability {
  /** Number of the last output that had records. Outputs without records are not counted. */
  seq = 0;
  /** Number of the last output whose records are durable. */
  persistedSeq = 0;
  /**
   * Number of the last write unit that is known to be synced. A write unit is one synced write of
   * the host's log.
   */
  syncedUnit: number;
  /** Records for the next output. */
  readonly records: OutputQueue<DurableRecord> = new OutputQueue();
  /** The latest state of this node that is certainly on disk. */
  durable: DurableMark;
  /**
   * When records last became durable, or when the oldest waiting records were passed to the host,
   * whichever is later. Infinity if no records wait for the disk.
   */
  waitingSinceMs: number = Infinity;
  /** How long recent writes took until they were durable, in milliseconds. */
  readonly writesMs: FadingMaximum = new FadingMaximum();
  /** The same as `waitingSinceMs`, but short stalls do not change it. */
  private writingSinceMs: number = Infinity;
  private marks: DurableMark[] = [];
  private withheld: Withheld[] = [];
  private readonly context: DurabilityContext;

  constructor(context: DurabilityContext, unit: number, durable: DurableMark) {
    this.context = context;
    this.syncedUnit = unit;
    this.durable = durable;
  }

  /** Adds a record to the next output, and returns the number of that output. */
  record(record: DurableRecord): number {
    this.records.push(record);
    return this.seq + 1;
  }

  /** Whether every record made so far is durable. */
  get isAllDurable(): boolean {
    return this.records.length === 0 && this.seq === this.persistedSeq;
  }

  get withholdsMessages(): boolean {
    return this.withheld.length > 0;
  }

  /**
   * Sends a message once every record made so far is durable.
   *
   * While the disk is stalled, the engine may repeat the same message many times. So of all
   * messages with the same kind, the same receivers and the same `seq`, only the latest is kept.
   * Dropping the others is safe, because any message may be lost.
   */
  whenDurable(to: readonly number[], message: Message): void {
    if (this.isAllDurable) return this.context.send(to, message);
    const seq = this.records.length > 0 ? this.seq + 1 : this.seq;
    for (let index = this.withheld.length - 1; index >= 0 && this.withheld[index]!.seq === seq; index--) {
      const withheldMessage = this.withheld[index]!;
      if (withheldMessage.message.kind !== message.kind || !sameNodes(withheldMessage.to, to)) continue;
      this.withheld[index] = { seq, to, message };
      return;
    }
    this.withheld.push({ seq, to, message });
  }

  /**
   * Assigns the next output number to the collected records, which are about to be passed to the
   * host. Returns that number, or the previous one if there are no records.
   */
  numberRecords(nowMs: number): number {
    if (this.records.length > 0) {
      this.seq++;
      this.marks.push(this.context.createMark(this.seq));
      if (this.waitingSinceMs === Infinity) this.waitingSinceMs = this.writingSinceMs = nowMs;
    }
    return this.seq;
  }

  /**
   * Must be called after this process was stalled. The disk may have finished its work meanwhile, so
   * this time does not count as waiting for the disk.
   */
  onStall(stalledMs: number): void {
    this.waitingSinceMs += stalledMs;
    if (stalledMs > SHORT_STALL_MS_MAX) this.writingSinceMs += stalledMs;
  }

  /**
   * Updates `durable` after a change of state that needs no record. Does nothing while records wait
   * for the disk.
   */
  refreshDurable(): void {
    if (this.isAllDurable) this.advance(this.context.createMark(this.seq));
  }

  private advance(mark: DurableMark): void {
    const { promised, voteBallot, acceptedTo, chosenTo } = this.durable;
    must(mark.promised >= promised, "the durable promised ballot never falls (rule 2)");
    must(mark.chosenTo >= chosenTo, "the durable chosenTo never falls");
    must(
      mark.voteBallot > voteBallot || (mark.voteBallot === voteBallot && mark.acceptedTo >= acceptedTo),
      "the durable watermark of a ballot never falls (rule 4)",
    );
    this.durable = mark;
  }

  /**
   * Called when the records of all outputs up to number `seq` are durable. Sends the messages that
   * waited for these records. Returns false if it was already known that they are durable.
   */
  persisted(seq: number, unit: number, nowMs: number): boolean {
    if (unit > this.syncedUnit) this.syncedUnit = unit;
    if (seq <= this.persistedSeq) return false;
    this.persistedSeq = seq;
    if (this.writingSinceMs < nowMs) this.writesMs.record(nowMs - this.writingSinceMs, nowMs);
    let coveredMarkCount = 0;
    while (coveredMarkCount < this.marks.length && this.marks[coveredMarkCount]!.seq <= seq)
      this.advance(this.marks[coveredMarkCount++]!);
    if (coveredMarkCount > 0) this.marks.splice(0, coveredMarkCount);
    this.refreshDurable();
    this.waitingSinceMs = this.writingSinceMs = this.marks.length === 0 ? Infinity : nowMs;
    let sendableCount = 0;
    while (sendableCount < this.withheld.length && this.withheld[sendableCount]!.seq <= seq) sendableCount++;
    if (sendableCount > 0) {
      const sendable = this.withheld.splice(0, sendableCount);
      for (const { to, message } of sendable) if (this.context.isStillValid(message)) this.context.send(to, message);
    }
    return true;
  }

  /** Returns everything that still waits for the disk, for `Engine.fingerprint` in tests. */
  pending(): readonly unknown[] {
    return [
      this.marks.map((mark) => [mark.promised, mark.voteBallot, mark.acceptedTo, mark.chosenTo]),
      this.withheld.map((held) => [held.to, held.message]),
    ];
  }
}

function sameNodes(one: readonly number[], other: readonly number[]): boolean {
  return one.length === other.length && one.every((node, index) => node === other[index]);
}
