import type { Clock } from "@quorate/base";
import type { Dial } from "@quorate/client";
import { dialOver } from "./dial-websocket.ts";
import { createInProcessOpener } from "./in-process-sockets.ts";
import type { ClientPort } from "./server/client-port.ts";

/** Options of {@link dialInProcess}. */
export interface DialInProcessOptions {
  readonly clock: Clock;
  /** The cluster to which the port belongs. */
  readonly cluster: string;
  /** The port in this process to which all connections lead. */
  readonly port: Pick<ClientPort, "acceptNode">;
}

/**
 * Returns a function that connects a client to a port of the same process, without a network.
 *
 * It hides the addresses of the other nodes from the client. If this node refused a call, the
 * client would try these addresses, but all its connections lead to this node.
 */
export function dialInProcess({ clock, cluster, port }: DialInProcessOptions): Dial {
  const openSocket = createInProcessOpener(clock, (make) => port.acceptNode(make));
  const dial = dialOver({ clock, cluster, openSocket });
  return (endpoint, events) =>
    dial(endpoint, {
      opened: (hello) => events.opened({ ...hello, endpoints: [] }),
      received: (frame) => {
        if (frame.kind !== "endpoints") events.received(frame);
      },
      closed: (end) => events.closed(end),
    });
}
