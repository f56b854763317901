/** Stands in for the native handle of a `net.Server`. Its public members are those that Node uses. */
import type net from "node:net";
import type { TcpAddress, TcpListener } from "../tcp-stack.ts";
import { copyAddress, findSymbol, Handle, statusOf } from "./internals.ts";
import { StreamHandle } from "./stream-handle.ts";

export class ListenerHandle extends Handle {
  /** Node sets it. */
  onconnection: (status: number, handle: StreamHandle) => void = () => undefined;
  readonly #at: TcpAddress;
  readonly #onAccepted: (socket: net.Socket) => void;
  #listener: TcpListener | undefined;

  constructor(at: TcpAddress, onAccepted: (socket: net.Socket) => void) {
    super();
    this.#at = at;
    this.#onAccepted = onAccepted;
  }

  listen(): number {
    const result = this.tcp.listen(this.#at, (socket) => this.callBack(() => this.#accept(new StreamHandle(socket))));
    if (typeof result === "string") return statusOf(result);
    this.#listener = result;
    this.setActive(true);
    return 0;
  }

  getsockname(result: object): number {
    return copyAddress(this.#listener?.local, result);
  }

  close(): void {
    this.#listener?.close();
    this.setActive(false);
  }

  #accept(handle: StreamHandle): void {
    this.onconnection(0, handle);
    // Beyond `maxConnections`, Node creates no socket.
    const owner = findSymbol(handle, "owner_symbol");
    if (owner !== undefined) this.#onAccepted(Reflect.get(handle, owner) as net.Socket);
  }
}
