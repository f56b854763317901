import type { Dial } from "@quorate/client";
import { dialOver, type DialWebSocketOptions } from "../dial-websocket.ts";
import { withShapes } from "./shaped-links.ts";
import { nodeSocket } from "./socket.ts";
import type { NodeTls } from "./tls.ts";

/**
 * Options of {@link dialWebSocket}: those of {@link DialWebSocketOptions}, without `openSocket`.
 */
export interface DialNodeOptions extends Omit<DialWebSocketOptions, "openSocket"> {
  /**
   * If set, all connections use TLS. Called for each new connection: returns the authority to
   * trust, and the certificate to present if the cluster requires one. By default, only connections
   * to `wss:` endpoints use TLS, and they trust the same authorities as Node.js.
   */
  readonly tls?: () => NodeTls;
  /** Largest message from a replica, in bytes. The default is 64 MiB. */
  readonly frameBytesMax?: number;
}

/** Returns a function that connects a client on Node.js to replicas. */
export function dialWebSocket(options: DialNodeOptions): Dial {
  const { tls = null, frameBytesMax = 64 * 1024 * 1024, ...rest } = options;
  // No time limit for connecting: `dialOver` limits the whole time until the hello.
  return dialOver({
    ...rest,
    openSocket: withShapes(
      nodeSocket({ frameBytesMax, connectMs: 0, skipsMasking: false, tls, certificateProves: "address" }),
    ),
  });
}
