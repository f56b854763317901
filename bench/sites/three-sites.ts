import { readClusterView } from "@quorate/cluster";
import { atMost, type Figure, type FigureOptions } from "./figure.ts";
import { LIMIT, LocalSites, medianMs, until } from "./local-sites.ts";

/** Groups of a busy cluster fall idle and wake all the time at this pace. */
const INTERVAL_MS = 200;

/** A cluster over three sites whose writes have been measured, and whose elections are being counted. */
export interface WatchedSites extends AsyncDisposable {
  /** Ends the watch, and returns all figures. */
  finish(): Promise<readonly Figure[]>;
}

export async function watchThreeSites({ folder, groups, rttMs, calls }: FigureOptions): Promise<WatchedSites> {
  // With one node in the site of the leaders, no hand-over for balance looks like an election.
  const cluster = await LocalSites.start({ folder, groups, rtt: rttMs, sites: "east,west,north", leaders: ["east"] });
  await until("leaders in east", async () => (await cluster.status()).sites[0]!.leads === groups + 1, 1_000);
  // The first call to a group also opens a session.
  await Promise.all([cluster.quorate.kv.put("key", ""), cluster.write("key")]);
  const putMs = await medianMs(calls, () => cluster.quorate.kv.put("key", "value"));
  const callMs = await medianMs(calls, () => cluster.write("key"));
  const meter = cluster.startMeter(INTERVAL_MS);
  const startedMs = performance.now();
  return {
    async finish() {
      const { down } = await meter.stop();
      const watchedMs = performance.now() - startedMs;
      const view = await readClusterView(cluster.quorate, LIMIT);
      const kept = view.groups.filter(({ leader, leadingMs }) => leader !== 0 && leadingMs >= watchedMs).length;
      const period = `${(watchedMs / 60_000).toFixed(1)} minutes`;
      return [
        atMost("three sites: a put, in RTTs", rttMs, putMs / rttMs, 1.3),
        atMost("three sites: a call to a room, in RTTs", rttMs, callMs / rttMs, 1.3),
        atMost(`three sites: groups with an election in ${period}`, rttMs, groups + 1 - kept, 0),
        atMost(`three sites: calls that were down in ${period}`, rttMs, down, 0),
      ];
    },
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}
