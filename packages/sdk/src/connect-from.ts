import { argument, warn } from "@quorate/base";
import { createHostedClient, keyedInteger, routerOf } from "@quorate/client";
import { keyspaceClient, kv, LogSender, RecordSender, tenantsClient } from "@quorate/kv";
import { lock } from "@quorate/lock";
import { defaultTimeoutOf, setDefaultTimeout } from "@quorate/machine";
import { actorClient } from "./actors/actor-client.ts";
import { appMethods } from "./app/app-connection.ts";
import { ClientScope } from "./app/client-scope.ts";
import { Preparations } from "./app/tables/preparations.ts";
import type { ConnectArgument } from "./connect-options.ts";
import { attachParts, partsOf } from "./connection-parts.ts";
import type { Quorate } from "./connection.ts";
import { nodeEndpointOf } from "./endpoint.ts";
import { keyedClient } from "./keyed-client.ts";
import { listKeyspaces } from "./keyspace-names.ts";
import { keyspaceRouter } from "./keyspace-router.ts";
import { machineClient } from "./machine-client.ts";
import { checkConnectOptions, clientOptionsOf, type Platform } from "./platform.ts";
import { logAndStoreMethods } from "./stores/store-methods.ts";
import { createAtomic } from "./transactions/atomic.ts";
import { Lobby } from "./transactions/lobby.ts";
import { transact } from "./transactions/transact.ts";

/** The clients check the values. */
const HANDLE_ARGUMENTS = {
  keyspace: { name: argument.anything },
  tenants: { name: argument.anything },
  machine: { definition: argument.anything },
  keyed: { definition: argument.anything },
  atomic: null,
};

/** Creates the client that `connect` returns, both in Node and in browsers. */
export function connectFrom(platform: Platform, options: ConnectArgument, surplus: readonly unknown[] = []): Quorate {
  const connectOptions = checkConnectOptions(options, surplus);
  const { onWarning = platform.onWarning ?? ((message) => warn(new Error(message))) } = connectOptions;
  const { clock, seed, owner, followPage, drawSecret } = platform;
  const scope = new ClientScope(connectOptions.token, clock, onWarning);
  const clientOptions = clientOptionsOf(platform, connectOptions, (token) => scope.noteAccepted(token));
  const client = createHostedClient(clientOptions, {
    followPage,
    endpointOf: (address) => nodeEndpointOf(address, connectOptions),
  });
  setDefaultTimeout(client, connectOptions.defaultTimeoutMs);
  attachParts(client, clock, platform.idSeed ?? seed, onWarning);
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
      scope,
      new RecordSender(keyspaces),
      new Preparations(clock, defaultTimeoutOf(client)),
    ),
    ...logAndStoreMethods({
      clock,
      defaultTimeoutMs: defaultTimeoutOf(client),
      router: keyspaces,
      sender: new LogSender(keyspaces),
      transact: (run, callOptions) => transact(transactions, run, callOptions),
      settle: (request, callOptions) => client.settle(request, callOptions),
      askAnyNode: (topic, callOptions) => client.askNode(null, topic, new Uint8Array(0), callOptions),
      newId: () => partsOf({ client }).newId(),
      owner,
      onWarning,
    }),
    kv: store,
    lock: lock(client, clock, { owner, drawSecret }),
    client,
    owner,
    ...argument.withCheckedArguments<Pick<Quorate, keyof typeof HANDLE_ARGUMENTS>>(
      "q",
      {
        keyspace: (name) => keyspaceClient(keyspaces, name),
        tenants: (name) => tenantsClient(keyspaces, name),
        machine: (definition) => machineClient(client, definition),
        keyed: (definition) => keyedClient(client, definition),
        atomic: () => createAtomic(transactions),
      },
      HANDLE_ARGUMENTS,
      "throws",
    ),
    keyspaces: (...values) => listKeyspaces(client, clock, ...values),
    actor: (...values) => actorClient({ client, kv: store }, ...values),
    close: (...values) => client.close(...values),
    [Symbol.asyncDispose]: () => client.close(),
  };
  return quorate;
}
