import { type Clock, untilBeatMs } from "@quorate/base";
import type { PeerStatus, PeerTransport } from "@quorate/net";
import { isLoopback, type Listener } from "@quorate/net/node";
import type { NodeEvent } from "./observe/node-event.ts";

const POLL_MS = 1_000;
/** A peer that restarts is usually back sooner. */
const GRACE_MS = 5_000;

interface UnreachablePeersOptions {
  readonly id: number;
  readonly clock: Clock;
  readonly transport: Pick<PeerTransport, "status" | "endpoints">;
  readonly listener: Pick<Listener, "host" | "port" | "boundAddress">;
  readonly emit: (event: NodeEvent) => void;
  /** Whether the node has started, but knows no leader. */
  readonly lacksLeader: () => boolean;
  /** Called once for each outage of a peer during which the node lacks a leader. */
  readonly warn: (line: string) => void;
}

interface Outage {
  readonly sinceMs: number;
  /** Errors may alternate, as timeouts and `EHOSTUNREACH` do. */
  readonly reported: Set<string>;
  hasWarned: boolean;
}

/** Says which peers this node cannot reach, at which addresses, and why. */
export class UnreachablePeers {
  readonly #options: UnreachablePeersOptions;
  readonly #outages = new Map<number, Outage>();
  #cancelPoll: () => void = () => undefined;

  constructor(options: UnreachablePeersOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock } = this.#options;
    this.#cancelPoll = clock.after(untilBeatMs(clock.nowMs(), POLL_MS), () => {
      // First, because the listener of an event may call `stop`.
      this.start();
      this.#poll();
    });
  }

  stop(): void {
    this.#cancelPoll();
  }

  /** Returns a clause for each peer, and one with advice if this node may be the cause. */
  describeAll(): readonly string[] {
    return this.#describe(this.#list());
  }

  /** Leaves out short outages. */
  status(): { readonly unreachablePeers?: string; readonly unreachableNodes?: string } {
    const peers = this.#list().filter((peer) => this.#isLasting(peer));
    if (peers.length === 0) return {};
    return {
      unreachablePeers: peers.map((peer) => this.#describe([peer]).join("; ")).join("\n"),
      unreachableNodes: peers.map(({ node }) => node).join(" "),
    };
  }

  /** Names that do not resolve have their own event and status field. */
  #list(): readonly PeerStatus[] {
    const { transport } = this.#options;
    return transport
      .status()
      .filter(
        ({ node, failures, isUnresolved }) =>
          failures !== undefined && isUnresolved !== true && transport.endpoints.has(node),
      );
  }

  #isLasting({ node }: PeerStatus): boolean {
    const outage = this.#outages.get(node);
    return outage !== undefined && this.#options.clock.nowMs() - outage.sinceMs >= GRACE_MS;
  }

  #poll(): void {
    const { id, clock, emit, lacksLeader, warn } = this.#options;
    const peers = this.#list();
    for (const node of this.#outages.keys()) if (peers.every((peer) => peer.node !== node)) this.#outages.delete(node);
    for (const peer of peers) {
      const outage = this.#outages.getOrInsertComputed(peer.node, () => ({
        sinceMs: clock.nowMs(),
        reported: new Set(),
        hasWarned: false,
      }));
      if (!this.#isLasting(peer)) continue;
      const what = this.#describe([peer]).join("; ");
      if (!outage.reported.has(what)) emit({ kind: "peer-unreachable", peer: peer.node, what });
      outage.reported.add(what);
      if (outage.hasWarned || !lacksLeader()) continue;
      outage.hasWarned = true;
      warn(`node ${id} knows no leader, and ${what}`);
    }
  }

  #describe(peers: readonly PeerStatus[]): readonly string[] {
    const clauses = peers.map(({ node, failures = [] }) => {
      const attempts = failures.map(({ endpoint, why }) => `at ${endpoint}: ${why}`);
      return `cannot connect to node ${node} ${attempts.join(", nor ")}`;
    });
    const hasRemotePeer = peers.some(({ failures = [] }) => failures.some(({ endpoint }) => !isLoopbackUrl(endpoint)));
    return hasRemotePeer ? [...clauses, ...this.#adviseOnLoopback()] : clauses;
  }

  #adviseOnLoopback(): readonly string[] {
    const { id, transport, listener } = this.#options;
    const { host, port, boundAddress = host } = listener;
    const own = transport.endpoints.get(id)!;
    if (isLoopbackUrl(own))
      return [
        `this node announces the loopback address ${own}, which other machines cannot reach. Give node ${id} its real address in --peers (peers)`,
      ];
    if (!isLoopback(boundAddress)) return [];
    const cause = host === boundAddress ? "" : `${host} resolves to ${boundAddress} here, so `;
    return [
      `${cause}this node listens only on loopback, which other machines cannot reach. Set --listen 0.0.0.0:${port} (listen: "0.0.0.0:${port}")`,
    ];
  }
}

/** Never throws, because the URL may come from a peer. */
function isLoopbackUrl(url: string): boolean {
  return URL.canParse(url) && isLoopback(new URL(url).hostname);
}
