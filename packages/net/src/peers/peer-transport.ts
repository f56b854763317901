import { type Clock, freeBytes, LARGE_BYTES_MIN } from "@quorate/base";
import type { Announcement, NodeAddress, PeerMessage, Transport } from "@quorate/log";
import type { Sender } from "@quorate/paxos";
import {
  decodePeerFrame,
  decodePeerHello,
  type EncodedItem,
  encodePeerHello,
  encodePeerMessage,
  encodeSender,
  joinItems,
  type PeerHello,
  type ReceivedMessage,
} from "../codec/index.ts";
import { type Counters, createCounters } from "../counters.ts";
import {
  checkDisk,
  checkPeerHello,
  CloseCode,
  type HandshakeRefusal,
  type OwnIdentity,
  toRefusal,
} from "../handshake.ts";
import { NET_LIMITS, type NetLimits } from "../limits.ts";
import type { OpenSocket, Socket, SocketEvents } from "../socket.ts";
import { AddressBook } from "./address-book.ts";
import { FormerMembers } from "./former-members.ts";
import { checkRelease } from "./old-peers.ts";
import { OtherClusters } from "./other-clusters.ts";
import { PeerLink } from "./peer-link.ts";
import type { PeerStatus } from "./peer-status.ts";

/** Options of {@link createPeerTransportOver}. */
export interface PeerTransportOptions {
  readonly cluster: string;
  readonly node: number;
  /**
   * Returns the incarnation of this node, a number that identifies its disk. 0 while it is not
   * known. By default, always returns 0.
   *
   * If two machines run as the same node, peers choose one of them by this number, see
   * `memberIncarnation`. The consensus protocol uses the incarnation in the `Sender` of each message
   * instead.
   */
  readonly incarnation?: () => number;
  /**
   * Where each node listens for peers: `ws://host:port` or `wss://host:port` by node id. This node
   * announces its own address to the others.
   */
  readonly peers: ReadonlyMap<number, string>;
  /**
   * The addresses that were last passed to `saveAddresses`, before a restart. The default is none.
   */
  readonly savedAddresses?: readonly NodeAddress[];
  /**
   * Saves the addresses of the nodes for the next start. Called when the transport opens, and when
   * the address of a node has changed. Keep all fields of each address. By default, nothing is saved.
   */
  readonly saveAddresses?: (addresses: readonly NodeAddress[]) => void;
  /**
   * Returns whether a node is a member of the cluster. If a removed node stops answering, this node
   * only probes its address for a second cluster, and waits until the removed node connects. Until then, `endpoints` does not
   * include the removed node. By default, every node is a member.
   */
  readonly isMember?: (node: number) => boolean;
  /**
   * Returns whether a node has left the cluster; null while this node cannot tell. A node that has left and has been
   * silent for a week is forgotten until it calls. By default, no node is forgotten.
   */
  readonly hasLeft?: (node: number) => boolean | null;
  /**
   * Returns the incarnation with which a node is a member of the cluster; 0 if not known. If two
   * machines run as the same node with different disks, the member gets the link. If neither is a
   * member, the first one keeps it. By default, always returns 0.
   */
  readonly memberIncarnation?: (node: number) => number;
  readonly clock: Clock;
  /**
   * A random number, different at each start. It determines the random length of the pauses between
   * attempts to connect.
   */
  readonly seed: number;
  /** The secret that all nodes share. The default is none. */
  readonly credential?: string;
  /**
   * Whether to refuse peers whose release is too old for a rolling upgrade. By default, they are accepted, because
   * simulated nodes announce low versions in order to write old logs.
   */
  readonly refusesOldPeers?: boolean;
  readonly limits?: Partial<NetLimits>;
  /** Opens the WebSocket to a peer. */
  readonly openSocket: OpenSocket;
}

/** The transport between nodes over WebSockets. */
export interface PeerTransport extends Transport {
  /** Serves a connection that was accepted at `PEER_PATH`. */
  accept(make: (events: SocketEvents) => Socket): void;
  /**
   * Where each node listens, including this node. The map changes when a node gets another address,
   * joins, or was removed and stopped.
   */
  readonly endpoints: ReadonlyMap<number, string>;
  /** Returns the status of the link to each peer, in ascending order of node ids. */
  status(): readonly PeerStatus[];
  counters(): Readonly<Record<string, number>>;
}

/** The URL path at which a node accepts its peers. */
export const PEER_PATH = "/peer";

/**
 * Creates the transport between nodes over any kind of WebSocket. It connects to no peer before
 * `open` is called.
 */
export function createPeerTransportOver(options: PeerTransportOptions): PeerTransport {
  return new WebSocketTransport(options);
}

class WebSocketTransport implements PeerTransport {
  readonly copiesBytes = true;
  readonly #self: OwnIdentity;
  readonly #clock: Clock;
  readonly #limits: NetLimits;
  /**
   * Maximum total size of the messages in one frame, in bytes. If the messages of a turn need more,
   * they are sent in several frames. Only a frame with a single message may be larger.
   *
   * This limit is far below `peerFrameBytesMax`, because a peer closes the link if a frame exceeds
   * that size.
   */
  readonly #frameBytesMax: number;
  readonly #counters: Counters;
  readonly #peers = new Map<number, OutgoingFrames>();
  readonly #createLink: (node: number) => PeerLink;
  readonly #memberIncarnation: (node: number) => number;
  /** Accepted connections whose hello has not arrived yet. */
  readonly #socketsWithoutHello = new Set<Socket>();
  #receive: ((from: Sender, group: number, message: PeerMessage) => void) | null = null;
  #refused: ((node: number) => void) | null = null;
  #slowFrameAdvanced: ((node: number) => void) | null = null;
  #isClosed = false;
  // The last sender and group, and the item that names them. Most turns have only one sender, so
  // its item is encoded once.
  #lastSender: Sender | null = null;
  #lastGroup = -1;
  #lastSenderItem: Uint8Array = new Uint8Array(0);
  readonly #otherClusters: OtherClusters;
  readonly #refusesOldPeers: boolean;
  readonly #incarnation: () => number;
  readonly #addresses: AddressBook;
  readonly #formerMembers: FormerMembers;
  readonly #saveAddresses: (addresses: readonly NodeAddress[]) => void;
  #announced: { readonly sender: Sender; readonly announcement: Announcement } | null = null;
  /**
   * Two encoded items: one that names this node as the sender, and the announcement of this node.
   * The first frame on each new link contains them after the hello. Empty until `announce` is
   * called.
   */
  #greeting: readonly EncodedItem[] = [];

  constructor(options: PeerTransportOptions) {
    const { cluster, node, peers, clock, seed, credential = "" } = options;
    const { incarnation = (): number => 0, isMember = (): boolean => true } = options;
    const limits = { ...NET_LIMITS, ...options.limits };
    this.#self = { cluster, node, credential };
    this.#clock = clock;
    this.#counters = createCounters(clock);
    this.#limits = limits;
    this.#frameBytesMax = limits.peerFrameBytesMax / 4;
    this.#addresses = new AddressBook({ node, configured: peers, saved: options.savedAddresses ?? [] });
    this.#saveAddresses = options.saveAddresses ?? ((): void => undefined);
    this.#memberIncarnation = options.memberIncarnation ?? ((): number => 0);
    this.#otherClusters = new OtherClusters(clock);
    this.#refusesOldPeers = options.refusesOldPeers ?? false;
    this.#incarnation = incarnation;
    this.#formerMembers = new FormerMembers({
      clock,
      saved: options.savedAddresses ?? [],
      hasLeft: options.hasLeft ?? ((): boolean => false),
      listUndialled: () => [...this.#peers.keys()].filter((peer) => !this.endpoints.has(peer)),
      onChange: (nodes) => this.#forgetOrRecall(nodes),
    });
    this.#createLink = (peer) =>
      new PeerLink({
        self: this.#self,
        incarnation,
        firstItems: () => this.#greeting,
        encodeProbe: () => this.#encodeProbe(),
        checkAnnouncement: (messages) => {
          this.#formerMembers.noteAlive(peer);
          return this.#otherClusters.check(messages) ?? this.#checkRelease(peer, messages);
        },
        node: peer,
        urls: () => this.#addresses.listCandidates(peer).map((endpoint) => endpoint + PEER_PATH),
        clock,
        seed,
        limits,
        counters: this.#counters,
        openSocket: options.openSocket,
        isMember: () => isMember(peer),
        hasFaded: () => this.#formerMembers.hasFaded(peer),
        ownEndpoint: peers.get(node),
        setExpected: (isExpected) => {
          this.#addresses.setListed(peer, isExpected);
          if (!isExpected) this.#formerMembers.watch();
        },
        receive: (messages) => this.#dispatch(messages),
        slowFrameAdvanced: () => this.#slowFrameAdvanced?.(peer),
        refused: () => {
          this.#counters.add("redials-refused");
          this.#refused?.(peer);
        },
      });
    this.#addPeers();
  }

  /**
   * Creates links to all nodes whose address is known and that have no link yet. Nodes can join
   * while this node runs.
   */
  #addPeers(): void {
    for (const node of [...this.#addresses.endpoints.keys()].sort((one, other) => one - other)) {
      if (node === this.#self.node || this.#peers.has(node)) continue;
      const link = this.#createLink(node);
      this.#peers.set(node, { link, fullFrames: [], items: [], bytes: 0, sender: null });
      if (this.#receive !== null) link.start();
    }
  }

  #forgetOrRecall(nodes: readonly number[]): void {
    for (const node of nodes) {
      if (this.#formerMembers.isForgotten(node)) {
        this.#peers.get(node)?.link.close();
        this.#peers.delete(node);
      } else if (!this.#peers.has(node)) this.#addresses.setListed(node, true);
    }
    this.#publishAddresses();
  }

  #publishAddresses(): void {
    this.#save();
    if (this.#announced !== null) this.announce(this.#announced.sender, this.#announced.announcement);
    this.#addPeers();
  }

  #save(): void {
    const book = this.#addresses;
    this.#saveAddresses(this.#formerMembers.selectToSave(book.listAll(), (node) => book.isConfigured(node)));
  }

  open(receive: (from: Sender, group: number, message: PeerMessage) => void, refused: (node: number) => void): void {
    this.#receive = receive;
    this.#refused = refused;
    this.#save();
    this.#formerMembers.watch();
    for (const { link } of this.#peers.values()) link.start();
  }

  get endpoints(): ReadonlyMap<number, string> {
    return this.#addresses.endpoints;
  }

  announce(sender: Sender, announcement: Announcement): void {
    this.#announced = { sender: { ...sender }, announcement };
    this.#otherClusters.ownId = announcement.clusterId;
    const addresses = this.#addresses.listConfirmed().filter(({ node }) => !this.#formerMembers.hasFaded(node));
    this.#greeting = [encodeSender(0, sender), encodePeerMessage({ ...announcement, addresses })];
    const frame = joinItems(this.#greeting);
    for (const { link } of this.#peers.values()) link.announce(frame);
  }

  onSlowFrame(advanced: (node: number) => void): void {
    this.#slowFrameAdvanced = advanced;
  }

  describeOtherClusters(): readonly string[] {
    return this.#otherClusters.describe(this.#self.node);
  }

  #checkRelease(node: number, greeting: readonly ReceivedMessage[]): HandshakeRefusal | null {
    return this.#refusesOldPeers ? checkRelease(node, greeting) : null;
  }

  #encodeProbe(): Uint8Array {
    const { sender, announcement } = this.#announced ?? {};
    const items = announcement && [encodeSender(0, sender!), encodePeerMessage({ ...announcement, addresses: [] })];
    return encodePeerHello({ ...this.#self, incarnation: this.#incarnation() }, items);
  }

  send(group: number, sender: Sender, to: readonly number[], message: PeerMessage): void {
    let item: EncodedItem | null = null;
    for (const node of to) {
      const peer = this.#peers.get(node);
      if (peer === undefined) {
        if (node !== this.#self.node) this.#counters.add("messages-to-unknown-node");
        continue;
      }
      if (!peer.link.isOpen) continue;
      item ??= encodePeerMessage(message);
      if (peer.bytes > 0 && peer.bytes + item.length > this.#frameBytesMax) peer.fullFrames.push(takeItems(peer));
      const senderItem = this.#encodeSenderOnce(group, sender);
      if (peer.sender !== senderItem) {
        peer.sender = senderItem;
        peer.items.push(senderItem);
      }
      peer.items.push(item);
      peer.bytes += item.length;
    }
  }

  endTurn(): void {
    let frame: SharedFrame | null = null;
    for (const peer of this.#peers.values()) {
      if (peer.items.length === 0) continue;
      for (const items of peer.fullFrames) new SharedFrame(items).sendTo(peer.link).close();
      if (peer.fullFrames.length > 0) peer.fullFrames = [];
      const remainingItems = takeItems(peer);
      // Join the items only once if several peers get the same messages.
      if (frame === null || !areSameItems(frame.items, remainingItems)) {
        frame?.close();
        frame = new SharedFrame(remainingItems);
      }
      frame.sendTo(peer.link);
    }
    frame?.close();
  }

  queuedBytes(node: number): number {
    return this.#peers.get(node)?.link.queuedBytes ?? 0;
  }

  close(): void {
    this.#isClosed = true;
    this.#formerMembers.close();
    this.#receive = null;
    this.#refused = null;
    for (const { link } of this.#peers.values()) link.close();
    for (const socket of this.#socketsWithoutHello) socket.close(CloseCode.goingAway, "the node stops");
    this.#socketsWithoutHello.clear();
  }

  status(): readonly PeerStatus[] {
    const links = [...this.#peers.values()].map(({ link }): PeerStatus => {
      const failures = this.#addresses.listCandidates(link.node).flatMap((endpoint) => {
        const why = link.failureAt(endpoint + PEER_PATH);
        return why === undefined ? [] : [{ endpoint, why }];
      });
      return failures.length === 0 ? link.status() : { ...link.status(), failures };
    });
    return links.sort((one, other) => one.node - other.node);
  }

  counters(): Readonly<Record<string, number>> {
    return this.#counters.read();
  }

  accept(make: (events: SocketEvents) => Socket): void {
    let linkEvents: SocketEvents | null = null;
    const refuse = ({ counter, code, reason }: HandshakeRefusal): void => {
      this.#counters.add(counter);
      this.#socketsWithoutHello.delete(socket);
      socket.close(code, reason);
    };
    const socket = make({
      opened: () => undefined,
      message: (bytes) => {
        if (linkEvents !== null) return linkEvents.message(bytes);
        if (!this.#socketsWithoutHello.has(socket)) return;
        let hello: PeerHello;
        try {
          hello = decodePeerHello(bytes);
        } catch (error) {
          return refuse(toRefusal(error));
        }
        let refusal = checkPeerHello(this.#self, hello, 0, () => true);
        if (refusal !== null) return refuse(refusal);
        let greeting: readonly ReceivedMessage[];
        try {
          greeting = decodePeerFrame(bytes, hello.node);
        } catch (error) {
          return refuse(toRefusal(error));
        }
        refusal = this.#otherClusters.check(greeting);
        if (refusal !== null) {
          // Both sides must warn.
          socket.send(encodePeerHello({ ...this.#self, incarnation: this.#incarnation() }, this.#greeting));
          return refuse(refusal);
        }
        refusal = this.#checkRelease(hello.node, greeting);
        if (refusal !== null) return refuse(refusal);
        // The answer must have the last address of the peer, so that a new disk can raise its version.
        this.#formerMembers.noteAlive(hello.node);
        // The peer may be new. If its first frame announces its address, this adds it to `#peers`.
        if (!this.#peers.has(hello.node)) this.#learnAddressesIn(greeting);
        refusal = checkPeerHello(this.#self, hello, 0, (node) => this.#peers.has(node));
        if (refusal !== null) return refuse(refusal);
        const { link } = this.#peers.get(hello.node)!;
        refusal = checkDisk(hello, link.peerIncarnation, this.#memberIncarnation(hello.node));
        if (refusal !== null) {
          link.noteRival();
          return refuse(refusal);
        }
        if (hello.node > this.#self.node) return this.#handleDialRequest(hello, greeting, socket, refuse);
        this.#socketsWithoutHello.delete(socket);
        cancelHelloTimeout();
        linkEvents = link.adoptConnection(socket, hello, bytes);
      },
      alive: () => linkEvents?.alive(),
      receiving: () => linkEvents?.receiving?.(),
      drained: () => undefined,
      ignoresDrained: true,
      closed: (end) => {
        cancelHelloTimeout();
        this.#socketsWithoutHello.delete(socket);
        linkEvents?.closed(end);
      },
    });
    const cancelHelloTimeout = this.#clock.after(this.#limits.helloMs, () => {
      refuse({ code: CloseCode.silent, reason: "no hello came", counter: "refused-without-hello" });
    });
    if (this.#isClosed || this.#receive === null) {
      socket.close(CloseCode.goingAway, "the node does not serve");
      return cancelHelloTimeout();
    }
    this.#socketsWithoutHello.add(socket);
  }

  /**
   * Handles the request of a peer to be dialled. Of two nodes, the one with the lower id opens the
   * link. The other one can only connect briefly to ask for the link. This method answers with a
   * hello, closes the brief connection, and dials the peer at the address that the peer announced.
   */
  #handleDialRequest(
    { node, incarnation }: PeerHello,
    greeting: readonly ReceivedMessage[],
    socket: Socket,
    closeSocket: (refusal: HandshakeRefusal) => void,
  ): void {
    const { link } = this.#peers.get(node)!;
    // An open link may have brought a newer announcement than this one. Only addresses have versions.
    if (link.isOpen) this.#learnAddressesIn(greeting);
    else this.#dispatch(greeting);
    socket.send(link.encodeHello());
    closeSocket({
      code: CloseCode.dialsBack,
      reason: `node ${this.#self.node} dials node ${node}`,
      counter: "calls-of-peers",
    });
    link.dialDisk(incarnation);
  }

  #dispatch(messages: readonly ReceivedMessage[]): void {
    for (const { from, group, message } of messages) {
      if (message.kind === "announcement") {
        // The link may have opened before one of its nodes belonged to a cluster.
        const refusal = this.#otherClusters.check([{ from, group, message }]);
        if (refusal !== null) return this.#peers.get(from.node)!.link.refuse(refusal);
        this.#learnAddresses(message.addresses);
      }
      this.#receive?.(from, group, message);
    }
  }

  #learnAddressesIn(messages: readonly ReceivedMessage[]): void {
    for (const { message } of messages) if (message.kind === "announcement") this.#learnAddresses(message.addresses);
  }

  #learnAddresses(received: readonly NodeAddress[]): void {
    const changedNodes = this.#addresses.merge(received);
    if (changedNodes.length === 0) return;
    this.#counters.add("addresses-changed", changedNodes.length);
    for (const node of changedNodes) this.#formerMembers.noteAlive(node);
    this.#publishAddresses();
    for (const node of changedNodes) this.#peers.get(node)?.link.connectNow();
  }

  #encodeSenderOnce(group: number, sender: Sender): Uint8Array {
    const last = this.#lastSender;
    if (
      last === null ||
      this.#lastGroup !== group ||
      last.unit !== sender.unit ||
      last.unitAtStart !== sender.unitAtStart ||
      last.life !== sender.life ||
      last.incarnation !== sender.incarnation ||
      last.node !== sender.node
    ) {
      // Copy the sender: hosts may reuse the object.
      this.#lastSender = { ...sender };
      this.#lastGroup = group;
      this.#lastSenderItem = encodeSender(group, sender);
    }
    return this.#lastSenderItem;
  }
}

/** A frame for one or more peers. A large one is freed when it is closed, and all their sockets have released it. */
class SharedFrame {
  readonly items: readonly EncodedItem[];
  readonly #bytes: Uint8Array;
  /** The sockets that may read the bytes, and the creator until `close`. */
  #holderCount = 1;

  constructor(items: readonly EncodedItem[]) {
    this.items = items;
    this.#bytes = joinItems(items);
  }

  sendTo(link: PeerLink): this {
    this.#holderCount += 1;
    link.send(this.#bytes, this.#bytes.length < LARGE_BYTES_MIN.value ? undefined : () => this.#release());
    return this;
  }

  /** Must be called once, after the last `sendTo`. */
  close(): void {
    this.#release();
  }

  #release(): void {
    this.#holderCount -= 1;
    if (this.#holderCount === 0) freeBytes(this.#bytes);
  }
}

/** The encoded messages for one peer in this turn of the event loop. */
interface OutgoingFrames {
  readonly link: PeerLink;
  /** The items of frames that are full already. */
  fullFrames: EncodedItem[][];
  /** The items of the frame that is being filled, and the total size of its messages in bytes. */
  items: EncodedItem[];
  bytes: number;
  /**
   * The last item in `items` that names a sender. The messages after it come from that sender. Null
   * if there is none yet.
   */
  sender: Uint8Array | null;
}

/** Returns the items of the frame that is being filled, and begins an empty frame. */
function takeItems(peer: OutgoingFrames): EncodedItem[] {
  const { items } = peer;
  peer.items = [];
  peer.bytes = 0;
  peer.sender = null;
  return items;
}

function areSameItems(a: readonly EncodedItem[], b: readonly EncodedItem[]): boolean {
  return a.length === b.length && a.every((part, index) => part === b[index]);
}
