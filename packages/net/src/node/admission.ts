/**
 * Limits the connections that have not become WebSockets. Each is in one of three states:
 * - `idle`: it has sent no request yet, or all its requests are answered.
 * - `busy`: a request is unanswered.
 * - `kept`: the handler of a request has admitted it under a quota of its own, and called `keepOpen`.
 *
 * Idle and busy connections are expendable. A new connection closes one of them if there are too many, in all or from its
 * address, or if the process runs short of file descriptors.
 *
 * Invariants:
 * - A kept connection is never closed here, and counts toward no limit on expendable ones.
 * - Expendable connections cannot keep out a new one, such as that of a peer or of a release. It makes its request long
 *   before it is the oldest.
 * - Connections that last leave file descriptors for new ones (see `FileBudget`).
 */
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { Counters } from "../counters.ts";
import type { NetLimits } from "../limits.ts";
import { toCountedAddress } from "./client-address.ts";

/** Beyond this ratio, busy connections are closed first. Otherwise slow requests would leave new connections no time. */
const BUSY_PER_IDLE_MAX = 3;
/** Expendable connections get this share of the spare descriptors even while kept ones exceed the budget. */
const SPARE_SHARE_MIN = 1 / 4;

/** How many file descriptors the clients of a port may use. */
export interface FileBudget {
  /** For connections that last: the WebSockets of clients, and kept connections. */
  readonly lastingMax: number;
  /** Further ones, for connections that make a short request, or are refused. */
  readonly spareCount: number;
}

/** Options of {@link Admission}. */
export interface AdmissionOptions {
  readonly limits: Pick<NetLimits, "handshakesMax" | "handshakesPerAddressMax" | "clientHelloMs">;
  /**
   * Returns whether the process has file descriptors left for connections, besides those that its
   * log needs.
   */
  readonly hasDescriptors: () => boolean;
  /** By default, there is no budget. */
  readonly files?: FileBudget | undefined;
  readonly counters: Counters;
}

/** The connection of an HTTP request, as its handler sees it. */
export interface HttpConnection {
  /** Protects the connection until the returned function is called. The caller must limit the number of such requests. */
  keepOpen(): () => void;
  /** Returns the share of `FileBudget.lastingMax` that is in use. At 1, no further request may wait. */
  measureFileShare(): number;
}

/** A connection that has not become a WebSocket yet. */
interface PendingConnection {
  readonly key: string;
  readonly socket: Socket;
  readonly address: string;
  /** Closes the connection unless it has sent an HTTP request in time. */
  readonly deadline: NodeJS.Timeout;
  state: "idle" | "busy" | "kept" | "gone";
  /** The unanswered requests, and those among them that keep the connection open. */
  requestCount: number;
  keeperCount: number;
}

/** Expendable connections, in the order in which they have entered their state. */
class Expendables {
  readonly idle = new Set<PendingConnection>();
  readonly busy = new Set<PendingConnection>();

  get size(): number {
    return this.idle.size + this.busy.size;
  }

  /** Returns the connection to close next. There must be one. */
  chooseVictim(): PendingConnection {
    const { idle, busy } = this;
    // A single idle connection is the new one.
    const hasEnoughIdle = idle.size > 1 && busy.size <= BUSY_PER_IDLE_MAX * idle.size;
    return (hasEnoughIdle || busy.size === 0 ? idle : busy).values().next().value!;
  }
}

export class Admission {
  readonly #options: AdmissionOptions;
  readonly #files: FileBudget;
  /**
   * The connections by remote address and port. The socket object cannot be the key:
   * with TLS, the HTTP request refers to a different object than the accepted connection.
   */
  readonly #pending = new Map<string, PendingConnection>();
  readonly #expendables = new Expendables();
  readonly #expendablesByAddress = new Map<string, Expendables>();
  /** Kept connections, and the WebSockets of clients. */
  #lastingCount = 0;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#files = options.files ?? { lastingMax: Infinity, spareCount: 0 };
  }

  addConnection(socket: Socket): void {
    const { limits, hasDescriptors, counters } = this.#options;
    const pending: PendingConnection = {
      key: formatConnectionKey(socket),
      socket,
      address: toCountedAddress(socket),
      deadline: setTimeout(() => this.#close(pending, "closed-slow-handshakes"), limits.clientHelloMs),
      state: "gone",
      requestCount: 0,
      keeperCount: 0,
    };
    this.#pending.set(pending.key, pending);
    this.#enter(pending, "idle");
    socket.on("close", () => this.#forget(pending));

    const all = this.#expendables;
    const { lastingMax, spareCount } = this.#files;
    const filesLeft = Math.max(lastingMax + spareCount - this.#lastingCount, SPARE_SHARE_MIN * spareCount);
    this.#shrink(this.#expendablesByAddress.get(pending.address)!, limits.handshakesPerAddressMax, "closed-handshakes");
    this.#shrink(all, limits.handshakesMax, "closed-handshakes");
    this.#shrink(all, filesLeft, "closed-for-descriptors");
    while (!hasDescriptors() && all.size > 0) this.#close(all.chooseVictim(), "closed-for-descriptors");
    if (socket.destroyed) counters.add("refused-at-accept");
  }

  /** Lifts the time limit of a connection that has sent an HTTP request. */
  liftTimeLimit(socket: Socket): void {
    clearTimeout(this.#pending.get(formatConnectionKey(socket))?.deadline);
  }

  /** Lifts the time limit of a connection, and counts it as busy until `response` closes. */
  addRequest(socket: Socket, response: NodeJS.EventEmitter): HttpConnection {
    const pending = this.#pending.get(formatConnectionKey(socket));
    clearTimeout(pending?.deadline);
    const count = (counter: "requestCount" | "keeperCount"): (() => void) => {
      this.#changeCount(pending, counter, 1);
      return () => this.#changeCount(pending, counter, -1);
    };
    response.on("close", count("requestCount"));
    return { keepOpen: () => count("keeperCount"), measureFileShare: () => this.#measureFileShare() };
  }

  /**
   * Stops limiting a connection that has asked to become a WebSocket. From now on, the peer
   * transport or the client port must limit it.
   */
  removeUpgraded(stream: Duplex): void {
    const pending = this.#pending.get(formatConnectionKey(stream as Socket));
    if (pending !== undefined) this.#forget(pending);
  }

  /** Counts the WebSocket of a client until it closes. Returns false if it exceeds the budget, and must be refused. */
  addClient(stream: Duplex): boolean {
    const fits = this.#measureFileShare() < 1;
    this.#lastingCount += 1;
    stream.once("close", () => (this.#lastingCount -= 1));
    return fits;
  }

  /** Closes all connections that have not become WebSockets. */
  close(): void {
    for (const { socket } of this.#pending.values()) socket.destroy();
  }

  #measureFileShare(): number {
    return this.#lastingCount / this.#files.lastingMax;
  }

  #changeCount(pending: PendingConnection | undefined, counter: "requestCount" | "keeperCount", change: number): void {
    if (pending === undefined || pending.state === "gone") return;
    pending[counter] += change;
    this.#enter(pending, pending.keeperCount > 0 ? "kept" : pending.requestCount > 0 ? "busy" : "idle");
  }

  #enter(pending: PendingConnection, state: PendingConnection["state"]): void {
    const { address, state: former } = pending;
    if (state === former) return;
    pending.state = state;
    if (former === "kept") this.#lastingCount -= 1;
    if (state === "kept") this.#lastingCount += 1;
    const fromAddress = this.#expendablesByAddress.getOrInsertComputed(address, () => new Expendables());
    for (const expendables of [this.#expendables, fromAddress]) {
      if (former === "idle" || former === "busy") expendables[former].delete(pending);
      if (state === "idle" || state === "busy") expendables[state].add(pending);
    }
    if (fromAddress.size === 0) this.#expendablesByAddress.delete(address);
  }

  #shrink(expendables: Expendables, sizeMax: number, counter: string): void {
    while (expendables.size > sizeMax) this.#close(expendables.chooseVictim(), counter);
  }

  #close(pending: PendingConnection, counter: string): void {
    this.#forget(pending);
    pending.socket.destroy();
    this.#options.counters.add(counter);
  }

  #forget(pending: PendingConnection): void {
    clearTimeout(pending.deadline);
    this.#enter(pending, "gone");
    if (this.#pending.get(pending.key) === pending) this.#pending.delete(pending.key);
  }
}

function formatConnectionKey({ remoteAddress = "", remotePort = 0 }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
