/** The service `Lease`. A token may use a lease if it has the right to all its keys. */
import { LEASE_SECONDS_MAX } from "@quorate/kv";
import type { Call, Inlet } from "../call.ts";
import { etcdError } from "../errors.ts";
import { textToKey } from "../keys.ts";
import type { Received, Sent } from "../messages.ts";

/** etcd, too, raises a shorter TTL. */
const LEASE_SECONDS_MIN = 2;

export async function grant(
  { store, rights }: Call,
  { ID, TTL }: Received<"GrantRequest">,
): Promise<Sent<"LeaseResponse">> {
  requireSome(rights.write);
  if (TTL > LEASE_SECONDS_MAX) throw etcdError("too large lease TTL");
  const lease = await store.command<"lease">({ kind: "grant", id: ID, ttlSeconds: Math.max(LEASE_SECONDS_MIN, TTL) });
  return { header: store.header(lease.revision), ID: lease.id, TTL: lease.ttlSeconds };
}

export async function revoke({ store, rights }: Call, { ID }: Received<"LeaseId">): Promise<Sent<"HeaderOnly">> {
  const { revision } = await store.command({ kind: "revoke", id: ID, scope: requireSome(rights.write) });
  return { header: store.header(revision) };
}

export function keepAlive(call: Call<Sent<"LeaseResponse">>): Inlet<Received<"LeaseId">> {
  const { store, rights } = call;
  return {
    receive: ({ ID }) =>
      call.inOrder(store.command<"lease">({ kind: "renew", id: ID, scope: requireSome(rights.write) }), (lease) =>
        call.send({ header: store.header(lease.revision), ID, TTL: lease.ttlSeconds }),
      ),
    finish: () => call.inOrder(null, () => call.end(null)),
    drained: () => undefined,
  };
}

export async function timeToLive(
  { store, rights }: Call,
  { ID, keys }: Received<"TimeToLiveRequest">,
): Promise<Sent<"TimeToLiveResponse">> {
  const lease = await store.command<"lease">({
    kind: "inspect",
    id: ID,
    withKeys: keys,
    scope: requireSome(rights.read),
  });
  const header = store.header(lease.revision);
  return { header, ID, TTL: lease.leftSeconds, grantedTTL: lease.ttlSeconds, keys: lease.keys.map(textToKey) };
}

export async function listLeases({ store, rights }: Call): Promise<Sent<"LeasesResponse">> {
  if (!rights.read.includes("")) throw etcdError("permission denied");
  const { revision, ids } = await store.query<"leases">({ kind: "leases" }, "linearizable");
  return { header: store.header(revision), leases: ids.map((ID) => ({ ID })) };
}

function requireSome(prefixes: readonly string[]): readonly string[] {
  if (prefixes.length === 0) throw etcdError("permission denied");
  return prefixes;
}
