import type { Clock } from "@quorate/base";
import { CLIENT_LIMITS, type ClientLimits, Link } from "@quorate/client";
import { dialOver } from "../dial-websocket.ts";
import type { RelaySockets } from "./relay-sockets.ts";

/** Options of {@link NodeLink}. */
export interface NodeLinkOptions {
  readonly cluster: string;
  /** The node to connect to. */
  readonly node: number;
  readonly clock: Clock;
  /** A random number, different at each start. */
  readonly seed: number;
  readonly sockets: Pick<RelaySockets, "open">;
  /** In a large cluster, the pings of idle connections would be a load for the controllers and the main leader. */
  readonly isClusterLarge: () => boolean;
}

/**
 * Limits of the connections between nodes. The timeouts are shorter than for connections of
 * clients: until this node notices that a connection is dead, its clients wait for replies in vain.
 */
const LINK_LIMITS: ClientLimits = { ...CLIENT_LIMITS, pingMs: 300, silenceMs: 1000 };

/** Maximum time until the other node answers the first message of a connection, in milliseconds. */
const HELLO_TIMEOUT_MS = 1000;

/** The connection on which this node passes on the requests of its clients to another node. */
export class NodeLink {
  /**
   * Total size of the calls and reads that were passed on here and wait for a reply, in bytes. Kept
   * by `RoutedReplica`.
   */
  unansweredBytes = 0;
  readonly #options: NodeLinkOptions;
  readonly #link: Link;
  /** Callbacks that wait until the connection is open, or the attempt to open it has failed. */
  #waiting: ((link: Link | null) => void)[] = [];
  #isCheckScheduled = false;
  #usedMs = 0;
  /** Whether the connection is no longer pinged. It may have ended unnoticed, so the next request waits for a pong. */
  #isResting = false;

  constructor(options: NodeLinkOptions) {
    const { cluster, node, clock, seed, sockets } = options;
    this.#options = options;
    this.#link = new Link({
      endpoint: `node ${node}`,
      node,
      index: node,
      dial: dialOver({
        clock,
        cluster,
        helloMs: HELLO_TIMEOUT_MS,
        openSocket: (_url, events) => sockets.open(node, events),
      }),
      clock,
      seed,
      limits: LINK_LIMITS,
      opened: (link) => this.#resumeWaiting(link),
      endpointsReported: () => undefined,
      leadersReported: () => undefined,
      requestSent: () => undefined,
      closed: () => this.#resumeWaiting(null),
    });
  }

  /** Calls `use` with the open connection, or with null if the node cannot be reached now. */
  whenOpen(use: (link: Link | null) => void): void {
    const link = this.#link;
    this.#usedMs = this.#options.clock.nowMs();
    if (link.isOpen && !this.#isResting) return use(link);
    if (link.isOpen && this.#waiting.length === 0)
      link.ask((id) => ({ kind: "ping", id }), { received: () => this.#resumeWaiting(link), lost: () => undefined });
    if (link.state === "idle") {
      if (this.#options.clock.nowMs() < link.dialFromMs) return use(null);
      link.dial();
      this.#scheduleCheck();
    }
    this.#waiting.push(use);
  }

  #resumeWaiting(link: Link | null): void {
    const callbacks = this.#waiting;
    const mustRedial = link === null && this.#isResting;
    this.#waiting = [];
    this.#isResting = false;
    for (const use of callbacks)
      if (mustRedial) this.whenOpen(use);
      else use(link);
  }

  /**
   * Checks the connection regularly, and closes it once it has been silent or unused for too long.
   */
  #scheduleCheck(): void {
    if (this.#isCheckScheduled) return;
    this.#isCheckScheduled = true;
    const { clock, isClusterLarge } = this.#options;
    clock.after(LINK_LIMITS.pingMs, () => {
      this.#isCheckScheduled = false;
      const nowMs = clock.nowMs();
      const isIdle = this.#link.isOpen && !this.#link.isBusy;
      this.#isResting ||= isIdle && nowMs - this.#usedMs >= LINK_LIMITS.silenceMs && isClusterLarge();
      if (!isIdle || !this.#isResting) this.#link.checkSilence(nowMs);
      this.#link.closeIfUnused(nowMs);
      if (this.#link.state !== "idle") this.#scheduleCheck();
    });
  }
}
