import { type Entry, type Output, type PromiseMessage, SLOT_MAX } from "@quorate/paxos";
import { IgnoringObserver } from "../../sim/src/world/facts/observer.ts";

type Sent = Parameters<IgnoringObserver["messageSent"]>[3];

/** Counts rare events of a lab, so that a test can assert that its schedules reach them. */
export class RareEvents extends IgnoringObserver {
  readonly counts: Map<string, number> = new Map<string, number>();

  met(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  override messageSent(_node: number, _sender: unknown, _to: readonly number[], message: Sent): void {
    if (message.kind === "reject") this.met("reject");
    else if (message.kind === "promise") this.promised(message);
    else if (message.kind === "accept") {
      for (const { origin, kind } of message.entries) {
        if (origin !== message.ballot) this.met("re-proposal");
        else if (kind === "noop") this.met("no-op");
      }
    }
  }

  private promised({ slotTo, votes }: PromiseMessage): void {
    if (slotTo < SLOT_MAX) this.met("paged promise");
    if (votes.length > 0) this.met("promise with votes");
  }

  override output(_node: number, { reads, records }: Output, clockMs: number): void {
    if (records.some((record) => "regainedAt" in record)) this.met("regained vote");
    for (const { bound, validUntilMs } of reads)
      if (bound >= 0 && validUntilMs > clockMs) this.met(validUntilMs === Infinity ? "read confirmed" : "lease read");
  }

  override applied(_node: number, { kind }: Entry, tookEffect: boolean): void {
    if (kind === "members") this.met("membership change");
    if (kind === "batch" && !tookEffect) this.met("void batch");
  }

  override snapshotInstalled(): void {
    this.met("snapshot installed");
  }

  override diskDamaged(): void {
    this.met("damaged record");
  }

  override diskReplaced(): void {
    this.met("wiped disk");
  }
}
