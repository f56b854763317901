/**
 * The keys of announcements. A backup carries them into its copy, where they stay until their sessions expire. So each
 * names its cluster in its value, and counts only there. A cluster that replaces a lost one has its name, and keeps them.
 */
import type { FollowedMap } from "@quorate/kv";
import { type CallOptions, clusterOf } from "@quorate/machine";
import type { KvConnection } from "../connection-parts.ts";

const CLUSTER_MARK = "quorate.cluster=";
/** Unlike `KvEntry.text`, it takes any bytes that another program may have put there. */
const decoder = new TextDecoder();

export function announcementKey(service: string, address: string): string {
  return `quorate/services/${service}/${address}`;
}

/** Empty while the cluster is unknown, and in announcements that were stored before 0.7.0. Such an announcement counts everywhere. */
export function announcementValue({ client }: KvConnection): string {
  const cluster = clusterOf(client);
  return cluster === null ? "" : CLUSTER_MARK + cluster.name;
}

/** Returns the addresses in a map of `followService`, sorted. */
export function addressesIn(quorate: KvConnection, map: FollowedMap, service: string): string[] {
  const prefix = announcementKey(service, "");
  return [...map]
    .filter(([, { value }]) => isOwn(quorate, value))
    .map(([key]) => key.slice(prefix.length))
    .sort();
}

/** Reads the addresses of a service once, each with the revision of its announcement. */
export async function readService(
  quorate: KvConnection,
  service: string,
  options: CallOptions,
): Promise<Map<string, number>> {
  const prefix = announcementKey(service, "");
  const revisions = new Map<string, number>();
  for await (const { key, value, modRevision } of quorate.kv.scan({ prefix }, options))
    if (isOwn(quorate, value)) revisions.set(key.slice(prefix.length), modRevision);
  return revisions;
}

function isOwn(quorate: KvConnection, value: Uint8Array): boolean {
  const own = announcementValue(quorate);
  const text = decoder.decode(value);
  return own === "" || text === own || !text.startsWith(CLUSTER_MARK);
}

export function followService(
  quorate: KvConnection,
  service: string,
  onChange?: (addresses: readonly string[]) => void,
): Promise<FollowedMap> {
  return quorate.kv.follow(announcementKey(service, ""), {
    onChange: (_, map) => onChange?.(addressesIn(quorate, map, service)),
  });
}
