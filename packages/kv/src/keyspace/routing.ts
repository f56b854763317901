/** The routing key of a key in a keyspace is `hhhh/NAME/TENANT/KEY`, where `hhhh` is the position of `NAME/TENANT`. */
import { type Span, spanOfKey, tenantPrefix } from "@quorate/ranges";
import type { KeyRange } from "../machine/command.ts";

export { KEYSPACE_MACHINE } from "@quorate/ranges";

/** Maximum length of the name of a keyspace, and of a tenant, in UTF-16 code units. */
export const KEYSPACE_NAME_LENGTH_MAX = 64;
export const TENANT_LENGTH_MAX = 256;

const ROUTING_KEY = /^[0-9a-f]{4}\/([^/]+)\/([^/]*)\//;

/** Splits a routing key. Returns null for any other text: a row of the meta table, or a wrong position. */
export function parseRoutingKey(routingKey: string): { name: string; tenant: string; key: string } | null {
  const match = ROUTING_KEY.exec(routingKey);
  if (match === null || match[0] !== tenantPrefix(match[1]!, match[2]!)) return null;
  return { name: match[1]!, tenant: match[2]!, key: routingKey.slice(match[0].length) };
}

/** Returns all routing keys of the tenant that `routingKey` belongs to; null if it belongs to none. */
export function tenantSpanOf(routingKey: string): Span | null {
  const parsed = parseRoutingKey(routingKey);
  return parsed === null ? null : prefixSpan(tenantPrefix(parsed.name, parsed.tenant));
}

/** Like `prefixSpan`, but only for the prefix of a tenant, which ends with a slash. */
export function spanOfTenant(prefix: string): Span {
  return { from: prefix, end: `${prefix.slice(0, -1)}0` };
}

/**
 * Returns the keys that begin with `prefix`. Commands are UTF-8, so unlike in `spanOfPrefix`, the end is
 * the lowest well-formed text above these keys. It is empty if there is none.
 */
export function prefixSpan(prefix: string): Span {
  const characters = Array.from(prefix);
  for (let last = characters.pop(); last !== undefined; last = characters.pop()) {
    const code = last.codePointAt(0)!;
    if (code === 0xffff) continue;
    // In the order of UTF-16, surrogate pairs lie between U+D7FF and U+E000.
    const next = code === 0xd7ff ? 0x1_0000 : code === 0x10_ffff ? 0xe000 : code + 1;
    return { from: prefix, end: characters.join("") + String.fromCodePoint(next) };
  }
  return { from: prefix, end: "" };
}

export function spanOfRange({ kind, from, end }: KeyRange): Span {
  if (kind === "prefix") return prefixSpan(from);
  return kind === "key" ? spanOfKey(from) : { from, end };
}
