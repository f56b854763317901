import type { FollowedMap, Kv } from "@quorate/kv";

export function announcementKey(service: string, address: string): string {
  return `quorate/services/${service}/${address}`;
}

/** Returns the addresses in a map of `followService`, sorted. */
export function addressesIn(map: FollowedMap, service: string): string[] {
  const prefix = announcementKey(service, "");
  return [...map.keys()].map((key) => key.slice(prefix.length)).sort();
}

export function followService(
  kv: Kv,
  service: string,
  onChange?: (addresses: readonly string[]) => void,
): Promise<FollowedMap> {
  return kv.follow(announcementKey(service, ""), { onChange: (_, map) => onChange?.(addressesIn(map, service)) });
}
