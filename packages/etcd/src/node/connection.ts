import type { Sender } from "../call.ts";
import type { EtcdFace } from "../face.ts";

/** For the responses of a whole port that clients have not taken. */
const QUEUED_BYTES_MAX = 512 << 20;

/** What a connection needs from its port. */
interface Surroundings {
  /** The address and port of the client. */
  readonly client: string;
  readonly admit: Sender["admit"];
  readonly backUp: Sender["backUp"];
  /** For the requests that have no answer yet. Watches pause while as much waits to be sent. */
  readonly bytesMax: number;
  /** Shared by all connections of the port. */
  readonly all: { readonly connections: Set<Connection>; queuedBytes: number };
  /** Null until the node serves. */
  face(): EtcdFace | null;
  /** Counts it as the connection of a client. Throws if there are too many. */
  establish(): void;
  evict(): void;
}

/** The open calls of one connection, and the memory that they hold. */
export class Connection {
  readonly port: Surroundings;
  readonly calls: Set<{ drained(): void; release(): void }> = new Set();
  receivedBytes = 0;
  #queuedBytes = 0;

  constructor(port: Surroundings) {
    this.port = port;
    port.all.connections.add(this);
  }

  get hasRoom(): boolean {
    return this.#queuedBytes <= this.port.bytesMax;
  }

  addQueued(bytes: number): void {
    const hadRoom = this.hasRoom;
    this.#queuedBytes += bytes;
    this.port.all.queuedBytes += bytes;
    if (!hadRoom && this.hasRoom) for (const call of this.calls) call.drained();
  }

  /** While the port holds too much, ends the connection with the longest queue, which may be this one. */
  makeRoom(): void {
    const { all } = this.port;
    while (all.queuedBytes > QUEUED_BYTES_MAX) {
      const longest = [...all.connections].reduce((one, other) =>
        other.#queuedBytes > one.#queuedBytes ? other : one,
      );
      longest.closed();
      longest.port.evict();
    }
  }

  /** A response of HTTP/1.1 that waits behind another gets no event of its own. */
  closed(): void {
    this.port.all.connections.delete(this);
    for (const call of this.calls) call.release();
  }
}
