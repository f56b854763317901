import type { PeerMessage } from "@quorate/log";
import type { Entry, Sender } from "@quorate/paxos";
import { Checker } from "./checker.ts";

/** The last entry that a leader has sent, and who was sent it. */
interface LastSent {
  readonly entry: Entry;
  readonly receivers: Set<number>;
  /** The members that were sent an earlier batch, but not this entry. */
  readonly spared: Set<number>;
}

/** Checks K23: no heartbeat overtakes the entries that a leader has withheld from a member (rule 67). */
export class ThriftChecker extends Checker {
  /** By leader. */
  readonly #lastSent = new Map<number, LastSent>();

  override messageSent(node: number, _sender: Sender, to: readonly number[], message: PeerMessage): void {
    if (message.kind !== "accept" && message.kind !== "heartbeat") return;
    const known = this.#lastSent.get(node);
    const last = known?.entry.ballot === message.ballot ? known : undefined;
    if (message.kind === "accept") {
      if (message.entries[0]!.slot <= message.ackTo && to.some((member) => last?.spared.has(member)))
        this.coverage.hit("entry withheld from a member");
      return this.#noteEntry(node, last, message.entries.at(-1)!, to);
    }
    const overtaken = to.find((member) => last?.spared.has(member));
    if (overtaken === undefined) return;
    this.report("K23", `node ${node} sends node ${overtaken} a heartbeat, but not yet slot ${last!.entry.slot}`);
  }

  override processStarted(process: number): void {
    // After a lost promise, the new process may use the same ballot.
    this.#lastSent.delete(process);
  }

  #noteEntry(node: number, last: LastSent | undefined, entry: Entry, to: readonly number[]): void {
    if (last !== undefined && entry.slot < last.entry.slot) return;
    let sent = last;
    if (sent === undefined || entry.slot > sent.entry.slot) {
      // Any other entry may be followed by other members.
      const hasSameMembers = sent?.entry.kind === "batch" && sent.entry.slot === entry.slot - 1;
      const spared = new Set(hasSameMembers ? [...sent!.receivers, ...sent!.spared] : []);
      sent = { entry, receivers: new Set(), spared };
      this.#lastSent.set(node, sent);
    }
    for (const member of to) {
      sent.receivers.add(member);
      sent.spared.delete(member);
    }
  }
}
