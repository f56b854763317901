import { type Clock, QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import { type NodeReport, nodeReportCodec, TOPICS } from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";

/** Once each group's leader has answered, the other nodes get this long. */
const GRACE_MS = 250;

/** What the nodes have answered, by endpoint. Null if a node runs, but gives no report. */
export type BackupSources = ReadonlyMap<string, NodeReport | null>;

/** Asks all nodes at once, so that a backup waits for the silent ones once, and not while groups are paused. */
export async function findSources(
  { client }: Quorate,
  clock: Clock,
  groups: readonly number[],
  timeoutMs: number,
): Promise<BackupSources> {
  const sources = new Map<string, NodeReport | null>();
  const leaderless = new Set(groups);
  const endpoints = client.endpoints().map(({ endpoint }) => endpoint);
  const awaited = new Set(endpoints);
  const enough = new AbortController();
  const options = { timeoutMs, signal: enough.signal };
  let cancelGrace = null as (() => void) | null;
  /** Returns whether the node has reported. */
  const ask = async (endpoint: string): Promise<boolean> => {
    try {
      const report = nodeReportCodec.decode(await client.askNode(endpoint, TOPICS.report, new Uint8Array(0), options));
      sources.set(endpoint, report);
      for (const { group, role } of report.groups) if (role === "leader") leaderless.delete(group);
      if (leaderless.size === 0) cancelGrace ??= clock.after(GRACE_MS, () => enough.abort());
      return true;
    } catch (error) {
      // A node of a later release may give an answer that cannot be decoded.
      if (!(error instanceof QuorateError)) sources.set(endpoint, null);
      return false;
    } finally {
      awaited.delete(endpoint);
      if (awaited.size === 0) enough.abort();
    }
  };
  // A group may just be electing its leader, which would otherwise be taken for the silent node.
  const follow = async (endpoint: string): Promise<void> => {
    while (!enough.signal.aborted && (await ask(endpoint)) && leaderless.size > 0)
      await pause(clock, GRACE_MS, enough.signal);
  };
  await Promise.all(endpoints.map(follow));
  cancelGrace?.();
  return sources;
}

/**
 * Returns all `endpoints`, beginning with the likeliest to freeze the state of `group` at once and to save it.
 * Leaders come first: they have applied the pause, and are spread over the nodes.
 */
export function rankSources(sources: BackupSources, endpoints: readonly string[], group: number): readonly string[] {
  const rankOf = (endpoint: string): number => {
    const report = sources.get(endpoint);
    const replica = report?.groups.find((each) => each.group === group);
    if (replica === undefined) return sources.has(endpoint) ? 3 : 4;
    return report!.diskFull ? 2 : replica.role === "leader" ? 0 : replica.role === "follower" ? 1 : 2;
  };
  return [...endpoints].sort((one, other) => rankOf(one) - rankOf(other));
}
