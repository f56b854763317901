import type { RelayObserver } from "@quorate/net";
import type { Report } from "../../world/facts/catalogue.ts";
import { valueIdentity } from "../../world/state/value-identity.ts";

/** One end of a relayed connection, and the messages that it has sent. */
interface SendingEnd {
  readonly node: number;
  /** The hashes of its messages, in the order in which it sent them. */
  readonly hashes: number[];
}

/**
 * Checks that the n-th message that a relayed connection delivers is the n-th one that its other
 * end has sent (J9).
 *
 * Clients rarely notice a violation, because sessions hide most repeated requests. So this check
 * compares the messages themselves. It does not rely on the numbers that the nodes give them.
 */
export class RelayLedger {
  readonly #report: Report;
  /** The sending end of each connection, by the id that this end gave the connection. */
  readonly #senders = new Map<number, SendingEnd>();
  /**
   * How many messages were delivered, by the id that the receiver gave the connection. A
   * repeated first message opens a second connection at the receiver, which has its own count.
   */
  readonly #deliveredCounts = new Map<number, number>();

  constructor(report: Report) {
    this.#report = report;
  }

  /** Returns the observer for the relayed connections of a node. */
  observerOf(node: number): RelayObserver {
    return {
      sent: (connection, bytes) => this.#addSent(node, connection, bytes),
      delivered: (connection, remoteConnection, bytes) =>
        this.#checkDelivery(node, connection, remoteConnection, bytes),
    };
  }

  #addSent(node: number, connection: number, bytes: Uint8Array): void {
    const sender = this.#senders.getOrInsert(connection, { node, hashes: [] });
    sender.hashes.push(valueIdentity(bytes));
  }

  #checkDelivery(node: number, connection: number, remoteConnection: number, bytes: Uint8Array): void {
    const count = this.#deliveredCounts.get(connection) ?? 0;
    this.#deliveredCounts.set(connection, count + 1);
    const sender = this.#senders.get(remoteConnection);
    const hash = valueIdentity(bytes);
    if (sender?.hashes[count] === hash) return;
    const index = sender?.hashes.lastIndexOf(hash) ?? -1;
    const origin = index < 0 ? "the other end never sent it" : `node ${sender!.node} sent it as message ${index + 1}`;
    this.#report("J9", `node ${node} receives message ${count + 1} of a relayed connection, but ${origin}`);
  }
}
