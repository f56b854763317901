import type { ClientFrame, Dial, ServerFrame } from "@quorate/client";
import type { PeerMessage, Transport } from "@quorate/log";
import type { Process } from "./process.ts";

declare function structuredClone<T>(value: T): T;

/** The machine of a node or of a client. */
export interface End {
  /** Identifies the machine among those of all clusters. */
  readonly address: number;
}

/**
 * What arrives at a node from a peer, what a client sends, or what a client receives. A node that calls a cluster is
 * a client too.
 */
export type Packet = { readonly from: End; readonly to: End } & (
  | { readonly kind: "peer"; readonly group: number; readonly message: PeerMessage }
  | { readonly kind: "request"; readonly frame: ClientFrame }
  | { readonly kind: "reply"; readonly frame: ServerFrame }
);

export interface Interception {
  /** The packets that have matched so far. */
  readonly packets: readonly Packet[];
  /** Ends the interception, and delivers the packets that it holds, in order. */
  end(): void;
}

interface Rule {
  readonly action: "drop" | "hold" | "record";
  readonly matches: (packet: Packet) => boolean;
  readonly packets: Packet[];
  readonly held: (() => void)[];
}

/** Lets tests drop, hold or record packets. */
export class Traffic {
  readonly #rules = new Set<Rule>();
  /** By client: the replies that are released, but not delivered yet. As on a socket, later ones must not overtake them. */
  readonly #releasedReplies = new WeakMap<Process, number>();

  intercept(action: Rule["action"], matches: Rule["matches"]): Interception {
    const rule: Rule = { action, matches, packets: [], held: [] };
    this.#rules.add(rule);
    return {
      packets: rule.packets,
      end: () => {
        this.#rules.delete(rule);
        for (const deliver of rule.held.splice(0)) deliver();
      },
    };
  }

  wrapTransport(transport: Transport, to: End, process: Process, endOf: (node: number) => End): Transport {
    return {
      copiesBytes: transport.copiesBytes === true,
      announce: (sender, announcement) => transport.announce(sender, announcement),
      send: (group, sender, nodes, message) => transport.send(group, sender, nodes, message),
      endTurn: () => transport.endTurn(),
      queuedBytes: (node) => transport.queuedBytes(node),
      onSlowFrame: (advanced) => transport.onSlowFrame?.(advanced),
      describeOtherClusters: () => transport.describeOtherClusters?.() ?? [],
      open: (receive, refused) =>
        transport.open((sender, group, original) => {
          if (this.#rules.size === 0) return receive(sender, group, original);
          const message = structuredClone(original);
          const packet = { kind: "peer", from: endOf(sender.node), to, group, message } as const;
          this.#pass(packet, process, () => receive(sender, group, message));
        }, refused),
      close: () => transport.close(),
    };
  }

  wrapDial(dial: Dial, client: End, process: Process, endAt: (endpoint: string) => End | undefined): Dial {
    return (endpoint, events) => {
      const node = endAt(endpoint);
      if (node === undefined) return dial(endpoint, events);
      let isOpen = true;
      const connection = dial(endpoint, {
        opened: (hello) => events.opened(hello),
        receiving: () => events.receiving?.(),
        received: (original) => {
          if (this.#rules.size === 0 && !this.#releasedReplies.get(process)) return events.received(original);
          const frame = structuredClone(original);
          this.#pass({ kind: "reply", from: node, to: client, frame }, process, () => isOpen && events.received(frame));
        },
        closed: (end) => {
          isOpen = false;
          events.closed(end);
        },
      });
      return {
        send: (frame) =>
          this.#pass(
            { kind: "request", from: client, to: node, frame },
            process,
            () => isOpen && connection.send(frame),
          ),
        get queuedBytes() {
          return connection.queuedBytes;
        },
        close: () => {
          isOpen = false;
          connection.close();
        },
      };
    };
  }

  #pass(packet: Packet, process: Process, deliver: () => void): void {
    for (const { action, matches, packets, held } of this.#rules) {
      if (!matches(packet)) continue;
      packets.push(packet);
      if (action === "hold") held.push(() => this.#release(packet, process, deliver));
      if (action !== "record") return;
    }
    if (packet.kind === "reply" && this.#releasedReplies.get(process)) this.#release(packet, process, deliver);
    else deliver();
  }

  #release({ kind }: Packet, process: Process, deliver: () => void): void {
    const count = (change: number): void => {
      if (kind === "reply") this.#releasedReplies.set(process, (this.#releasedReplies.get(process) ?? 0) + change);
    };
    count(1);
    process.clock.after(0, () => {
      count(-1);
      deliver();
    });
  }
}
