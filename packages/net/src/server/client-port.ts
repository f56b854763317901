import { type Clock, QuorateError, untilBeatMs } from "@quorate/base";
import type { MemberChange, StatusFields, ServedTimeline, SitesReport } from "@quorate/client";
import type { Done, Relay } from "@quorate/log";
import { AddressCounts } from "../address-counts.ts";
import { type Counters, createCounters } from "../counters.ts";
import { CloseCode, type HandshakeRefusal } from "../handshake.ts";
import { NET_LIMITS, type NetLimits } from "../limits.ts";
import type { Socket, SocketEvents } from "../socket.ts";
import { AbsentReplica } from "./absent-replica.ts";
import { ClientConnection } from "./client-connection.ts";
import { GroupLeaders } from "./group-leaders.ts";
import { LeaderCheck } from "./leader-check.ts";
import type { AnswerNodeRequest, PortContext, ServedReplica } from "./port-context.ts";
import type { RelaySocketsOptions } from "./relay-sockets.ts";
import { RequestRouter } from "./request-router.ts";
import { type WatchBacklog, WatchPuller } from "./watch-puller.ts";

/** Creates the socket of an accepted connection. */
type MakeSocket = (events: SocketEvents) => Socket;

/** The group whose status is reported to clients. */
const REPORTED_GROUP = 1;

/** Options of {@link createClientPort}. */
export interface ClientPortOptions {
  readonly cluster: string;
  readonly node: number;
  /**
   * Where each node serves clients: `ws://host:port` by node id. The map may change while the port
   * is open. Connected clients are notified within a second.
   */
  readonly endpoints: ReadonlyMap<number, string>;
  /**
   * Returns this node's replica of a group, or `null` if there is none. If `leaders` names a leader
   * of the group, this node then passes requests on to it. Otherwise, it refuses them with
   * `NOT_FORMED`, outcome `not-applied`.
   */
  readonly replica: (group: number) => ServedReplica | null;
  /** If this returns an error for a group without a replica, callers get it while no leader is known. */
  readonly whyStopped?: (group: number) => QuorateError | null;
  /**
   * Returns the node that leads each group, as far as this node knows: `host.leaders()`. Clients
   * learn of changes within a second. By default, only the leader of group 1 is known.
   */
  readonly leaders?: () => ReadonlyMap<number, number>;
  /**
   * Returns the id of the cluster, which keeps clients from using a session of an earlier cluster; 0
   * until the node belongs to one. By default, clients are told none.
   */
  readonly clusterId?: () => number;
  /** Returns the timeline in which this node serves. By default, clients are told none. */
  readonly timeline?: () => ServedTimeline | null;
  /** Returns the same object while nothing has changed. By default, clients are told no sites. */
  readonly sites?: (leaders: ReadonlyMap<number, number>) => SitesReport | null;
  /**
   * Carries requests to the leader, for clients that let this node pass them on. By default, this
   * node passes nothing on: while it does not lead, it refuses requests that only the leader can
   * answer.
   */
  readonly relays?: Pick<RelaySocketsOptions, "carrier" | "seed" | "observer">;
  /**
   * Returns the answer to `status` requests. The default is the numbers and texts in the status of
   * the replica.
   */
  readonly status?: () => StatusFields;
  /**
   * Changes the members of the cluster when an operator requests it. By default, such requests are
   * refused with `DENIED`.
   */
  readonly changeMembers?: (change: MemberChange, done: Done) => void;
  /** Answers requests to the node itself. By default, all topics are unknown. */
  readonly answerNodeRequest?: AnswerNodeRequest;
  readonly clock: Clock;
  /** The secret that clients must send. By default, none is required. */
  readonly credential?: string;
  readonly limits?: Partial<NetLimits>;
}

/**
 * Serves clients. It passes the bytes of their requests to the replica, and sends back the results.
 */
export interface ClientPort {
  /**
   * Serves a connection that was accepted at `CLIENT_PATH`.
   *
   * @param address - the address that the connection comes from, for `connectionsPerAddressMax`. By
   * default, the address is unknown, and the limit does not apply.
   * @param hasFile - false if the process cannot spare the connection's file descriptor for long. It is then refused.
   */
  accept(make: (events: SocketEvents) => Socket, address?: string, hasFile?: boolean): void;
  /**
   * Serves a connection that a node has opened: this node for its own requests, or another node to
   * pass requests on. No limit applies, because each node opens only a few such connections.
   */
  acceptNode(make: (events: SocketEvents) => Socket): void;
  /** Handles a relay message from another node. */
  receiveRelay(node: number, message: Relay): void;
  /** Keeps the relayed connections with `node` alive (see `Transport.onSlowFrame`). */
  noteSlowFrame?(node: number): void;
  /**
   * Sends a request to a node itself, over the link between the nodes. This node answers its own
   * requests with `answerNodeRequest`. Calls `done` once, in a later turn.
   *
   * If the node does not answer, `done` gets the error `NO_REPLICA`. Its outcome is `unknown` if
   * the request was sent. It is `not-applied` if there was no connection, or if the port has no
   * `relays`.
   *
   * @param topic - what the request is about. It defines the bytes of `content` and of the answer.
   */
  askNode(node: number, topic: string, content: Uint8Array, done: Done<Uint8Array>): void;
  /** Returns the address of the client that calls in a session; empty if it is unknown, or calls through a node. */
  findAddress?(group: number, session: number): string;
  /** Returns how long watches have recently waited for their turn, and whose watches have taken most of the time. */
  findWatchBacklog?(): {
    readonly delayMs: number;
    readonly busiest: readonly { readonly key: string; readonly share: number }[];
  };
  /** Returns the number of open connections. */
  connections(): number;
  /** Returns the number of requests on all connections that have no answer yet. Watches do not count. */
  openRequests(): number;
  counters(): Readonly<Record<string, number>>;
  /** Closes every connection. Submitted requests keep running; their replies are dropped. */
  close(): void;
}

/** Creates a port that serves clients over connections passed to `accept`. */
export function createClientPort(options: ClientPortOptions): ClientPort {
  return new WebSocketClientPort(options);
}

class WebSocketClientPort implements ClientPort {
  readonly #options: ClientPortOptions;
  readonly #limits: NetLimits;
  readonly #counters: Counters;
  /** The open connections, with the address that each comes from. */
  readonly #connections = new Map<ClientConnection, string>();
  /** Those among them that nodes have opened. They count against no limit. */
  readonly #nodeConnections = new Set<ClientConnection>();
  readonly #addresses = new AddressCounts();
  readonly #leaders: GroupLeaders;
  /** The replicas for groups of which this node has none, by group. */
  readonly #absentReplicas = new Map<number, AbsentReplica>();
  readonly #leaderCheck: LeaderCheck;
  /** Null if this node passes no requests on. */
  readonly #router: RequestRouter | null;
  readonly #context: PortContext;
  #cancelChecks: (() => void) | null = null;
  #isClosed = false;

  constructor(options: ClientPortOptions) {
    const { cluster, node, endpoints, replica, relays, clock, credential = "" } = options;
    this.#options = options;
    this.#counters = createCounters(options.clock);
    this.#limits = { ...NET_LIMITS, ...options.limits };
    const counters = this.#counters;
    this.#leaders = new GroupLeaders(options.leaders ?? ((): Leaders => leaderOfMainGroup(replica(1))), clock, options);
    this.#leaderCheck = new LeaderCheck(
      (group) => replica(group) ?? this.#absentReplicas.get(group) ?? null,
      this.#leaders,
      this.#connections,
      counters,
    );
    const accept = (make: MakeSocket): void => this.acceptNode(make);
    const routing = { cluster, node, endpoints, clock, counters, limits: this.#limits, accept };
    this.#router = relays === undefined ? null : new RequestRouter({ ...relays, ...routing });
    this.#context = {
      self: { cluster, node, credential },
      limits: this.#limits,
      clock,
      counters,
      endpoints,
      replica: (group, passOn) => this.#findReplica(group, passOn),
      leaders: this.#leaders,
      watchPuller: new WatchPuller(clock, this.#limits.watchBytesPerTurn),
      status: options.status ?? ((): StatusFields => flattenStatus(node, replica(REPORTED_GROUP))),
      changeMembers: options.changeMembers ?? refuseChange,
      answerNodeRequest: options.answerNodeRequest ?? refuseNodeRequest,
      removeConnection: (connection) => this.#removeConnection(connection as ClientConnection),
    };
  }

  accept(make: MakeSocket, address: string = "", hasFile: boolean = true): void {
    const connection = new ClientConnection(this.#context, make, address);
    if (this.#isClosed) return connection.close(CloseCode.goingAway, "the node stops");
    const countFromAddress = address === "" ? 0 : this.#addresses.getCount(address);
    const count = this.#connections.size - this.#nodeConnections.size;
    const refusal = checkConnectionLimits(this.#limits, count, countFromAddress, hasFile);
    if (refusal !== null) {
      this.#counters.add(refusal.counter);
      return connection.close(refusal.code, refusal.reason);
    }
    this.#counters.add("connections-accepted");
    this.#add(connection, address);
  }

  acceptNode(make: MakeSocket): void {
    // Many clients share this connection. The other node has already applied the limits to each.
    const limits = { ...this.#limits, inFlightMax: Infinity, inFlightBytesMax: Infinity, watchesMax: Infinity };
    const connection = new ClientConnection({ ...this.#context, limits }, make);
    if (this.#isClosed) return connection.close(CloseCode.goingAway, "the node stops");
    this.#nodeConnections.add(connection);
    this.#add(connection, "");
  }

  receiveRelay(node: number, message: Relay): void {
    this.#router?.receive(node, message);
  }

  askNode(node: number, topic: string, content: Uint8Array, done: Done<Uint8Array>): void {
    const { node: self, clock } = this.#options;
    if (node === self) return clock.endOfTurn(() => this.#context.answerNodeRequest(topic, content, done));
    if (this.#router !== null) return this.#router.askNode(node, topic, content, done);
    const error = new QuorateError("NO_REPLICA", `node ${self} has no links to other nodes`, {
      outcome: "not-applied",
    });
    clock.endOfTurn(() => done(error, undefined as never));
  }

  noteSlowFrame(node: number): void {
    this.#router?.noteSlowFrame(node);
  }

  findAddress(group: number, session: number): string {
    for (const [connection, address] of this.#connections)
      if (address !== "" && connection.sessions.get(group) === session) return address;
    return "";
  }

  findWatchBacklog(): WatchBacklog {
    return this.#context.watchPuller.findBacklog();
  }

  connections(): number {
    return this.#connections.size;
  }

  openRequests(): number {
    return [...this.#connections.keys()].reduce((sum, connection) => sum + connection.openRequests, 0);
  }

  counters(): Readonly<Record<string, number>> {
    return this.#counters.read();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelChecks?.();
    this.#cancelChecks = null;
    this.#leaders.close();
    for (const connection of [...this.#connections.keys()]) connection.close(CloseCode.goingAway, "the node stops");
  }

  #add(connection: ClientConnection, address: string): void {
    this.#connections.set(connection, address);
    this.#addresses.add(address);
    if (this.#cancelChecks === null) this.#scheduleChecks();
  }

  #removeConnection(connection: ClientConnection): void {
    const address = this.#connections.get(connection);
    if (address !== undefined) this.#addresses.remove(address);
    this.#connections.delete(connection);
    this.#nodeConnections.delete(connection);
    if (this.#connections.size > 0) return;
    this.#cancelChecks?.();
    this.#cancelChecks = null;
  }

  #findReplica(group: number, passOn: boolean): ServedReplica | null {
    const replica = this.#options.replica(group) ?? this.#findAbsentReplica(group);
    return replica === null || !passOn || this.#router === null ? replica : this.#router.wrapReplica(replica, group);
  }

  /** Returns null if this node has never known a leader of `group`, nor a reason for that. */
  #findAbsentReplica(group: number): AbsentReplica | null {
    const { node, clock, whyStopped = (): null => null } = this.#options;
    const leaders = this.#leaders;
    leaders.noteRequest();
    let replica = this.#absentReplicas.get(group);
    if (replica === undefined && (leaders.leaderOf(group) !== 0 || whyStopped(group) !== null)) {
      replica = new AbsentReplica({ group, node, leaders, clock, whyStopped });
      this.#absentReplicas.set(group, replica);
    }
    return replica ?? null;
  }

  /** Schedules the periodic checks of all connections, with one timer for all. */
  #scheduleChecks(): void {
    const everyMs = Math.min(1000, this.#limits.clientHelloMs);
    const { clock } = this.#options;
    this.#cancelChecks = clock.after(untilBeatMs(clock.nowMs(), everyMs), () => this.#checkConnections());
  }

  #checkConnections(): void {
    const nowMs = this.#options.clock.nowMs();
    this.#leaders.refresh();
    for (const connection of [...this.#connections.keys()]) {
      connection.checkSilence(nowMs);
      connection.sendChanges();
    }
    this.#leaderCheck.run(nowMs);
    this.#cancelChecks = null;
    if (this.#connections.size > 0) this.#scheduleChecks();
  }
}

type Leaders = ReadonlyMap<number, number>;

function leaderOfMainGroup(replica: ServedReplica | null): Leaders {
  const leader = replica?.status().leader ?? 0;
  return new Map(leader === 0 ? [] : [[1, leader]]);
}

/** Returns why a new connection is refused, or null if it is accepted. */
function checkConnectionLimits(
  { connectionsMax, connectionsPerAddressMax }: NetLimits,
  count: number,
  countFromAddress: number,
  hasFile: boolean,
): HandshakeRefusal | null {
  const createRefusal = (counter: string, why: string): HandshakeRefusal => {
    return { code: CloseCode.overloaded, reason: `${why}: ask another replica`, counter };
  };
  if (count >= connectionsMax) {
    return createRefusal(
      "refused-too-many-connections",
      `${connectionsMax} clients are connected (the node's limit connectionsMax)`,
    );
  }
  if (!hasFile)
    return createRefusal("refused-too-many-connections", "clients use all open files of the node (ulimit -n)");
  if (countFromAddress < connectionsPerAddressMax) return null;
  const why = `your address has too many connections (limit ${connectionsPerAddressMax})`;
  return createRefusal("refused-too-many-from-address", why);
}

function flattenStatus(node: number, replica: ServedReplica | null): StatusFields {
  const flat: Record<string, string | number> = { node };
  if (replica === null) return { ...flat, state: "not formed" };
  for (const [name, value] of Object.entries(replica.status() as object)) {
    if (typeof value === "number" || typeof value === "string") flat[name] = value;
  }
  return flat;
}

function refuseChange(_change: MemberChange, done: Done): void {
  const message = "this node does not let clients change the members of its cluster";
  done(new QuorateError("DENIED", message, { outcome: "not-applied" }), undefined);
}

function refuseNodeRequest(topic: string, _content: Uint8Array, done: Done<Uint8Array>): void {
  const message = `this node does not answer requests about "${topic}"`;
  done(new QuorateError("BAD_COMMAND", message, { outcome: "not-applied" }), undefined as never);
}
