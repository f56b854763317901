import { defaultLimits } from "@quorate/base";

/** Limits on what clients can use. Operators can change them. */
export interface PerClientLimits {
  /**
   * Maximum number of client connections. Further ones are refused, and their clients try other
   * nodes. A node accepts fewer if its limit on open files is too low. The default is 4,096.
   */
  readonly connectionsMax: number;
  /**
   * Maximum number of client connections from one address. All addresses of one IPv6 network (/64)
   * count as one. Connections beyond this limit are refused. Behind a proxy or NAT, all clients
   * have the same address. The default is three quarters of `connectionsMax`.
   */
  readonly connectionsPerAddressMax: number;
  /**
   * Maximum total size of the calls and reads on one connection that still wait for a reply, in
   * bytes. Requests beyond this limit are refused with `OVERLOADED`, and the client sends them
   * again after a pause. The default is 64 MiB.
   */
  readonly inFlightBytesMax: number;
}

/**
 * Limits on the memory and connections that peers and clients can use. A counter shows how often
 * each limit was reached.
 */
export interface NetLimits extends PerClientLimits {
  /**
   * Largest message from a peer, in bytes. It must have room for the largest batch and the largest
   * snapshot chunk.
   */
  readonly peerFrameBytesMax: number;
  /** Largest message from a client, in bytes. */
  readonly clientFrameBytesMax: number;
  /**
   * Maximum number of bytes queued for one peer. Messages beyond this limit are dropped; the
   * protocol tolerates lost messages.
   */
  readonly peerQueueBytesMax: number;
  /** Maximum number of bytes queued for one client. A client that exceeds it is disconnected. */
  readonly clientQueueBytesMax: number;
  /**
   * Maximum number of connections that are not WebSockets, and that no request keeps open. If there
   * are more, `Admission` closes one.
   */
  readonly handshakesMax: number;
  /** Like `handshakesMax`, for the connections from one address. */
  readonly handshakesPerAddressMax: number;
  /**
   * While more than this many bytes are queued for one client, new replies to its reads are
   * dropped. The replica runs these reads again once the queue is empty. Replies to calls are
   * always sent, since the log limits their number and size for each session.
   */
  readonly readHighWaterBytes: number;
  /**
   * Maximum number of calls and reads on one connection that still wait for a reply. Requests
   * beyond this limit are refused with `OVERLOADED`.
   */
  readonly inFlightMax: number;
  /**
   * Maximum number of watches on one connection. Watches beyond this limit are refused with
   * `OVERLOADED`, and the client asks another node. Each watch takes about 1 KiB of memory.
   */
  readonly watchesMax: number;
  /**
   * While more than this many bytes are queued for one client, the node reads no new events for the
   * watches of this client.
   */
  readonly watchHighWaterBytes: number;
  /** Maximum size of the events that the node reads for one watch at a time, in bytes. */
  readonly pullBytes: number;
  /**
   * Once the node has read this many bytes of events in one turn, for all its clients together, the
   * other watches wait for the next turn.
   */
  readonly watchBytesPerTurn: number;
  /**
   * Maximum total size, in bytes, of the events that other nodes have sent for watches of this
   * node's clients, and that these clients cannot accept yet. If there are more, the watches that
   * have waited longest end, and their clients start them again.
   */
  readonly relayedEventBytesMax: number;
  /**
   * Maximum time from the start of a connection to the first message of the peer (its hello), in
   * milliseconds.
   */
  readonly helloMs: number;
  /**
   * Maximum time for each of two steps, in milliseconds: until a new connection sends an HTTP
   * request, and from then on until the client sends its hello. This limit is longer than
   * `helloMs`, because a busy machine needs more time if a thousand clients connect at once.
   */
  readonly clientHelloMs: number;
  /** Milliseconds of silence after which a peer is pinged. */
  readonly pingMs: number;
  /**
   * Milliseconds of silence after which the link to a peer is closed. Must be more than twice
   * `pingMs`.
   */
  readonly peerSilenceMs: number;
  /**
   * Milliseconds of silence after which a client is disconnected. Clients ping at least every four
   * seconds.
   */
  readonly clientSilenceMs: number;
  /** Shortest and longest pause between two attempts to connect to a peer, in milliseconds. */
  readonly redialMsMin: number;
  readonly redialMsMax: number;
}

/** The default limits. */
export const NET_LIMITS: NetLimits = {
  ...defaultLimits<PerClientLimits>("clients"),
  peerFrameBytesMax: 64 * 1024 * 1024,
  clientFrameBytesMax: 8 * 1024 * 1024,
  peerQueueBytesMax: 64 * 1024 * 1024,
  clientQueueBytesMax: 32 * 1024 * 1024,
  readHighWaterBytes: 2 * 1024 * 1024,
  handshakesMax: 4096,
  handshakesPerAddressMax: 3072,
  inFlightMax: 16_384,
  watchesMax: 16_384,
  watchHighWaterBytes: 256 * 1024,
  pullBytes: 64 * 1024,
  watchBytesPerTurn: 4 * 1024 * 1024,
  relayedEventBytesMax: 64 * 1024 * 1024,
  helloMs: 5000,
  clientHelloMs: 15_000,
  pingMs: 1000,
  peerSilenceMs: 4000,
  clientSilenceMs: 30_000,
  redialMsMin: 20,
  redialMsMax: 1000,
};
