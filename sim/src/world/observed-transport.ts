import type { PeerMessage, Transport } from "@quorate/log";
import type { Sender } from "@quorate/paxos";
import { keptMessage } from "./kept-entries.ts";

/** Wraps a transport and reports every message as it is sent. */
export function observedTransport(
  transport: Transport,
  sent: (sender: Sender, to: readonly number[], message: PeerMessage, group: number) => void,
): Transport {
  return {
    copiesBytes: transport.copiesBytes === true,
    send: (group, sender, to, message) => {
      sent(sender, to, keptMessage(message), group);
      transport.send(group, sender, to, message);
    },
    announce: (sender, announcement) => transport.announce(sender, announcement),
    endTurn: () => transport.endTurn(),
    queuedBytes: (node) => transport.queuedBytes(node),
    onSlowFrame: (advanced) => transport.onSlowFrame?.(advanced),
    describeOtherClusters: () => transport.describeOtherClusters?.() ?? [],
    open: (receive, refused) => transport.open(receive, refused),
    close: () => transport.close(),
  };
}
