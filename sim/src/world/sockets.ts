/** Connects the sockets of clients and nodes across the simulated network. */
import { crc32c } from "@quorate/base";
import type { FramePart } from "@quorate/log";
import { NET_LIMITS, type OpenSocket, type Socket, type SocketEvents } from "@quorate/net";
import {
  decodeClientFrames,
  decodeClientHello,
  decodePeerFrame,
  decodePeerHello,
  decodeServerFrames,
  decodeServerHello,
} from "@quorate/net/codec";
import type { Coverage } from "./facts/coverage.ts";
import type { Observer } from "./facts/observer.ts";
import { damageBytes, decodingError } from "./corrupt-frames.ts";
import { INTACT, type SimulatedNetwork } from "./network.ts";
import type { RollingHash } from "./rolling-hash.ts";
import { dialSimulated, type ListeningSide, type SocketProcess, type SocketSide } from "./socket-pair.ts";

/** The longest message that a client accepts, in bytes, the same as in `dialWebSocket`. */
const FRAME_BYTES_MAX = 64 * 1024 * 1024;

/** A machine to which sockets lead. */
export interface ListeningNode {
  readonly id: number;
  readonly address: number;
  readonly cluster: {
    /** For each direction of a connection. */
    readonly bufferBytes: number;
    readonly observer: Observer;
    /** Whether anybody needs the messages of the frames between nodes. */
    readonly readsFrames: boolean;
    /** Reports a frame right before it is sent, and returns its number. */
    frameLeaves(from: number, to: number, parts: readonly FramePart[]): number;
  };
  listener(isPeer: boolean): Pick<ListeningSide, "process" | "accept"> | null;
}

/** The parts of the simulated world that sockets use. */
interface SocketWorld {
  readonly network: SimulatedNetwork;
  readonly hash: RollingHash;
  readonly coverage: Coverage;
  /** By endpoint. */
  readonly nodes: ReadonlyMap<string, ListeningNode>;
}

/** A process that opens the connections of a client. */
export interface Dialler {
  readonly address: number;
  readonly process: SocketProcess;
  /** Its sockets that have not closed yet. */
  readonly sockets: Set<Socket>;
  /** Returns whether it can connect to the node with this id. By default, it can. */
  reaches?(node: number): boolean;
}

/** Opens sockets to the client ports of nodes. */
export function createClientOpener(world: SocketWorld, from: Dialler): OpenSocket {
  return (url, events) => {
    const node = findNode(world, url);
    const [to, bufferBytes] = [node?.address ?? 0, node?.cluster.bufferBytes ?? FRAME_BYTES_MAX];
    const toServer = createMessageDamager(world, from.address, to, [decodeClientFrames, decodeClientHello]);
    const toClient = createMessageDamager(world, to, from.address, [decodeServerFrames, decodeServerHello]);
    const side = { bufferBytes, sent: (message: Uint8Array): void => world.hash.add(crc32c(message)) };
    return dial(from.sockets, events, {
      client: { ...side, process: from.process, frameBytesMax: FRAME_BYTES_MAX, convertReceived: toClient },
      toServer: world.network.createStream(from.address, to),
      toClient: world.network.createStream(to, from.address),
      serverAt: () => {
        const listener = node === undefined || from.reaches?.(node.id) === false ? null : node.listener(false);
        const frameBytesMax = NET_LIMITS.clientFrameBytesMax;
        return listener && { ...listener, ...side, frameBytesMax, convertReceived: toServer };
      },
    });
  };
}

/** Opens the sockets of the production transport between nodes. */
export function createPeerOpener(
  world: SocketWorld,
  from: ListeningNode & Pick<Dialler, "sockets">,
  process: SocketProcess,
): OpenSocket {
  const sizes = { frameBytesMax: NET_LIMITS.peerFrameBytesMax, bufferBytes: from.cluster.bufferBytes };
  return (url, events) => {
    const peer = findNode(world, url) ?? { ...from, id: 0, address: 0, listener: () => null };
    const outward = observeDirection(world, from, peer);
    const inward = observeDirection(world, peer, from);
    return dial(from.sockets, events, {
      client: { process, ...sizes, sent: outward.sent, convertReceived: inward.convertReceived },
      toServer: world.network.createPeerStream(from.address, peer.address),
      toClient: world.network.createPeerStream(peer.address, from.address),
      serverAt: () => {
        const listener = peer.listener(true);
        return listener && { ...listener, ...sizes, sent: inward.sent, convertReceived: outward.convertReceived };
      },
    });
  };
}

function findNode({ nodes }: SocketWorld, url: string): ListeningNode | undefined {
  return nodes.get(url.slice(0, url.lastIndexOf("/")));
}

function dial(sockets: Set<Socket>, events: SocketEvents, sides: Parameters<typeof dialSimulated>[0]): Socket {
  const socket = dialSimulated(sides, {
    ...events,
    closed: (end) => {
      sockets.delete(socket);
      events.closed(end);
    },
  });
  sockets.add(socket);
  return socket;
}

/** Reports the frames of one direction of a connection between nodes to the observers, and damages some of them. */
function observeDirection(
  world: SocketWorld,
  from: ListeningNode,
  to: ListeningNode,
): Required<Pick<SocketSide, "sent" | "convertReceived">> {
  const { cluster } = from;
  const inTransit: { readonly frame: number; readonly parts: readonly FramePart[] }[] = [];
  let isFirst = true;
  const decode = (bytes: Uint8Array): void => {
    if (isFirst) decodePeerHello(bytes);
    decodePeerFrame(bytes, from.id);
  };
  const damage = createMessageDamager(world, from.address, to.address, [decode]);
  return {
    sent: (bytes) => {
      const decoded = cluster.readsFrames ? decodePeerFrame(bytes, from.id) : [];
      const parts = decoded.map(({ from: sender, group, message }) => ({ sender, group, message }));
      world.hash.add(bytes.length);
      inTransit.push({ frame: cluster.frameLeaves(from.id, to.id, parts), parts });
    },
    convertReceived: (bytes) => {
      const { frame, parts } = inTransit.shift()!;
      const received = damage(bytes);
      isFirst = false;
      if (received === bytes) cluster.observer.frameDelivered(frame, from.id, to.id, parts);
      else cluster.observer.frameLost(frame, from.id, to.id, parts);
      return received;
    },
  };
}

/**
 * Returns a function that damages some messages of one direction of a connection. It damages a
 * message only if the receiver then cannot decode it. The receiver could not notice any other
 * damage, so the simulator assumes that TCP's checksums catch it.
 */
function createMessageDamager(
  world: SocketWorld,
  from: number,
  to: number,
  decoders: readonly ((bytes: Uint8Array) => unknown)[],
): NonNullable<SocketSide["convertReceived"]> {
  return (message) => {
    const damage = world.network.drawMessageDamage(from, to);
    if (damage === INTACT) return message;
    const bytes = damageBytes(message, damage);
    if (decoders.some((decode) => decodingError(() => decode(bytes)) === "")) return message;
    world.coverage.hit("corrupt frame refused");
    return bytes;
  };
}
