import { type Clock, type Usage, UsageMeter } from "@quorate/base";
import { type Origin, type Place, RequestQueue } from "@quorate/client";

/** The same as that of a command. */
const TIMEOUT_MS = 7_000;
/** One connection may carry all requests of Kubernetes, so a few slow ones must not fill its window. */
const WINDOW = { firstCount: 1_000, countMin: 8 };
/** A request costs about as much as this many further bytes. */
const REQUEST_BYTES = 2_048;

interface Applicant {
  /** Names its connection. */
  readonly client: string;
  readonly bytes: Uint8Array;
  /** Its turn has come. */
  begin(): void;
  /** It cannot be answered in time, and has not begun. */
  refuse(): void;
}

export class IntakeEntry {
  readonly applicant: Applicant;
  readonly content: { readonly bytes: Uint8Array };
  readonly startedMs: number;
  readonly timeoutMs: number = TIMEOUT_MS;
  readonly deadlineMs: number;
  readonly origin: Origin;
  place: Place<IntakeEntry> | null = null;

  constructor(applicant: Applicant, nowMs: number) {
    this.applicant = applicant;
    this.content = applicant;
    this.startedMs = nowMs;
    this.deadlineMs = nowMs + TIMEOUT_MS;
    this.origin = { key: applicant.client };
  }
}

/**
 * Lets requests of etcd's clients wait as Quorate's client lets its own: behind a window, by turns, and with shedding.
 * They wait before they are decoded. Otherwise, a flood would leave the node no CPU time to answer any of them.
 */
export class Intake {
  readonly #clock: Clock;
  readonly #queue: RequestQueue<IntakeEntry>;
  readonly #usage = new UsageMeter<string>();
  #isScheduled = false;
  #cancelProbe: (() => void) | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#queue = new RequestQueue(clock, WINDOW);
  }

  get delayMs(): number {
    return this.#queue.delayMs;
  }

  /** The connections that have had most of the turns in the last seconds. Empty without a backlog. */
  findBusiest(count: number): readonly Usage<string>[] {
    return this.#usage.top(count, this.#clock.nowMs());
  }

  /** Calls `begin` or `refuse`, now or later, unless `leave` comes first. */
  enter(entry: IntakeEntry): void {
    if (this.#queue.join(entry)) return this.#begin(entry, entry.startedMs);
    this.#queue.add(entry);
    this.#serveSoon();
  }

  /** Must be called once, when the request has ended or its client has gone. */
  leave(entry: IntakeEntry, hasSucceeded: boolean): void {
    const place = entry.place!;
    if (place.waits !== null) this.#queue.noteGone(entry, this.#clock.nowMs());
    // An error may come at once, or after an election.
    place.isRepeated = !hasSucceeded;
    this.#queue.leave(entry, true);
    if (this.#queue.size > 0 || this.#cancelProbe !== null) this.#serveSoon();
  }

  #begin(entry: IntakeEntry, nowMs: number): void {
    this.#queue.noteSent(entry, nowMs);
    entry.applicant.begin();
  }

  #serve(): void {
    const queue = this.#queue;
    this.#cancelProbe?.();
    this.#cancelProbe = null;
    while (queue.size > 0) {
      const nowMs = this.#clock.nowMs();
      const entry = queue.take(nowMs);
      if (entry === undefined) {
        if (queue.probeAtMs > nowMs)
          this.#cancelProbe = this.#clock.after(queue.probeAtMs - nowMs, () => this.#serve());
        return;
      }
      if (queue.mustShed(entry, nowMs)) entry.applicant.refuse();
      else {
        this.#usage.add(entry.applicant.client, REQUEST_BYTES + entry.content.bytes.length, nowMs);
        this.#begin(entry, nowMs);
      }
    }
  }

  #serveSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.endOfTurn(() => {
      this.#isScheduled = false;
      this.#serve();
    });
  }
}
