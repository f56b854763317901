import { type Code, Knob, type Outcome, QuorateError, type Reason } from "@quorate/base";
import type { ResponseHandler, ServerFrame } from "@quorate/client";
import type { Done, Relay } from "@quorate/log";
import type { Counters } from "../counters.ts";
import type { NetLimits } from "../limits.ts";
import { NodeLink } from "./node-link.ts";
import type { ServedReplica } from "./port-context.ts";
import { RelayedEvents } from "./relayed-events.ts";
import { RelaySockets, type RelaySocketsOptions } from "./relay-sockets.ts";
import { RoutedReplica, type RoutingContext } from "./routed-replica.ts";

/** In a cluster of at most so many nodes, idle connections between them are pinged. */
const PINGING_NODES_MAX = new Knob("relays.pingingNodesMax", 12);

/** Options of {@link RequestRouter}. */
export interface RequestRouterOptions extends RelaySocketsOptions {
  readonly cluster: string;
  /** The id of this node. */
  readonly node: number;
  /** See `ClientPortOptions.endpoints`. */
  readonly endpoints: ReadonlyMap<number, string>;
  readonly counters: Counters;
  readonly limits: Pick<NetLimits, "relayedEventBytesMax">;
}

/**
 * Passes requests on to the leaders of their groups, and serves the requests that other nodes pass
 * on to this one.
 */
export class RequestRouter {
  readonly #sockets: RelaySockets;
  readonly #links = new Map<number, NodeLink>();
  readonly #context: RoutingContext;
  /** For each replica of this node: the wrapper that `wrapReplica` returns. */
  readonly #routed = new WeakMap<ServedReplica, RoutedReplica>();

  constructor(options: RequestRouterOptions) {
    const { cluster, node, clock, seed, carrier, counters, limits } = options;
    const sockets = new RelaySockets(options);
    this.#sockets = sockets;
    const isClusterLarge = (): boolean => options.endpoints.size > PINGING_NODES_MAX.value;
    this.#context = {
      node,
      clock,
      linkTo: (other) => {
        let link = this.#links.get(other);
        if (link === undefined) {
          link = new NodeLink({ cluster, node: other, clock, seed, sockets, isClusterLarge });
          this.#links.set(other, link);
        }
        return link;
      },
      queuedBytes: (other) => carrier()?.queuedBytes(other) ?? 0,
      counters,
      relayedEvents: new RelayedEvents(limits.relayedEventBytesMax, counters),
    };
  }

  /**
   * Returns a wrapper of this node's replica of `group`. The wrapper passes requests on to the
   * leader if this node cannot answer them itself.
   */
  wrapReplica(replica: ServedReplica, group: number): ServedReplica {
    let routed = this.#routed.get(replica);
    if (routed === undefined) {
      routed = new RoutedReplica(replica, group, this.#context);
      this.#routed.set(replica, routed);
    }
    return routed;
  }

  /** Sends a request to another node itself (see `NodeRequestFrame`). */
  askNode(node: number, topic: string, content: Uint8Array, done: Done<Uint8Array>): void {
    this.#context.linkTo(node).whenOpen((link) => {
      if (link !== null) {
        link.ask((id) => ({ kind: "node-request", id, topic, content }), new NodeRequest(node, topic, done));
        return;
      }
      const error = nodeRequestError("NO_REPLICA", "not-applied", node, topic, "it does not answer");
      this.#context.clock.endOfTurn(() => done(error, undefined as never));
    });
  }

  noteSlowFrame(from: number): void {
    this.#sockets.noteSlowFrame(from);
  }

  receive(from: number, message: Relay): void {
    this.#sockets.receive(from, message);
  }
}

/** A request to another node itself. It waits for its answer. */
class NodeRequest implements ResponseHandler {
  readonly #node: number;
  readonly #topic: string;
  readonly #done: Done<Uint8Array>;

  constructor(node: number, topic: string, done: Done<Uint8Array>) {
    this.#node = node;
    this.#topic = topic;
    this.#done = done;
  }

  received(frame: ServerFrame): void {
    if (frame.kind === "reply") return this.#done(null, frame.bytes);
    if (frame.kind !== "error") return this.lost(`it answered with a ${frame.kind}`);
    this.#fail(frame.code as Code, frame.outcome, frame.message, frame.reason);
  }

  lost(why: string): void {
    this.#fail("NO_REPLICA", "unknown", why);
  }

  #fail(code: Code, outcome: Outcome, why: string, reason: Reason | null = null): void {
    this.#done(nodeRequestError(code, outcome, this.#node, this.#topic, why, reason), undefined as never);
  }
}

function nodeRequestError(
  code: Code,
  outcome: Outcome,
  node: number,
  topic: string,
  why: string,
  reason: Reason | null = null,
): QuorateError {
  const message = `node ${node} did not answer a request about "${topic}": ${why}`;
  return new QuorateError(code, message, { outcome, detail: { node }, reason });
}
