export interface Connection {
  readonly id: number;
  /** The names of the processes or clients at its ends. */
  readonly client: string;
  readonly server: string;
  readonly port: number;
}

export type Side = "client" | "server";
export type Ending = "closed" | "died" | "ECONNREFUSED" | "ECONNRESET" | "EPIPE" | "ETIMEDOUT";

/** Learns what the code at each end of a TCP connection does and sees. */
export interface ConnectionObserver {
  /** The client has begun to connect. */
  opened(connection: Connection): void;
  wrote(connection: Connection, side: Side, bytes: Uint8Array): void;
  read(connection: Connection, side: Side, bytes: Uint8Array): void;
  /** Called at most once for each side. */
  closed(connection: Connection, side: Side, how: Ending): void;
}
