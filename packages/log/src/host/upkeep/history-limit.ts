import type { MachineHistory } from "@quorate/machine";
import type { GroupReplica } from "../../replica/group-replica.ts";

/** See `HostOptions.onHistoryTooLong`. */
export type ShortenHistory = (group: number, history: MachineHistory, bytesMax: number) => void;

/** If the histories exceed `bytesMax`, on disk or in memory, has them all shortened by the same factor, to half of it. */
export function limitHistories(
  replicas: Iterable<GroupReplica>,
  bytesMax: number,
  shorten: ShortenHistory | undefined,
): void {
  if (bytesMax === Infinity) return;
  const histories: (readonly [group: number, history: MachineHistory])[] = [];
  for (const replica of replicas) for (const history of replica.histories) histories.push([replica.group, history]);
  const bytes = histories.reduce((sum, [, history]) => sum + history.bytes, 0);
  if (bytes <= bytesMax) return;
  for (const [group, history] of histories) {
    // The short histories stay. Together they have at most a quarter of the limit.
    if (4 * history.bytes * histories.length > bytesMax)
      shorten?.(group, history, (history.bytes * bytesMax) / (2 * bytes));
  }
}

/**
 * A member with an overdrawn disk falls behind, so it cannot see the histories that keep its peers' snapshots too large for
 * it. The leader therefore applies the limit of such a disk in its place.
 */
export function limitHistoriesForPeers(
  replicas: Iterable<GroupReplica>,
  segmentBytes: number,
  shorten: ShortenHistory | undefined,
): void {
  const led = [...replicas].filter((replica) => replica.leadsOverdrawnPeer);
  limitHistories(led, segmentBytes / 2, shorten);
}
