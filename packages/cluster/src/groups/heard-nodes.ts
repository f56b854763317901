import type { Host } from "@quorate/log";

/** Leaves time for several heartbeats, also with a long election timeout. */
const SILENT_AFTER_MS = 5_000;

/** Returns the other nodes whose heartbeats arrive. */
export function findHeardNodes(host: Host): readonly number[] {
  const { silences } = host.status();
  return silences.filter(({ silentMs }) => silentMs < SILENT_AFTER_MS).map(({ node }) => node);
}
