import { argument, type Clock, warn } from "@quorate/base";
import { type ClientLimits, createClient, type Dial, keyedInteger, routerOf } from "@quorate/client";
import { keyspaceClient, kv, LogSender, RecordSender, tenantsClient } from "@quorate/kv";
import { lock } from "@quorate/lock";
import { actorClient } from "./actors/actor-client.ts";
import { appMethods } from "./app/app-connection.ts";
import { scopeOfToken } from "./app/app-scope.ts";
import { CONNECT_ARGUMENTS } from "./arguments.ts";
import type { ConnectOptions } from "./connect-options.ts";
import type { Quorate } from "./connection.ts";
import { attachParts, partsOf } from "./connection-parts.ts";
import { clientEndpointOf } from "./endpoint.ts";
import { keyedClient } from "./keyed-client.ts";
import { listKeyspaces } from "./keyspace-names.ts";
import { keyspaceRouter } from "./keyspace-router.ts";
import { logMethods } from "./logs/log-methods.ts";
import { machineClient } from "./machine-client.ts";
import { createProvingDial } from "./proving-dial.ts";
import { createAtomic } from "./transactions/atomic.ts";
import { Lobby } from "./transactions/lobby.ts";
import { transact } from "./transactions/transact.ts";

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
  const quorate: Quorate = {
    ...appMethods(
      () => quorate,
      (run, callOptions) => transact(transactions, run, callOptions),
      scopeOfToken(connectOptions.token),
      new RecordSender(keyspaces),
    ),
    ...logMethods({
      clock,
      router: keyspaces,
      sender: new LogSender(keyspaces),
      transact: (run, callOptions) => transact(transactions, run, callOptions),
      settle: (request, callOptions) => client.settle(request, callOptions),
      newId: () => partsOf({ client }).newId(),
      onWarning: onWarning ?? ((message) => warn(new Error(message))),
    }),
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
    close: () => client.close(),
    [Symbol.asyncDispose]: () => client.close(),
  };
  return quorate;
}

function optionsOf(options: ConnectOptions | readonly string[] | string): ConnectOptions {
  if (typeof options === "string") return { endpoints: options.replace(/,\s*$/, "").split(",") };
  if (!("endpoints" in options)) return { endpoints: options };
  // A token that was read from a file ends with a line break.
  return options.token === undefined ? options : { ...options, token: options.token.trim() };
}
