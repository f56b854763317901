import { Load, pause } from "../../packages/cli/src/tools/bench/load.ts";
import { cpuMicros } from "../cpu-time.ts";
import { atLeast, atMost, type Figure, type FigureOptions } from "./figure.ts";
import { LIMIT, LocalSites, medianMs } from "./local-sites.ts";

const CALLERS = 256;
const KEYS = 10_000;
const VALUE = new Uint8Array(256);
/** So many callers write one after the other while a pause is measured: one to the main group, the rest to rooms. */
const WRITERS = 16;
const WRITER_INTERVAL_MS = 20;
const LAG_READINGS = 20;

/** The figures without a standby do not depend on the RTT. */
let measuredAlone: ReturnType<typeof measureAlone> | undefined;

/** Compares a primary that has a standby with one that has none. Then cuts their link, swaps them, and kills one. */
export async function measureStandby(options: FigureOptions): Promise<readonly Figure[]> {
  const { folder, groups, rttMs } = options;
  const alone = await (measuredAlone ??= measureAlone(options));
  const sites = { sites: "east=3,west=3", standby: "west", mode: "performance", arbiter: true } as const;
  await using cluster = await LocalSites.start({ folder, groups, rtt: rttMs, ...sites });
  const { operator } = cluster;
  const share = (await putsPerLeaderSecond(cluster, options)) / alone.putsPerSecond;
  const figures = [
    atLeast("performance: puts per processor second of the leader, against no standby", rttMs, share, 0.7),
    atMost("performance: median lag, in RTTs", rttMs, (await medianLagMs(cluster)) / rttMs, 2),
  ];
  for (const mode of ["protection", "availability"] as const) {
    await operator.set({ mode, failoverAfterMs: 0 });
    await cluster.untilWhole();
    const extraMs = (await medianPutMs(cluster, options)) - alone.putMs;
    figures.push(atMost(`${mode}: what a put takes longer, in RTTs`, rttMs, extraMs / rttMs, 1.2));
  }
  const fallBack = await measurePause(cluster, async () => {
    cluster.act("cut", "east,west");
    await pause(3_000);
  });
  cluster.act("mend", "east,west");
  await cluster.untilWhole();
  const switchover = await measurePause(cluster, () => operator.switchOver("west"));
  await cluster.untilWhole();
  return [
    ...figures,
    atMost("fall-back: pause, in ms", rttMs, fallBack.pauseMs, 2_000 + 3 * rttMs),
    atMost("switchover: failed calls", rttMs, switchover.failed, 0),
    atMost("switchover: longest pause of a group, in RTTs", rttMs, switchover.pauseMs / rttMs, 3),
    atMost(
      "failover: from the command until all writers go on, in ms",
      rttMs,
      await failoverMs(cluster),
      2_000 + 10 * rttMs,
    ),
  ];
}

async function measureAlone(
  options: FigureOptions,
): Promise<{ readonly putsPerSecond: number; readonly putMs: number }> {
  await using cluster = await LocalSites.start({ folder: options.folder, groups: options.groups, sites: "east=3" });
  return { putsPerSecond: await putsPerLeaderSecond(cluster, options), putMs: await medianPutMs(cluster, options) };
}

function medianPutMs({ quorate }: LocalSites, { calls }: FigureOptions): Promise<number> {
  return medianMs(calls, () => quorate.kv.put("key", VALUE, LIMIT));
}

async function putsPerLeaderSecond(
  { quorate, processes }: LocalSites,
  { loadSeconds }: FigureOptions,
): Promise<number> {
  const load = new Load(CALLERS, (caller, index) =>
    quorate.kv.put(`key-${(caller + index * CALLERS) % KEYS}`, VALUE, LIMIT),
  );
  await pause(2 * loadSeconds * 1_000);
  const { leader = 0 } = await quorate.client.status(processes.endpoints[0]!, LIMIT);
  const readCpu = (): number => cpuMicros(processes.replicas[leader - 1]!.process.pid!) ?? NaN;
  const before = readCpu();
  const { count } = await load.measure(loadSeconds * 1_000);
  const micros = readCpu() - before;
  await load.stop();
  return (count * 1e6) / micros;
}

function write(cluster: LocalSites, writer: number): Promise<unknown> {
  return writer === 0 ? cluster.quorate.kv.put("key", VALUE, LIMIT) : cluster.write(`key-${writer}`);
}

async function medianLagMs(cluster: LocalSites): Promise<number> {
  await cluster.untilWhole();
  const load = new Load(WRITERS, (writer) => write(cluster, writer), 5 * WRITER_INTERVAL_MS);
  const lags: number[] = [];
  for (await pause(500); lags.length < LAG_READINGS; await pause(100))
    lags.push((await cluster.operator.status()).lagMs ?? Infinity);
  await load.stop();
  return lags.sort((one, other) => one - other)[LAG_READINGS >> 1]!;
}

/** The pause is the time by which the slowest call during `event` exceeds a usual one. */
async function measurePause(
  cluster: LocalSites,
  event: () => Promise<unknown>,
): Promise<{ readonly pauseMs: number; readonly failed: number }> {
  const load = new Load(WRITERS, (writer) => write(cluster, writer), WRITER_INTERVAL_MS);
  const usualMs = (await load.measure(1_000)).percentileMs(50);
  const { percentileMs, failed } = await load.measure(event().then(() => load.stop()));
  return { pauseMs: percentileMs(100) - usualMs, failed };
}

function failoverMs(cluster: LocalSites): Promise<number> {
  cluster.act("kill-site", "west");
  return medianMs(1, async () => {
    // The other site may not have noticed the kill yet.
    const { isOpen, losses } = await cluster.operator.failOver("east", { isForced: true });
    if (!isOpen) throw new Error(`the failover would lose writes: ${losses[0]?.why}`);
    await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(cluster, writer)));
  });
}
