import { argument } from "@quorate/base";
import type { Entry, Sender } from "@quorate/paxos";
import type { Announcement, PeerMessage, Transport } from "./transport.ts";

/** One message in a frame, and the process that sent it. */
export interface FramePart {
  readonly group: number;
  readonly sender: Sender;
  readonly message: PeerMessage;
}

/**
 * Decides when a frame arrives. A frame contains all messages that one node sends to another in one
 * turn, and has `bytes` bytes. The function may call `deliver` once, twice or never, but only in a
 * later turn. Until the first call, the frame counts as queued. To lose it without that effect, cut
 * the link during the call.
 *
 * `parts` are the messages in the frame. If there are none, `deliver` notifies node `to` that node
 * `from` refused a connection.
 */
export type FrameSchedule = (
  from: number,
  to: number,
  bytes: number,
  deliver: () => void,
  parts: readonly FramePart[],
) => void;

/** A network in memory that links the transports of its nodes, for tests and simulators. */
export interface MemoryNetwork {
  /**
   * Creates the transport of `node`, and closes the previous one. To simulate a restart of the
   * process, call this again.
   */
  transport(node: number): Transport;
  /**
   * Drops all frames from one node to the other until `heal`, including those already sent. Affects
   * this direction only.
   */
  cut(from: number, to: number): void;
  heal(from: number, to: number): void;
  /** Restores all links. */
  healAll(): void;
  /**
   * Reports to `from` that `to` refused a connection. A firewall can cause this although the
   * process of `to` is running.
   */
  refuse(from: number, to: number): void;
  /** Delivers a frame from `from` to `to` immediately, for example a copy of an earlier one. */
  inject(from: number, to: number, parts: readonly FramePart[]): void;
  /** The number of frames that have arrived. */
  readonly delivered: number;
}

/** The approximate size of a message without its payload. */
const MESSAGE_HEAD_BYTES = 64;

/** The approximate size of a message, exact enough for the limits on queues. */
function approximateBytesOf(message: PeerMessage): number {
  switch (message.kind) {
    case "accept":
    case "learn":
      return MESSAGE_HEAD_BYTES + bytesOf(message.entries);
    case "promise":
      return MESSAGE_HEAD_BYTES + bytesOf(message.votes);
    case "snapshot-chunk":
    case "relay":
      return MESSAGE_HEAD_BYTES + message.bytes.length;
    case "opinion-wanted":
      return message.commands.reduce((bytes, { command }) => bytes + command.length, MESSAGE_HEAD_BYTES);
    default:
      return MESSAGE_HEAD_BYTES;
  }
}

function bytesOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (let index = 0; index < entries.length; index++) bytes += entries[index]!.bytes.length;
  return bytes;
}

/** One direction of the link between two nodes. */
interface OutgoingLink {
  readonly to: number;
  /**
   * Messages that the next `endTurn` sends. If there are none, the link is not in
   * `MemoryTransport.#waiting`.
   */
  parts: FramePart[];
  partsBytes: number;
  /** Bytes that were sent and have not arrived yet. */
  queuedBytes: number;
}

class MemoryTransport implements Transport {
  readonly #network: Network;
  readonly #node: number;
  readonly #links: OutgoingLink[] = [];
  /** Links with messages of this turn, in the order of their first message. */
  #waiting: OutgoingLink[] = [];
  #receive: ((from: Sender, group: number, message: PeerMessage) => void) | null = null;
  #refused: ((node: number) => void) | null = null;
  #announced: FramePart | null = null;
  /** The announcement that was last received from each node. */
  readonly #heard: FramePart[] = [];

  constructor(network: Network, node: number) {
    this.#network = network;
    this.#node = node;
  }

  get isOpen(): boolean {
    return this.#receive !== null;
  }

  open(receive: (from: Sender, group: number, message: PeerMessage) => void, refused: (node: number) => void): void {
    this.#receive = receive;
    this.#refused = refused;
  }

  close(): void {
    this.#receive = null;
    this.#refused = null;
    for (const link of this.#waiting) link.parts = [];
    this.#waiting = [];
  }

  announce(sender: Sender, announcement: Announcement): void {
    this.#announced = { group: 0, sender, message: announcement };
    // Peers that have no link yet get the announcement with their first frame.
    this.send(0, sender, Object.keys(this.#links).map(Number), announcement);
  }

  send(group: number, sender: Sender, to: readonly number[], message: PeerMessage): void {
    if (this.#receive === null) return;
    const part: FramePart = { group, sender, message };
    const bytes = approximateBytesOf(message);
    for (let index = 0; index < to.length; index++) {
      const node = to[index]!;
      if (node === this.#node) continue;
      const link = this.#linkTo(node);
      if (link.parts.length === 0) {
        link.partsBytes = 0;
        this.#waiting.push(link);
      }
      link.parts.push(part);
      link.partsBytes += bytes;
    }
  }

  endTurn(): void {
    if (this.#waiting.length === 0) return;
    const links = this.#waiting;
    this.#waiting = [];
    for (const link of links) {
      const { to, parts, partsBytes: bytes } = link;
      link.parts = [];
      link.queuedBytes += bytes;
      let isFirstDelivery = true;
      const deliver = (): void => {
        if (isFirstDelivery) link.queuedBytes -= bytes;
        isFirstDelivery = false;
        this.#network.deliver(this, this.#node, to, parts);
      };
      this.#network.schedule(this.#node, to, bytes, deliver, parts);
    }
  }

  queuedBytes(node: number): number {
    return this.#links[node]?.queuedBytes ?? 0;
  }

  #linkTo(node: number): OutgoingLink {
    return (this.#links[node] ??= { to: node, parts: [], partsBytes: 0, queuedBytes: 0 });
  }

  /** Delivers the present announcement of the sender instead of those in the frame, which may be late or a copy. */
  receiveFrame(from: MemoryTransport, parts: readonly FramePart[]): void {
    const announced = from.#announced;
    if (announced !== null && this.#heard[from.#node] !== announced) {
      this.#heard[from.#node] = announced;
      this.#deliverPart(announced);
    }
    for (const part of parts) if (part.message.kind !== "announcement") this.#deliverPart(part);
  }

  #deliverPart({ sender, group, message }: FramePart): void {
    this.#receive?.(sender, group, message);
  }

  reportRefused(node: number): void {
    this.#refused?.(node);
  }
}

class Network implements MemoryNetwork {
  readonly schedule: FrameSchedule;
  readonly #transports = new Map<number, MemoryTransport>();
  readonly #cutLinks = new Set<number>();
  delivered = 0;

  constructor(schedule: FrameSchedule) {
    this.schedule = schedule;
  }

  transport(node: number): Transport {
    this.#transports.get(node)?.close();
    const transport = new MemoryTransport(this, node);
    this.#transports.set(node, transport);
    return transport;
  }

  cut(from: number, to: number): void {
    this.#cutLinks.add(linkNumberOf(from, to));
  }

  heal(from: number, to: number): void {
    this.#cutLinks.delete(linkNumberOf(from, to));
  }

  healAll(): void {
    this.#cutLinks.clear();
  }

  refuse(from: number, to: number): void {
    this.#transports.get(from)?.reportRefused(to);
  }

  inject(from: number, to: number, parts: readonly FramePart[]): void {
    const sender = this.#transports.get(from);
    if (sender !== undefined) this.deliver(sender, from, to, parts);
  }

  #isCut(from: number, to: number): boolean {
    return this.#cutLinks.size > 0 && this.#cutLinks.has(linkNumberOf(from, to));
  }

  /**
   * Delivers a frame. If the receiving node is not running, the sender is notified of a refused
   * connection in a later turn.
   */
  deliver(transport: MemoryTransport, from: number, to: number, parts: readonly FramePart[]): void {
    if (this.#isCut(from, to)) return;
    const receiver = this.#transports.get(to);
    if (receiver !== undefined && receiver.isOpen) {
      this.delivered += 1;
      receiver.receiveFrame(transport, parts);
      return;
    }
    if (this.#isCut(to, from)) return;
    const sender = this.#transports.get(from);
    const refuse = (): void => {
      if (this.#transports.get(from) === sender && !(this.#transports.get(to)?.isOpen ?? false))
        sender?.reportRefused(to);
    };
    this.schedule(to, from, 0, refuse, []);
  }
}

/** Returns a number that identifies one direction of a link. Node ids are below 1024. */
function linkNumberOf(from: number, to: number): number {
  return from * 1024 + to;
}

/**
 * Creates a network whose frames arrive when `schedule` decides. The network itself never repeats
 * or reorders frames. It drops a frame only if the link is cut or the receiver is not running.
 */
export function memoryNetwork(schedule: FrameSchedule): MemoryNetwork {
  argument.checkArguments("memoryNetwork", { schedule: argument.callback }, arguments);
  return new Network(schedule);
}
