import type { ClientFrame } from "@quorate/client";
import {
  asKvCommand,
  FLAG_COUNT_ONLY,
  type KeyspaceShape,
  listConditionKeys,
  LOG_KEYSPACES,
  NAMES_TOPIC,
  namesCodecs,
  parseRoutingKey,
  prefixSpan,
  RECORDS,
  spanOfAppend,
  TABLE_KEYSPACES,
  tenantSpanOf,
} from "@quorate/kv";
import { spanOfKey } from "@quorate/ranges";
import { kvCommandPermissions, kvQueryPermissions, kvWatchPermissions } from "./kv-permissions.ts";
import { ADMIN, type NameSet, type Permission } from "./permission.ts";
import type { Grants } from "./tokens.ts";

/** The length of the position at the start of a routing key, with its slash. */
const POSITION_LENGTH = 5;

/** Returns the permissions that a command to the keyspaces requires, alone or as a part of a transaction. */
export function keyspaceCommandPermissions(command: KeyspaceShape["command"]): readonly Permission[] {
  if (command.kind === "appendEffects") return ADMIN;
  if (command.kind === "appendEntries") return keyspaceSpanPermissions("write", spanOfAppend(command));
  if (command.kind === "appendIf" || command.kind === "appendLatched")
    return [spanOfAppend(command), ...listConditionKeys(command).map(spanOfKey)].flatMap((span) =>
      keyspaceSpanPermissions("write", span),
    );
  return inKeyspaces(kvCommandPermissions(asKvCommand(command)));
}

export function keyspaceQueryPermissions(query: KeyspaceShape["query"]): readonly Permission[] {
  if (query.kind === "tenants") return ADMIN;
  if (query.kind === "select")
    return keyspaceSpanPermissions("read", prefixSpan(query.prefix + (query.fields.length === 0 ? RECORDS : "")));
  if (query.kind !== "page") return inKeyspaces(kvQueryPermissions(query));
  const toRead = keyspaceSpanPermissions("read", query);
  if ((query.flags & FLAG_COUNT_ONLY) === 0) return toRead;
  return toRead.map((each) => (each.role === "read-keyspace" ? { role: "count-keyspace", names: each.names } : each));
}

export function keyspaceWatchPermissions(request: KeyspaceShape["watch"]): readonly Permission[] {
  return inKeyspaces(kvWatchPermissions(request));
}

/** Returns the permissions to read or write the routing keys from `from` up to `end`. */
export function keyspaceSpanPermissions(
  role: "read" | "write",
  { from, end }: { readonly from: string; readonly end: string },
): readonly Permission[] {
  return inKeyspaces([{ role, names: { kind: "range", from, end } }]);
}

/** Returns the permissions to look up the group of a routing key. */
export function locatePermissions(routingKey: string): readonly Permission[] {
  const parsed = parseRoutingKey(routingKey);
  return parsed === null ? ADMIN : [{ role: "tenant", prefix: `${parsed.name}/${parsed.tenant}/` }];
}

/**
 * Ends a grant of `NAME` or `NAME/TENANT` with a slash, or `mail/acme` would also cover the tenant `acme2`. A grant for all
 * keyspaces, tables, logs or tenants stays as it is.
 */
export function completeKeyspaceGrant(grant: string): string {
  const isForAll = ["", TABLE_KEYSPACES, LOG_KEYSPACES].includes(grant);
  return isForAll || grant.endsWith("/") || grant.split("/").length > 2 ? grant : `${grant}/`;
}

/** Returns the prefixes of `NAME/TENANT/KEY` that may be read. */
export function keyspacePrefixes({ readKeyspace = [], writeKeyspace = [] }: Grants): readonly string[] {
  return [...readKeyspace, ...writeKeyspace];
}

/** Returns the prefixes whose tenants may be listed, and whose keys may be counted. A deploy asks if a table is empty. */
export function countedPrefixes(grants: Grants): readonly string[] {
  return [...keyspacePrefixes(grants), ...(grants.deploy === true ? [TABLE_KEYSPACES] : [])];
}

/** Limits a request for the names of keyspaces or tenants to what `grants` may see. Other frames stay as they are. */
export function narrowListing(frame: ClientFrame, grants: Grants): ClientFrame {
  if (frame.kind !== "node-request" || frame.topic !== NAMES_TOPIC) return frame;
  const request = { ...namesCodecs.request.decode(frame.content), readable: countedPrefixes(grants) };
  return { ...frame, content: namesCodecs.request.encode(request) };
}

/** Converts permissions for routing keys. Only admins may use the meta table, or keys of several tenants at once. */
function inKeyspaces(permissions: readonly Permission[]): readonly Permission[] {
  return permissions.flatMap((permission): readonly Permission[] => {
    if (permission.role !== "read" && permission.role !== "write") return ADMIN;
    const names = withoutPosition(permission.names);
    return names === null ? ADMIN : [{ role: `${permission.role}-keyspace`, names }];
  });
}

function withoutPosition(names: NameSet): NameSet | null {
  const tenant = tenantSpanOf(names.from);
  if (tenant === null) return null;
  const from = names.from.slice(POSITION_LENGTH);
  if (names.kind !== "range") return { kind: names.kind, from };
  if (names.end < tenant.from || names.end > tenant.end) return null;
  return { kind: "range", from, end: names.end.slice(POSITION_LENGTH) };
}

/** Returns whether all of `names`, which are `NAME/TENANT/KEY`, begin with `prefix`. */
export function coversInKeyspace(prefix: string, names: NameSet): boolean {
  if (!names.from.startsWith(prefix)) return false;
  if (names.kind !== "range") return true;
  // Clients cut a prefix into spans at the bounds of ranges, and the last span ends just above the prefix.
  const { end } = prefixSpan(prefix);
  return end === "" || names.end <= end;
}
