/** The system calls that `sockets/` needs of a simulated machine. Each callback comes in a later step of its process. */

export type TcpError = "ECONNREFUSED" | "ECONNRESET" | "EPIPE" | "ETIMEDOUT";

export interface TcpAddress {
  readonly address: string;
  readonly port: number;
}

export interface KeepAliveSettings {
  /** The silence before the first probe. */
  readonly idleMs: number;
  readonly intervalMs: number;
  /** The connection fails when this many have got no answer. */
  readonly probes: number;
  /** Linux's TCP_USER_TIMEOUT. It replaces `probes`, and also limits the wait for the acknowledgement of data. */
  readonly userTimeoutMs?: number | undefined;
  /** Whether probes no longer wait for `idleMs` once the load has ended. */
  readonly isImpatient: boolean;
}

export interface TcpEvents {
  connected(error: TcpError | null): void;
  received(bytes: Uint8Array): void;
  /** Nothing more can be read. */
  ended(reason: TcpError | "EOF"): void;
  /** Ends a write that was pending. */
  written(error: TcpError | null): void;
}

export interface TcpSocket {
  readonly local: TcpAddress;
  readonly remote: TcpAddress;
  /** The part of a pending write that the buffers have not taken yet. */
  readonly pendingBytes: number;
  events: TcpEvents | null;
  /** Keeps `bytes`. Only one write may be pending. */
  write(bytes: Uint8Array): "done" | "pending" | TcpError;
  /** Sets the size of the next reads; 0 stops them. */
  readUpTo(bytesMax: number): void;
  /** Null turns the probes off. */
  keepAlive(settings: KeepAliveSettings | null): void;
  shutdown(): void;
  close(how: "orderly" | "reset"): void;
}

export interface TcpListener {
  readonly local: TcpAddress;
  close(): void;
}

export interface TcpStack {
  /** The names under which the processes are reached. */
  readonly hostNames: readonly string[];
  /** Returns the IP address for a name or an address, if it belongs to the simulation. */
  resolve(host: string): string | undefined;
  isLoopback(address: string): boolean;
  /** The ports at which any life of this process has tried to listen. */
  readonly ownPorts: Set<number>;
  /** `to` is an address that `resolve` knows. A `localPort` of 0 picks a free one. */
  connect(to: TcpAddress, localPort: number): TcpSocket;
  listen(at: TcpAddress, accept: (socket: TcpSocket) => void): TcpListener | "EADDRINUSE" | "EADDRNOTAVAIL";
  /** Starts a timer of the process at which no fault is aimed. */
  after(ms: number, run: () => void): () => void;
}
