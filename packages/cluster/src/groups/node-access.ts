/**
 * Sends an operator's requests to single nodes, also to those that only their peers can reach, as behind one forwarded
 * port. A request to a node without an open connection first looks for a route:
 *
 * 1. A status request dials the node. If that is answered, the route is direct.
 * 2. If it fails or is late, some connected nodes are asked to forward an echo.
 * 3. The first route that answers carries the request. If none does, the error is that of the direct attempt.
 *
 * Invariant: only the probes are repeated. The request itself is sent once, because it may change something.
 */
import { QuorateError } from "@quorate/base";
import { type Client, type EndpointStatus, LEFT_BEHIND, type MemberChange, type ReplicaReport } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import { decodeStatus } from "@quorate/net";
import { forwardedRequestCodec, TOPICS } from "@quorate/placement";
import { parseNodeIds } from "@quorate/sdk";
import { activationCodecs } from "./group-upgrades.ts";
import { memberChangeCodec, OPERATOR_TOPICS } from "./operator-topics.ts";

/** The head start of the direct route, which is better: a peer waits only 3 s for the answer that it forwards. */
const DIRECT_FIRST_MS = 300;
const RELAYS_MAX = 3;
const EMPTY = new Uint8Array(0);

/** A node that answers, but only through its peer `relay`. */
interface Detour {
  readonly endpoint: string;
  readonly node: number;
  readonly relay: EndpointStatus;
}

/** Has the methods of `Client` for single nodes. */
export class NodeAccess {
  readonly #client: Client;
  readonly #probes = new Set<Promise<unknown>>();
  /** The nodes that a caller or a status has named. */
  readonly #namedNodes = new Set<number>();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Also lists the nodes without an address, as `node 2`. A forwarded port may hide the same address of another node. */
  endpoints(): readonly EndpointStatus[] {
    const known = this.#client.endpoints();
    const others = [...this.#namedNodes].filter((node) => known.every((each) => each.node !== node));
    const why = "its address is not known";
    return [...known, ...others.map((node) => ({ endpoint: nameOf(node), node, state: "idle" as const, why }))];
  }

  /** Returns the endpoint under which the other methods find `node`. */
  endpointOf(node: number): string {
    this.#namedNodes.add(node);
    const own = this.endpoints().filter((each) => each.node === node);
    return (own.find(({ state }) => state === "open") ?? own[0]!).endpoint;
  }

  /** A forwarded status has the field `through`: the id of the peer. */
  async status(endpoint: string, options: CallOptions = {}): Promise<ReplicaReport> {
    const detour = await this.#findDetour(endpoint, options);
    const report =
      detour === null ? await this.#client.status(endpoint, options) : await this.#statusThrough(detour, options);
    for (const node of [...parseNodeIds(report.voters), ...parseNodeIds(report.nonVoters)]) this.#namedNodes.add(node);
    return report;
  }

  /** Unlike that of the client, this removal changes only the main group. */
  async changeMembers(endpoint: string, change: MemberChange, options: CallOptions = {}): Promise<void> {
    const detour = await this.#findDetour(endpoint, options);
    const content = memberChangeCodec.encode(change);
    if (detour !== null) {
      await this.#forward(detour, OPERATOR_TOPICS.members, content, options);
      return;
    }
    if (change.action !== "remove") return this.#client.changeMembers(endpoint, change, options);
    await this.#client.askNode(endpoint, OPERATOR_TOPICS.members, content, options);
  }

  async activateVersions(endpoint: string, force: boolean, options: CallOptions): Promise<void> {
    const detour = await this.#findDetour(endpoint, options);
    if (detour === null) return this.#client.activateVersions(endpoint, force, options);
    await this.#forward(detour, OPERATOR_TOPICS.activate, activationCodecs.force.encode(force), options);
  }

  async askNode(endpoint: string, topic: string, content: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const detour = this.#isOpen(endpoint) ? null : await this.#findDetour(endpoint, options);
    if (detour === null) return this.#client.askNode(endpoint, topic, content, options);
    return this.#forward(detour, topic, content, options);
  }

  async #statusThrough(detour: Detour, options: CallOptions): Promise<ReplicaReport> {
    const status = decodeStatus(await this.#forward(detour, OPERATOR_TOPICS.status, EMPTY, options));
    return { ...(status as ReplicaReport), through: detour.relay.node };
  }

  async #forward(detour: Detour, topic: string, content: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const { endpoint, node, relay } = detour;
    const request = forwardedRequestCodec.encode({ node, topic, content });
    try {
      return await this.#client.askNode(relay.endpoint, TOPICS.forward, request, options);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      throw new QuorateError(error.code, error.message, { outcome: error.outcome, detail: { endpoint }, cause: error });
    }
  }

  /** Returns null if the route is direct, and throws if there is none. */
  async #findDetour(endpoint: string, options: CallOptions): Promise<Detour | null> {
    if (this.#isOpen(endpoint)) return null;
    const probe = this.#probe(endpoint, options);
    this.#probes.add(probe);
    try {
      return await Promise.any([probe, this.#askPeers(endpoint, options)]).catch(() => probe);
    } finally {
      this.#probes.delete(probe);
    }
  }

  async #probe(endpoint: string, options: CallOptions): Promise<null> {
    if (endpoint.startsWith(NAME_PREFIX))
      throw new QuorateError("NO_REPLICA", `no address of ${endpoint} is known`, { outcome: "not-applied" });
    await this.#client.status(endpoint, options);
    return null;
  }

  async #askPeers(endpoint: string, options: CallOptions): Promise<Detour | null> {
    const timeoutMs = options.timeoutMs || Infinity;
    const headStartMs = Math.min(DIRECT_FIRST_MS, timeoutMs / 2);
    await Promise.allSettled([this.#probe(endpoint, { ...options, timeoutMs: headStartMs })]);
    // A command that has just started may not be connected to any node yet.
    if (this.#listRelays().length === 0) await Promise.any(this.#probes);
    if (this.#isOpen(endpoint)) return null;
    const known = this.#client.endpoints().find((each) => each.endpoint === endpoint);
    const node = known?.node ?? (endpoint.startsWith(NAME_PREFIX) ? Number(endpoint.slice(NAME_PREFIX.length)) : 0);
    const relays =
      node === 0 || known?.why === LEFT_BEHIND ? [] : this.#listRelays().filter((each) => each.node !== node);
    const tryRelay = async (relay: EndpointStatus): Promise<Detour> => {
      const detour = { endpoint, node, relay };
      await this.#forward(detour, TOPICS.echo, EMPTY, { ...options, timeoutMs: timeoutMs - headStartMs });
      return detour;
    };
    return Promise.any(relays.slice(0, RELAYS_MAX).map(tryRelay));
  }

  #listRelays(): readonly EndpointStatus[] {
    return this.#client.endpoints().filter(({ state }) => state === "open");
  }

  #isOpen(endpoint: string): boolean {
    return this.#listRelays().some((each) => each.endpoint === endpoint);
  }
}

const NAME_PREFIX = "node ";

function nameOf(node: number): string {
  return `${NAME_PREFIX}${node}`;
}
