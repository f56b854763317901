import type { Clock } from "@quorate/base";
import { keyedInteger } from "@quorate/client";
import type { Host, Relay } from "@quorate/log";
import { fitReason, type Socket, type SocketEvents } from "../socket.ts";

/** The part of a host that carries connections between the client ports of two nodes. */
export type RelayCarrier = Pick<Host, "relay" | "queuedBytes">;

/**
 * Sees the messages that enter and leave relayed connections, so that the simulator can check them.
 * `connection` is the number that this node gave the connection.
 */
export interface RelayObserver {
  sent(connection: number, bytes: Uint8Array): void;
  /** @param remoteConnection - the number that the sender gave the connection. */
  delivered(connection: number, remoteConnection: number, bytes: Uint8Array): void;
}

/** Options of {@link RelaySockets}. */
export interface RelaySocketsOptions {
  readonly clock: Clock;
  /** A random number, different at each start. */
  readonly seed: number;
  /** Returns the host; null while it does not run. */
  readonly carrier: () => RelayCarrier | null;
  /** Serves a connection that another node has opened. */
  readonly accept: (make: (events: SocketEvents) => Socket) => void;
  readonly observer?: RelayObserver;
}

/** Milliseconds between two checks whether a socket is drained. */
const DRAIN_CHECK_MS = 10;

/**
 * A socket counts as drained when at most this many bytes wait on the link between the nodes. There
 * are nearly always some, because the link also carries the messages of the log.
 */
const DRAINED_BYTES = 64 * 1024;

const NO_BYTES = new Uint8Array(0);

/**
 * Connections between the client ports of two nodes, over the link that their hosts share.
 *
 * That link may lose, repeat and delay messages. A relayed connection is still as reliable as TCP:
 * each message arrives once and in order, or the connection ends.
 */
export class RelaySockets {
  readonly #options: RelaySocketsOptions;
  /** The open connections, by the number that this node gave them. */
  readonly #sockets = new Map<number, RelaySocket>();
  #openedCount = 0;

  constructor(options: RelaySocketsOptions) {
    this.#options = options;
  }

  /**
   * Opens a connection to another node. Send one message, and then wait for a reply before you send
   * more. The reply contains the id that the other node gave the connection. All later messages
   * need this id.
   */
  open(node: number, events: SocketEvents): Socket {
    const socket = this.#add(node, 0, events);
    this.#options.clock.endOfTurn(() => {
      if (this.#sockets.get(socket.id) === socket) events.opened();
    });
    return socket;
  }

  /** Handles a message from another node. */
  receive(node: number, message: Relay): void {
    const { to, from, number } = message;
    if (to === 0) {
      // Only a message with the number 1 opens a connection. Any other message belongs to a
      // connection that the other node closed before it received a reply. Ignore it.
      if (number === 1) this.#accept(node, message);
      return;
    }
    const socket = this.#sockets.get(to);
    if (socket !== undefined && socket.node === node && socket.isFrom(from)) return socket.receive(message);
    // This node does not have the connection: it has ended here, or belonged to an earlier process.
    // Tell the other node that the connection has ended, because it may still wait for a reply.
    if (number !== 0) this.#send(node, { kind: "relay", to: from, from: to, number: 0, bytes: NO_BYTES });
  }

  /** A long frame of `node` is arriving. The next message of each connection is in it, or behind it. */
  noteSlowFrame(node: number): void {
    for (const socket of this.#sockets.values()) if (socket.node === node) socket.noteSlowFrame();
  }

  #accept(node: number, message: Relay): void {
    let socket: RelaySocket | null = null;
    this.#options.accept((events) => (socket = this.#add(node, message.from, events)));
    (socket as RelaySocket | null)?.receive(message);
  }

  #add(node: number, remoteConnectionId: number, events: SocketEvents): RelaySocket {
    const { clock, seed, carrier, observer } = this.#options;
    const socket: RelaySocket = new RelaySocket({
      id: keyedInteger(seed, ++this.#openedCount),
      node,
      remoteConnectionId,
      clock,
      events,
      observer,
      send: (message) => this.#send(node, message),
      queuedBytes: () => carrier()?.queuedBytes(node) ?? 0,
      ended: () => this.#sockets.delete(socket.id),
    });
    this.#sockets.set(socket.id, socket);
    return socket;
  }

  #send(node: number, message: Relay): void {
    this.#options.carrier()?.relay(node, message);
  }
}

interface RelaySocketOptions {
  readonly id: number;
  readonly node: number;
  /** The number that the other node gave the connection; 0 if it is not known yet. */
  readonly remoteConnectionId: number;
  readonly clock: Clock;
  readonly events: SocketEvents;
  readonly observer: RelayObserver | undefined;
  send(message: Relay): void;
  queuedBytes(): number;
  ended(): void;
}

/** One end of a relayed connection. */
class RelaySocket implements Socket {
  readonly id: number;
  readonly node: number;
  readonly #options: RelaySocketOptions;
  #remoteConnectionId: number;
  /** The numbers of the last message that was sent, and of the last one that was received. */
  #lastSent = 0;
  #lastReceived = 0;
  #isOpen = true;
  #isDrainCheckScheduled = false;

  constructor(options: RelaySocketOptions) {
    this.id = options.id;
    this.node = options.node;
    this.#options = options;
    this.#remoteConnectionId = options.remoteConnectionId;
  }

  get queuedBytes(): number {
    return this.#options.queuedBytes();
  }

  /** Returns whether a message comes from the other end of this connection. */
  isFrom(remoteConnectionId: number): boolean {
    return this.#remoteConnectionId === 0 || this.#remoteConnectionId === remoteConnectionId;
  }

  receive({ from, number, bytes }: Relay): void {
    const { events, observer } = this.#options;
    this.#remoteConnectionId = from;
    if (number === 0) return this.#end(new TextDecoder().decode(bytes));
    // Ignore a repeated message. The request in it may have been refused the first time, and the
    // client may already know that it was not applied. If this node handled the message again, the
    // request could still be applied.
    if (number <= this.#lastReceived) return;
    if (number > this.#lastReceived + 1) return this.#closeBothEnds("a message was lost between the nodes");
    this.#lastReceived = number;
    observer?.delivered(this.id, from, bytes);
    events.alive();
    events.message(bytes);
  }

  noteSlowFrame(): void {
    this.#options.events.receiving?.();
  }

  send(message: Uint8Array): void {
    if (!this.#isOpen) return;
    this.#options.observer?.sent(this.id, message);
    this.#lastSent += 1;
    this.#sendNumbered(this.#lastSent, message);
    this.#scheduleDrainCheck();
  }

  /** Does nothing: both ends use the pings of the client protocol. */
  ping(): void {}

  close(_code: number, reason: string): void {
    this.#closeBothEnds(reason);
  }

  terminate(): void {
    this.#closeBothEnds("");
  }

  #sendNumbered(number: number, bytes: Uint8Array): void {
    this.#options.send({ kind: "relay", to: this.#remoteConnectionId, from: this.id, number, bytes });
  }

  /** Ends the connection at both ends. */
  #closeBothEnds(reason: string): void {
    if (!this.#isOpen) return;
    this.#sendNumbered(0, new TextEncoder().encode(fitReason(reason)));
    this.#end(reason);
  }

  #end(reason: string): void {
    if (!this.#isOpen) return;
    const { clock, events, ended } = this.#options;
    this.#isOpen = false;
    ended();
    clock.endOfTurn(() => events.closed({ code: 1006, reason, refused: false }));
  }

  /** Calls `drained` as soon as at most `DRAINED_BYTES` wait on the link to the other node. */
  #scheduleDrainCheck(): void {
    if (this.#isDrainCheckScheduled) return;
    this.#isDrainCheckScheduled = true;
    const { clock, events } = this.#options;
    clock.after(DRAIN_CHECK_MS, () => {
      this.#isDrainCheckScheduled = false;
      if (!this.#isOpen) return;
      if (this.queuedBytes <= DRAINED_BYTES) events.drained();
      else this.#scheduleDrainCheck();
    });
  }
}
