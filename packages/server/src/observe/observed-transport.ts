import type { PeerMessage, Transport } from "@quorate/log";
import type { Sender } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";

/** What an {@link ObservedTransport} reports. */
export interface TransportObserver {
  /** The last chunk of a snapshot was sent to `peer`. */
  snapshotSent(peer: number, slot: number, bytes: number): void;
  /**
   * `node` resigned as leader of the main group; `successor`: the node that should lead next, or 0.
   */
  resigned(node: number, successor: number): void;
  /**
   * `node` refuses connections after the link to it was lost. This normally means that its process
   * has ended.
   */
  processEnded(node: number): void;
  /** `node` has applied the log of the main group up to `slot`. */
  peerApplied(node: number, slot: number): void;
}

/**
 * Passes all calls on to another transport, and reports the few messages that become events or
 * metrics.
 */
export class ObservedTransport implements Transport {
  readonly #transport: Transport;
  readonly #observer: TransportObserver;

  constructor(transport: Transport, observer: TransportObserver) {
    this.#transport = transport;
    this.#observer = observer;
  }

  get copiesBytes(): boolean {
    return this.#transport.copiesBytes === true;
  }

  announce(...args: Parameters<Transport["announce"]>): void {
    this.#transport.announce(...args);
  }

  send(group: number, sender: Sender, to: readonly number[], message: PeerMessage): void {
    this.#transport.send(group, sender, to, message);
    if (message.kind !== "snapshot-chunk" || message.bytes.length === 0) return;
    const { slot, position, bytes, bytesTotal } = message;
    if (position + bytes.length < bytesTotal) return;
    for (const peer of to) this.#observer.snapshotSent(peer, slot, bytesTotal);
  }

  endTurn(): void {
    this.#transport.endTurn();
  }

  queuedBytes(node: number): number {
    return this.#transport.queuedBytes(node);
  }

  onSlowFrame(advanced: (node: number) => void): void {
    this.#transport.onSlowFrame?.(advanced);
  }

  describeOtherClusters(): readonly string[] {
    return this.#transport.describeOtherClusters?.() ?? [];
  }

  open(receive: (from: Sender, group: number, message: PeerMessage) => void, refused: (node: number) => void): void {
    this.#transport.open(
      (from, group, message) => {
        if (group === MAIN_GROUP) this.#observe(from.node, message);
        receive(from, group, message);
      },
      (node) => {
        this.#observer.processEnded(node);
        refused(node);
      },
    );
  }

  close(): void {
    this.#transport.close();
  }

  #observe(from: number, message: PeerMessage): void {
    if (message.kind === "resign") this.#observer.resigned(from, message.successor);
    else if (message.kind === "digest") this.#observer.peerApplied(from, message.slot);
  }
}
