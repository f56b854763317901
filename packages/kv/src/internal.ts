/** What the other packages of the workspace use. Users cannot import this file. */
export * from "./index.ts";
export { textOfValue } from "./client/entry.ts";
export { KV_VERSION } from "./machine/machine.ts";
export type { KeyspaceRouter } from "./keyspace/client/router.ts";
export { keyspaceClient, tenantsClient } from "./keyspace/client/keyspace-client.ts";
export { type KeyspaceLimits, keyspaceMachine } from "./keyspace/machine/machine.ts";
export { keyspaceCodecs, type KeyspaceShape } from "./keyspace/machine/messages.ts";
export { KEYSPACE_MACHINE, parseRoutingKey, prefixSpan, TENANT_LENGTH_MAX, tenantSpanOf } from "./keyspace/routing.ts";
export type * from "./keyspace/client/keyspace.ts";
export { scanWithLogTime } from "./keyspace/client/export.ts";
export { type GroupStream, GroupStreams } from "./keyspace/client/group-streams.ts";
export { refusalError } from "./keyspace/client/scope.ts";
export { NAMES_TOPIC, namesCodecs, type NamesPage, type NamesRequest } from "./keyspace/names.ts";
