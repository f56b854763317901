import { crc32c } from "@quorate/base";
import type { OpenSocket, Socket } from "@quorate/net";
import { decodeClientFrames, decodeClientHello, decodeServerFrames, decodeServerHello } from "@quorate/net/codec";
import { damageBytes, decodingError } from "./corrupt-frames.ts";
import type { Coverage } from "../facts/coverage.ts";
import { INTACT, type SimulatedNetwork } from "./network.ts";
import type { RollingHash } from "./rolling-hash.ts";
import { dialSimulated, type ListeningSide, type SocketProcess, type SocketSide } from "./socket-pair.ts";

/** The parts of the simulated world that every connection uses. */
export interface DamagingWorld {
  readonly network: SimulatedNetwork;
  readonly hash: RollingHash;
  readonly coverage: Coverage;
}

/** The parts of the simulated world that the connections of clients use. */
export interface DialledWorld extends DamagingWorld {
  readonly nodes: readonly {
    readonly id: number;
    listener(): Pick<ListeningSide, "process" | "frameBytesMax" | "accept"> | null;
  }[];
}

/** A client that opens connections. */
interface DiallingClient {
  readonly id: number;
  readonly process: SocketProcess;
  /** Returns whether this client can connect to a node. */
  reaches(node: number): boolean;
  /** The sockets of this client that have not closed yet. */
  readonly sockets: Set<Socket>;
}

/** The longest message that a client accepts, in bytes, the same as in `dialWebSocket`. */
const FRAME_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Buffer size in bytes, for each direction. It is small, so that slow readers cause back-pressure.
 */
export const BUFFER_BYTES: number = 32 * 1024;

/** Returns the address at which a node listens. */
export function endpointOf(node: number): string {
  return `ws://node-${node}:7401`;
}

/** Returns the id of the node that listens at a URL. */
export function nodeAt(url: string): number {
  return Number(/^ws:\/\/node-(\d+):/u.exec(url)![1]);
}

/** Opens sockets from a client process to simulated nodes. */
export function createSocketOpener(world: DialledWorld, client: DiallingClient): OpenSocket {
  const { id, process, sockets } = client;
  return (url, events) => {
    const node = world.nodes[nodeAt(url) - 1]!;
    const toServer = createMessageDamager(world, id, node.id, [decodeClientFrames, decodeClientHello]);
    const toClient = createMessageDamager(world, node.id, id, [decodeServerFrames, decodeServerHello]);
    const sent = (message: Uint8Array): void => world.hash.add(crc32c(message));
    const socket = dialSimulated(
      {
        client: { process, frameBytesMax: FRAME_BYTES_MAX, bufferBytes: BUFFER_BYTES, sent, convertReceived: toClient },
        toServer: world.network.createStream(id, node.id),
        toClient: world.network.createStream(node.id, id),
        serverAt: () => {
          const listener = client.reaches(node.id) ? node.listener() : null;
          if (listener === null) return null;
          return { ...listener, bufferBytes: BUFFER_BYTES, sent, convertReceived: toServer };
        },
      },
      {
        ...events,
        closed: (end) => {
          sockets.delete(socket);
          events.closed(end);
        },
      },
    );
    sockets.add(socket);
    return socket;
  };
}

/**
 * Returns a function that damages some messages of one direction of a connection. It damages a
 * message only if the receiver then cannot decode it. The receiver could not notice any other
 * damage, so the simulator assumes that TCP's checksums catch it.
 */
export function createMessageDamager(
  world: DamagingWorld,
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
