export interface Connection {
  readonly id: number;
  /** The names of the processes or clients at its ends. */
  readonly client: string;
  readonly server: string;
  readonly port: number;
}

export type Side = "client" | "server";
export type Ending = "closed" | "died" | "ECONNREFUSED" | "ECONNRESET" | "EPIPE" | "ETIMEDOUT";

/** Begins an arrow of the picture, and returns the function that ends it. */
export type DrawArrow = (from: string, to: string, topic: string, text: string) => (end: "arrive" | "lost") => void;

/** Learns what the code at each end of a TCP connection does and sees. */
export interface ConnectionObserver {
  /** For a connection to a database, which tells its own story. */
  readonly draw: DrawArrow;
  /** The client has begun to connect. */
  opened(connection: Connection): void;
  wrote(connection: Connection, side: Side, bytes: Uint8Array): void;
  read(connection: Connection, side: Side, bytes: Uint8Array): void;
  /** Called at most once for each side. */
  closed(connection: Connection, side: Side, how: Ending): void;
}
