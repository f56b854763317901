import type { AssembledNode } from "@quorate/cluster";
import type { FramePart, NodeAddress } from "@quorate/log";
import { createPeerTransportOver, NET_LIMITS, type OpenSocket, type PeerTransport } from "@quorate/net";
import { decodePeerFrame, decodePeerHello } from "@quorate/net/codec";
import { CLUSTER, type RunConfig } from "../facts/config.ts";
import type { Observer } from "../facts/observer.ts";
import { BUFFER_BYTES, createMessageDamager, type DamagingWorld, endpointOf, nodeAt } from "./client-sockets.ts";
import { peerLimitsOf } from "./node-limits.ts";
import type { Process } from "./process.ts";
import { dialSimulated, type ListeningSide, type SocketSide } from "./socket-pair.ts";

/** The parts of the simulated world that the connections between nodes use. */
export interface PeerSocketsWorld extends DamagingWorld {
  readonly config: RunConfig;
  readonly observer: Observer;
  readonly nodes: readonly { peerListener(): Pick<ListeningSide, "process" | "accept"> | null }[];
  /** Reports a frame right before it is sent, and returns its number. */
  frameLeaves(from: number, to: number, parts: readonly FramePart[]): number;
}

/** Options of {@link createSocketTransport}. */
export interface SocketTransportOptions {
  readonly id: number;
  readonly process: Process;
  readonly seed: number;
  /** Stands for the file in which the node saves the addresses of its peers. */
  readonly addresses: { saved: readonly NodeAddress[] };
  readonly node: () => AssembledNode;
}

/**
 * Creates the production transport between nodes, over simulated sockets. A node is configured with the
 * addresses of the initial nodes only, and learns the others from its peers.
 */
export function createSocketTransport(world: PeerSocketsWorld, options: SocketTransportOptions): PeerTransport {
  const { id, process, seed, addresses, node } = options;
  const configured = [...Array.from({ length: world.config.nodes }, (_, index) => index + 1), id];
  return createPeerTransportOver({
    cluster: CLUSTER,
    node: id,
    peers: new Map(configured.map((peer) => [peer, endpointOf(peer)])),
    savedAddresses: addresses.saved,
    saveAddresses: (saved) => (addresses.saved = saved),
    incarnation: () => node().incarnation(),
    isMember: (peer) => node().mustReach(peer),
    memberIncarnation: (peer) => node().memberIncarnation(peer),
    clock: process.clock,
    seed,
    limits: peerLimitsOf(world.config),
    openSocket: createPeerOpener(world, id, process),
  });
}

function createPeerOpener(world: PeerSocketsWorld, id: number, process: Process): OpenSocket {
  const sizes = { frameBytesMax: NET_LIMITS.peerFrameBytesMax, bufferBytes: BUFFER_BYTES };
  return (url, events) => {
    const peer = nodeAt(url);
    const outward = observeDirection(world, id, peer);
    const inward = observeDirection(world, peer, id);
    return dialSimulated(
      {
        client: { process, ...sizes, sent: outward.sent, convertReceived: inward.convertReceived },
        toServer: world.network.createPeerStream(id, peer),
        toClient: world.network.createPeerStream(peer, id),
        serverAt: () => {
          const listener = world.nodes[peer - 1]!.peerListener();
          if (listener === null) return null;
          return { ...listener, ...sizes, sent: inward.sent, convertReceived: outward.convertReceived };
        },
      },
      events,
    );
  };
}

/** Reports the frames of one direction of a connection to the observers, and damages some of them. */
function observeDirection(
  world: PeerSocketsWorld,
  from: number,
  to: number,
): Required<Pick<SocketSide, "sent" | "convertReceived">> {
  const inTransit: { readonly frame: number; readonly parts: readonly FramePart[] }[] = [];
  let isFirst = true;
  const decode = (bytes: Uint8Array): void => {
    if (isFirst) decodePeerHello(bytes);
    decodePeerFrame(bytes, from);
  };
  const damage = createMessageDamager(world, from, to, [decode]);
  return {
    sent: (bytes) => {
      const parts = decodePeerFrame(bytes, from).map(({ from: sender, group, message }) => ({
        sender,
        group,
        message,
      }));
      world.hash.add(bytes.length);
      inTransit.push({ frame: world.frameLeaves(from, to, parts), parts });
    },
    convertReceived: (bytes) => {
      const { frame, parts } = inTransit.shift()!;
      const received = damage(bytes);
      isFirst = false;
      if (received === bytes) world.observer.frameDelivered(frame, from, to, parts);
      else world.observer.frameLost(frame, from, to, parts);
      return received;
    },
  };
}
