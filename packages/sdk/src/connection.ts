import type { ActorDefinition } from "@quorate/actor";
import { argument, type AsyncClosable, type Clock } from "@quorate/base";
import { type Client, type ClientLimits, createClient, type Dial, keyedInteger, routerOf } from "@quorate/client";
import { type Keyspace, keyspaceClient, type Kv, kv, type Tenants, tenantsClient } from "@quorate/kv";
import { lock, type LockClient } from "@quorate/lock";
import type { CallOptions, KeyedMachineDefinition, MachineDefinition, Shape } from "@quorate/machine";
import { type ActorClient, actorClient, type ActorClientOptions } from "./actors/actor-client.ts";
import { CONNECT_ARGUMENTS } from "./arguments.ts";
import type { ConnectOptions } from "./connect-options.ts";
import { attachParts } from "./connection-parts.ts";
import { clientEndpointOf } from "./endpoint.ts";
import { keyedClient, type KeyedClientOf } from "./keyed-client.ts";
import { listKeyspaces } from "./keyspace-names.ts";
import { keyspaceRouter } from "./keyspace-router.ts";
import { machineClient, type MachineClientOf } from "./machine-client.ts";
import { createProvingDial } from "./proving-dial.ts";
import { type Atomic, createAtomic } from "./transactions/atomic.ts";
import { Lobby } from "./transactions/lobby.ts";
import { transact, type Transaction } from "./transactions/transact.ts";

/**
 * A connection to a cluster: its key-value store, its locks, and the application's own state
 * machines. `await using` closes it at the end of the block.
 */
export interface Quorate extends AsyncClosable {
  readonly kv: Kv;
  readonly lock: LockClient;
  readonly client: Client;
  /** Name of this client in lock listings: `host:pid`, or `browser:` and random digits. */
  readonly owner: string;
  /**
   * Returns a key-value store that is spread over many groups, in the order of its keys.
   *
   * @param name - 1 to 64 characters, without `/`.
   */
  keyspace(name: string): Keyspace;
  /** Returns such a store with separate keys for each tenant. */
  tenants(name: string): Tenants;
  /**
   * Returns the sorted names of the keyspaces that have keys, with or without tenants. With a token, only those in
   * which it may read. The time limit applies to each page.
   */
  keyspaces(options?: CallOptions): Promise<string[]>;
  /** Returns the typed client of one of the application's own state machines. */
  machine<S extends Shape>(definition: MachineDefinition<S>): MachineClientOf<S>;
  /** Returns the typed client of many small state machines, one for each key. */
  keyed<State, Command, Result, Query, Answer>(
    definition: KeyedMachineDefinition<State, Command, Result, Query, Answer>,
  ): KeyedClientOf<State, Command, Result, Query, Answer>;
  /** Returns the client of a kind of actor. Its calls go to the workers that `serveActors` has started. */
  actor<State, Message, Result, Resource>(
    definition: ActorDefinition<State, Message, Result, Resource>,
    options?: ActorClientOptions,
  ): ActorClient<Message, Result>;
  /** Begins a transaction over rooms and keyspaces. Nothing is sent before its `commit`. */
  atomic(): Atomic;
  /**
   * Calls `run`, and commits its writes if nothing that it has read has changed. Otherwise calls it again,
   * until `timeoutMs`. So `run` must have no other effects.
   *
   * @example
   * await q.transact(async (tx) => {
   *   const { balance } = await tx.in(accounts.at("ann")).read();
   *   tx.in(accounts.at("ben")).call({ add: balance });
   *   tx.in(accounts.at("ann")).call({ add: -balance });
   * });
   */
  transact<T>(run: (transaction: Transaction) => T | Promise<T>, options?: CallOptions): Promise<T>;
  /**
   * Ends the session, then closes the connections. Ephemeral keys are deleted immediately. Locks
   * that were not released become free after their lock delay, a second by default.
   */
  close(): Promise<void>;
}

/** What a client needs from its environment, Node or a browser. */
export interface Platform {
  readonly clock: Clock;
  /** Returns a function that opens connections to replicas. */
  readonly createDial: (options: Pick<ConnectOptions, "cluster" | "token" | "tls">) => Dial;
  /**
   * A random number below 2^48, new for each client. The client derives its other random numbers
   * from it.
   */
  readonly seed: number;
  /** Another such number, for ids that other clients see: they must not learn `seed`. Simulations leave it out. */
  readonly idSeed?: number;
  /** Name of this client in lock listings. */
  readonly owner: string;
  /** Default of `ConnectOptions.staysAtOneNode`. */
  readonly staysAtOneNode: boolean;
  /** Default of `ConnectOptions.onWarning`. */
  readonly onWarning?: (message: string) => void;
  /** Only the simulator sets them. */
  readonly limits?: Partial<ClientLimits>;
}

/** Creates the client that `connect` returns, both in Node and in browsers. */
export function connectFrom(platform: Platform, options: ConnectOptions | readonly string[] | string): Quorate {
  argument.checkArguments("connect", CONNECT_ARGUMENTS, [options]);
  const connectOptions = optionsOf(options);
  const { staysAtEndpoints = false, onWarning = platform.onWarning } = connectOptions;
  const { clock, createDial, seed, owner } = platform;
  const client = createClient({
    endpoints: connectOptions.endpoints.map((address) => clientEndpointOf(address, connectOptions)),
    dial:
      connectOptions.token === undefined ? createDial(connectOptions) : createProvingDial(createDial(connectOptions)),
    clock,
    seed,
    staysAtOneNode: connectOptions.staysAtOneNode ?? (staysAtEndpoints || platform.staysAtOneNode),
    staysAtEndpoints,
    limits: platform.limits ?? {},
    ...(onWarning === undefined ? {} : { onWarning }),
    ...(connectOptions.sessionTtlMs === undefined ? {} : { sessionTtlMs: connectOptions.sessionTtlMs }),
  });
  attachParts(client, clock, platform.idSeed ?? seed);
  const store = kv(client);
  let transactionCount = 0;
  const transactions = {
    connection: client.groups,
    router: routerOf(client),
    clock,
    lobby: new Lobby(),
    draw: () => keyedInteger(platform.idSeed ?? seed, -1, ++transactionCount),
  };
  const keyspaces = keyspaceRouter(client, transactions);
  return {
    kv: store,
    lock: lock(client, clock, { owner }),
    client,
    owner,
    keyspace: (name) => keyspaceClient(keyspaces, name),
    tenants: (name) => tenantsClient(keyspaces, name),
    keyspaces: (callOptions) => listKeyspaces(client, clock, callOptions),
    machine: (definition) => machineClient(client, definition),
    keyed: (definition) => keyedClient(client, definition),
    actor: (definition, actorOptions) => actorClient({ client, kv: store }, definition, actorOptions),
    atomic: () => createAtomic(transactions),
    transact: (run, callOptions) => transact(transactions, run, callOptions),
    close: () => client.close(),
    [Symbol.asyncDispose]: () => client.close(),
  };
}

function optionsOf(options: ConnectOptions | readonly string[] | string): ConnectOptions {
  if (typeof options === "string") return { endpoints: options.replace(/,\s*$/, "").split(",") };
  if (!("endpoints" in options)) return { endpoints: options };
  // A token that was read from a file ends with a line break.
  return options.token === undefined ? options : { ...options, token: options.token.trim() };
}
