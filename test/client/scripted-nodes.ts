/** Connections whose far ends a test plays frame by frame. Nothing happens unless the test makes it happen. */
import assert from "node:assert/strict";
import { type ClientFrame, type ClientOptions, type ConnectionEvents, createClient } from "@quorate/client";
import { SESSION_MACHINE, sessionCommands, sessionResults } from "@quorate/machine";
import { TestClock } from "../test-clock.ts";

export const NO_BYTES = new Uint8Array(0);

export const endpointOf = (node: number): string => `fake://${node}`;

/** The far end of one connection. */
export class ScriptedConnection {
  readonly frames: ClientFrame[] = [];
  queuedBytes = 0;
  isClosed = false;
  /** Whether the node answers pings at the end of the turn. */
  answersPings = false;
  readonly node: number;
  readonly #events: ConnectionEvents;
  readonly #clock: TestClock;

  constructor(node: number, events: ConnectionEvents, clock: TestClock) {
    this.node = node;
    this.#events = events;
    this.#clock = clock;
  }

  send(frame: ClientFrame): void {
    this.frames.push(frame);
    if (frame.kind === "ping" && this.answersPings)
      this.#clock.endOfTurn(() => this.tell({ kind: "pong", id: frame.id }));
  }

  close(): void {
    this.isClosed = true;
  }

  /** Sends the hello, which names the addresses of `nodes`. */
  open(nodes: readonly number[] = []): this {
    const endpoints = nodes.map((node) => ({ node, endpoint: endpointOf(node) }));
    this.#events.opened({ cluster: "fake", node: this.node, endpoints });
    return this;
  }

  end(code: "" | "DENIED" | "WRONG_CLUSTER" = "", why = "connection reset"): void {
    this.isClosed = true;
    this.#events.closed({ code, why });
  }

  tell(frame): this {
    this.#events.received(frame);
    return this;
  }

  /** Reports the leading node of each group. */
  report(leaders: Record<number, number> = {}): this {
    const list = Object.entries(leaders).map(([group, node]) => ({ group: Number(group), node }));
    return this.tell({ kind: "leaders", leaders: list });
  }

  reply({ id }, bytes: Uint8Array = NO_BYTES, revision = 1): void {
    this.tell({ kind: "reply", id, revision, logTimeMs: 0, bytes });
  }

  refuse({ id }, code: string, rest = {}): void {
    this.tell({ kind: "error", id, code, outcome: "not-applied", settled: false, message: code, leader: 0, ...rest });
  }

  /** The frames of a kind. Session commands have kinds of their own: `open`, `renew`, `settle` and `close`. */
  sent(kind: string) {
    return this.frames.filter((frame) => kindOf(frame) === kind);
  }

  last(kind: string) {
    return this.sent(kind).at(-1) ?? assert.fail(`node ${this.node} has got no ${kind}`);
  }

  /** Answers the last request for a session. */
  grantSession(session = 7, ttlMs = 9000): void {
    this.reply(this.last("open"), sessionResults.encodeOpened({ session, ttlMs }));
  }
}

function kindOf(frame: ClientFrame): string {
  const isSessionCommand = frame.kind === "call" && frame.machine === SESSION_MACHINE;
  return isSessionCommand ? sessionCommands.decode(frame.command).kind : frame.kind;
}

export class ScriptedNodes {
  readonly clock = new TestClock();
  readonly connections: ScriptedConnection[] = [];

  readonly dial = (endpoint: string, events: ConnectionEvents): ScriptedConnection => {
    this.connections.push(new ScriptedConnection(Number(/\d+/.exec(endpoint)![0]), events, this.clock));
    return this.connections.at(-1)!;
  };

  /** The nodes that were dialled, in order. */
  get dialled(): number[] {
    return this.connections.map(({ node }) => node);
  }

  /** The newest connection to a node. */
  at(node: number): ScriptedConnection {
    return this.connections.filter((each) => each.node === node).at(-1) ?? assert.fail(`node ${node} was not dialled`);
  }
}

/** Creates a client that knows only node 1, unless `options` say otherwise. */
export function scriptedClient(options: Partial<ClientOptions> = {}) {
  const nodes = new ScriptedNodes();
  const { clock, dial } = nodes;
  const client = createClient({ endpoints: [endpointOf(1)], dial, clock, seed: 7, ...options });
  /** Connects the client to a node that answers pings, and reports `leaders`. */
  const connect = async (node: number, leaders: Record<number, number> = { 1: 1 }): Promise<ScriptedConnection> => {
    const status = client.status(endpointOf(node), { timeoutMs: 0 });
    await clock.settle();
    const connection = nodes.at(node).open().report(leaders);
    connection.answersPings = true;
    await clock.settle();
    connection.tell({ kind: "status", id: connection.last("status").id, status: {} });
    await status;
    return connection;
  };
  return { nodes, clock, client, connect };
}

/** Returns an object that gets the value or the error of the promise. `state` is `pending`, `done`, or code and outcome. */
export function track(promise: Promise<unknown>): { state: string; value?; error? } {
  const seen: ReturnType<typeof track> = { state: "pending" };
  promise.then(
    (value) => Object.assign(seen, { state: "done", value }),
    (error) => Object.assign(seen, { state: `${error.code} ${error.outcome}`, error }),
  );
  return seen;
}

/** A client that is connected to node 1, where it has session 7. */
export async function clientWithSession(options: Partial<ClientOptions> = {}, clusterId = 0) {
  const world = scriptedClient(options);
  const { clock, client } = world;
  const node = await world.connect(1);
  if (clusterId !== 0) node.tell({ kind: "cluster", clusterId });
  const opening = client.session();
  node.grantSession();
  await clock.settle();
  const call = (callOptions = {}) => track(client.call("kv", NO_BYTES, callOptions));
  const read = (readOptions = {}) => track(client.read("kv", NO_BYTES, readOptions));
  /** Breaks the connection, and returns the next one. */
  const reconnect = async (): Promise<ScriptedConnection> => {
    node.end();
    track(client.status(endpointOf(1)));
    await clock.settle();
    return Object.assign(world.nodes.at(1).open(), { answersPings: true });
  };
  return { ...world, node, session: await opening, call, read, reconnect };
}

/** The result of a settle command for a request that was applied, with this error or none. */
export function settledAsApplied(error = ""): Uint8Array {
  const settlement = { error, bytes: Uint8Array.of(65), revision: 3, logTimeMs: 0 };
  return sessionResults.encodeSettled({ outcome: "applied", settlement });
}
