import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { catalogMachine } from "@quorate/catalog";
import { createAskNode, readClusterView, StandbyOperator } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { readSiteStatus, type SiteStatus } from "@quorate/placement";
import { connectFrom, type Quorate } from "@quorate/sdk";
import { nodePlatform } from "@quorate/server/connect";
import { freePorts } from "quorate";
import { AvailabilityMeter } from "../../packages/cli/src/tools/bench/availability.ts";
import { pause } from "../../packages/cli/src/tools/bench/load.ts";
import { UpCluster } from "../../packages/cli/src/start/up/up-cluster.ts";
import { layoutOf, parseSiteSizes } from "../../packages/cli/src/start/up/up-layout.ts";
import { untilAllReady } from "../../packages/cli/src/start/up/up-ready.ts";
import type { UpReplica } from "../../packages/cli/src/start/up/up-replica.ts";
import { setUpSites, SITE_ARGUMENTS, type UpSiteOptions } from "../../packages/cli/src/start/up/up-sites.ts";
import { performAction } from "../../packages/cli/src/start/up/up-standby.ts";
import { KEYED_VALUES_FILE, keyedValues } from "../keyed-values.ts";
import { slowClock, type SlowTime, slowTimeVariables } from "./slow-time.ts";

/** Options of {@link LocalSites}: those of `quorate up`. */
export interface LocalSitesOptions extends Omit<UpSiteOptions, "sites"> {
  /** The folder in which the data folder is created. */
  readonly folder: string;
  /** Such as `east=3,west=3`. */
  readonly sites: string;
  /** The number of keyed groups; 0 for none. */
  readonly groups: number;
  /** More arguments of `quorate serve`. */
  readonly args?: readonly string[];
  /** Applies to the nodes and the client. */
  readonly slowTime?: SlowTime;
}

export const LIMIT = { timeoutMs: 60_000 };
const SETTLE_MS_MAX = 180_000;

/** The cluster of `quorate up --sites`, and a client that is close to all its sites. */
export class LocalSites {
  readonly processes: UpCluster;
  readonly quorate: Quorate;
  readonly operator: StandbyOperator;
  readonly options: LocalSitesOptions;
  readonly #data: string;

  private constructor(options: LocalSitesOptions, data: string, processes: UpCluster) {
    this.options = options;
    this.#data = data;
    this.processes = processes;
    const platform = nodePlatform();
    const clock = options.slowTime === undefined ? platform.clock : slowClock(platform.clock, options.slowTime);
    this.quorate = connectFrom({ ...platform, clock }, processes.endpoints);
    this.operator = new StandbyOperator(this.quorate, createNodeClock(), SETTLE_MS_MAX);
  }

  /** Resolves once all groups serve. */
  static async start(options: LocalSitesOptions): Promise<LocalSites> {
    const { folder, groups, arbiter = false, args = [] } = options;
    const sites = parseSiteSizes(options.sites);
    const ports = await freePorts([...sites.values()].reduce((sum, size) => sum + size, Number(arbiter)));
    const data = await mkdtemp(join(folder, "quorate-bench-"));
    const machines = groups === 0 ? [] : ["--machine", fileURLToPath(KEYED_VALUES_FILE), "--groups", `${groups}`];
    const processes = new UpCluster({
      layout: layoutOf({ ...options, sites, ports }),
      data,
      args: [...machines, ...SITE_ARGUMENTS, ...args],
      env: options.slowTime === undefined ? {} : slowTimeVariables(options.slowTime),
      onEnded: () => undefined,
    });
    const cluster = new LocalSites(options, data, processes);
    try {
      await untilAllReady(processes.processes, data);
      if (groups > 0) await cluster.write("key");
      await setUpSites(cluster.quorate, processes, { ...options, sites });
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  /** Writes to a room. */
  write(key: string): Promise<unknown> {
    return this.quorate.keyed(keyedValues).at(key).call("value", LIMIT);
  }

  /** Begins to write to all groups in turn. */
  startMeter(intervalMs: number): AvailabilityMeter {
    const { quorate, options } = this;
    return new AvailabilityMeter({ quorate, clock: createNodeClock(), groups: options.groups + 1, intervalMs });
  }

  /** Performs an action of the live page. */
  act(action: string, target: string | number): void {
    const failure = this.processes.act(action, `${target}`);
    if (failure !== "") throw new Error(failure);
  }

  /** Starts processes that have been killed or stopped, and waits until they serve. */
  async restart(replicas: readonly UpReplica[]): Promise<void> {
    await until("the end of a process", () => replicas.every(({ state }) => state === "ended"));
    for (const replica of replicas) replica.act("restart");
    await untilAllReady(replicas, this.#data);
  }

  async status(): Promise<SiteStatus> {
    const catalog = await this.quorate.machine(catalogMachine).read(null, { ...LIMIT, level: "stale" });
    return readSiteStatus(catalog, createAskNode(this.quorate.client));
  }

  /** After a failover, makes the first primary the primary again. */
  async failBack(): Promise<void> {
    const { standby } = await this.quorate.machine(catalogMachine).read("without-groups", LIMIT);
    if (standby === undefined || standby.standby === this.options.standby) return;
    const failure = await performAction(this.processes, "rejoin", standby.standby);
    if (failure !== "") throw new Error(failure);
    await this.untilWhole();
    await this.operator.switchOver(standby.standby);
  }

  /** Waits until each group has a leader, all its members have caught up, and its standby, if any, is ready. */
  async untilWhole(): Promise<void> {
    if (this.options.standby !== undefined) await this.operator.until("the standby", ({ isReady }) => isReady);
    await until("whole groups", async () => {
      const { groups } = await readClusterView(this.quorate, LIMIT);
      const whole = groups.filter(
        ({ leader, voters, nonVoters }) => leader !== 0 && [...voters, ...nonVoters].every((each) => each.hasCaughtUp),
      );
      return whole.length === this.options.groups + 1;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.quorate.close();
    const { processes } = this.processes;
    for (const replica of processes) replica.act("kill");
    await until("the end of all processes", () => processes.every(({ state }) => state === "ended"));
    await rm(this.#data, { recursive: true, force: true });
  }
}

/** Checks `isMet` again and again. Throws if it stays false for minutes. */
export async function until(what: string, isMet: () => boolean | Promise<boolean>, pauseMs = 250): Promise<void> {
  for (const endMs = performance.now() + SETTLE_MS_MAX; !(await isMet()); await pause(pauseMs))
    if (performance.now() > endMs) throw new Error(`waited in vain for ${what}`);
}

/** Makes calls one after the other, and returns the median of their durations in milliseconds. */
export async function medianMs(count: number, call: (index: number) => Promise<unknown>): Promise<number> {
  const times: number[] = [];
  for (let index = 0; index < count; index++) {
    const startedMs = performance.now();
    await call(index);
    times.push(performance.now() - startedMs);
  }
  return times.sort((one, other) => one - other)[count >> 1]!;
}
