import { warn } from "@quorate/base";
import { createHostedClient, keyedInteger, routerOf } from "@quorate/client";
import { keyspaceClient, kv, LogSender, RecordSender, tenantsClient } from "@quorate/kv";
import { lock } from "@quorate/lock";
import { actorClient } from "./actors/actor-client.ts";
import { appMethods } from "./app/app-connection.ts";
import { scopeOfToken } from "./app/app-scope.ts";
import { Preparations } from "./app/tables/preparations.ts";
import type { ConnectOptions } from "./connect-options.ts";
import type { Quorate } from "./connection.ts";
import { attachParts, partsOf } from "./connection-parts.ts";
import { nodeEndpointOf } from "./endpoint.ts";
import { keyedClient } from "./keyed-client.ts";
import { listKeyspaces } from "./keyspace-names.ts";
import { keyspaceRouter } from "./keyspace-router.ts";
import { logMethods } from "./logs/log-methods.ts";
import { machineClient } from "./machine-client.ts";
import { checkConnectOptions, clientOptionsOf, type Platform } from "./platform.ts";
import { createAtomic } from "./transactions/atomic.ts";
import { Lobby } from "./transactions/lobby.ts";
import { transact } from "./transactions/transact.ts";

/** Creates the client that `connect` returns, both in Node and in browsers. */
export function connectFrom(platform: Platform, options: ConnectOptions | readonly string[] | string): Quorate {
  const connectOptions = checkConnectOptions(options);
  const { onWarning = platform.onWarning } = connectOptions;
  const { clock, seed, owner, followPage } = platform;
  const client = createHostedClient(clientOptionsOf(platform, connectOptions), {
    followPage,
    endpointOf: (address) => nodeEndpointOf(address, connectOptions),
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
      new Preparations(clock),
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
