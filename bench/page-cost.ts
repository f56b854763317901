import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { connect, startTestCluster, type TestCluster } from "quorate";
import { Load, pause } from "../packages/cli/src/tools/bench/load.ts";
import { cpuMicros } from "./cpu-time.ts";

const PAGES = 10;
const CALLERS = 128;
const VALUE = "x".repeat(256);
const KEYS = 10_000;
const WARM_UP_MS = 5_000;
/**
 * Length of one measured period, in milliseconds. Periods with open pages and periods without them
 * alternate. The results use the best values of the periods with pages, and the best values of the
 * periods without them. Other work on the machine can only make these values worse.
 */
const PERIOD_MS = 2_000;
/**
 * Milliseconds to wait after the simulated pages were switched on or off. By then, all of them have
 * started or stopped reading from the node.
 */
const SWITCH_MS = 600;

/** Puts and processor time per second, in one measured period. */
interface Period {
  readonly puts: number;
  /** Processor time of all nodes. */
  readonly nodeMicros: number;
  /** Processor time of the process that runs the visitors. */
  readonly visitorMicros: number;
}

interface Compared {
  readonly withoutPages: readonly Period[];
  readonly withPages: readonly Period[];
}

/**
 * Measures how much processor time the nodes of a cluster use for ten open live pages. It does this
 * first while the cluster is idle, and then under full load. A separate process simulates the
 * pages. Each simulated page is called a visitor.
 *
 * The nodes, the load and the visitors share one machine, so the visitors take processor time away
 * from the others. In normal use, the pages run in browsers on other machines. The results include:
 * - `idleNodesPercent`: the additional processor time of all nodes together when the pages are open
 *   and the cluster is idle, in percent of one core.
 * - `idleNodesInPuts`: the number of puts per second that would cost the nodes the same additional
 *   time. Unlike the percentage, this number hardly depends on how busy the machine is.
 * - `nodeCpuRatio`: under load, the nodes' processor time per put with pages, divided by their
 *   processor time per put without pages.
 * - `visitorsPercent`: the processor time of the visitors under load, in percent of one core.
 * - `putsRatio`: puts per second with pages, divided by puts per second without pages. This ratio
 *   also depends on how many cores the nodes, the load and the visitors share.
 */
export async function pageCost(folder: string, seconds: number): Promise<Record<string, number>> {
  const cluster = await startTestCluster({ folder });
  const program = fileURLToPath(new URL("page-visitors.ts", import.meta.url));
  const visitors = fork(program, [cluster.endpoints[0]!, String(PAGES)], { execArgv: ["--import", "tsx"] });

  const measure = async (mode: "off" | "on", work: () => Promise<number>): Promise<Period> => {
    visitors.send(mode);
    await pause(SWITCH_MS);
    const startedMs = performance.now();
    const nodesBefore = cpuOf(cluster);
    const visitorsBefore = cpuMicros(visitors.pid!) ?? 0;
    const puts = await work();
    const seconds = (performance.now() - startedMs) / 1_000;
    return {
      puts: puts / seconds,
      nodeMicros: (cpuOf(cluster) - nodesBefore) / seconds,
      visitorMicros: ((cpuMicros(visitors.pid!) ?? 0) - visitorsBefore) / seconds,
    };
  };
  const compare = async (work: () => Promise<number>): Promise<Compared> => {
    const withoutPages: Period[] = [];
    const withPages: Period[] = [];
    const endMs = performance.now() + (seconds * 1_000) / 2;
    while (performance.now() < endMs) {
      withoutPages.push(await measure("off", work));
      withPages.push(await measure("on", work));
    }
    return { withoutPages, withPages };
  };

  try {
    await pause(WARM_UP_MS);
    const idle = await compare(() => pause(PERIOD_MS).then(() => 0));
    const { kv, close } = connect(cluster.endpoints);
    const load = new Load(CALLERS, (caller, index) => kv.put(`key-${(caller + index * CALLERS) % KEYS}`, VALUE));
    await pause(WARM_UP_MS);
    const busy = await compare(async () => (await load.measure(PERIOD_MS)).count);
    await load.stop();
    await close();
    const idleMicros =
      least(idle.withPages, ({ nodeMicros }) => nodeMicros) - least(idle.withoutPages, ({ nodeMicros }) => nodeMicros);
    const nodeMicrosPerPut = ({ nodeMicros, puts }: Period): number => nodeMicros / puts;
    const putsMax = (periods: readonly Period[]): number => Math.max(...periods.map(({ puts }) => puts));
    return {
      pages: PAGES,
      idleNodesPercent: percent(idleMicros),
      idleNodesInPuts: Math.round(idleMicros / least(busy.withoutPages, nodeMicrosPerPut)),
      putsPerSecond: Math.round(putsMax(busy.withoutPages)),
      nodeCpuRatio: roundToThousandths(
        least(busy.withPages, nodeMicrosPerPut) / least(busy.withoutPages, nodeMicrosPerPut),
      ),
      visitorsPercent: percent(least(busy.withPages, ({ visitorMicros }) => visitorMicros)),
      putsRatio: roundToThousandths(putsMax(busy.withPages) / putsMax(busy.withoutPages)),
    };
  } finally {
    visitors.kill();
    await cluster.stop();
  }
}

function least(periods: readonly Period[], value: (period: Period) => number): number {
  return Math.min(...periods.map(value));
}

function cpuOf(cluster: TestCluster): number {
  return cluster.nodes.reduce((total, node) => total + (cpuMicros(cluster.pid(node)) ?? 0), 0);
}

/** Converts microseconds of processor time per second into percent of one core. */
function percent(microsPerSecond: number): number {
  return Math.round(microsPerSecond / 1_000) / 10;
}

function roundToThousandths(ratio: number): number {
  return Math.round(ratio * 1_000) / 1_000;
}
