import { setTimeout as delay } from "node:timers/promises";

import { type Command, InvalidArgumentError, Option } from "commander";

import { nameNodes, QuorateError } from "@quorate/base";
import { catalogMachine, type SiteSettings, type StandbySettings } from "@quorate/catalog";
import { changeSiteSettings } from "@quorate/cluster";
import { STANDBY_MODES } from "@quorate/paxos";
import type { Quorate } from "@quorate/sdk";
import { parseDurationMs } from "../../shared/options.ts";
import { leadersOption, parseSite, replicasOption } from "../../shared/site-options.ts";
import type { UpCluster } from "./up-cluster.ts";
import { parseSiteSizes, type SiteSizes } from "./up-layout.ts";
import { STALL_TIMEOUT_MS } from "./up-ready.ts";
import { setUpStandby } from "./up-standby.ts";

/** The options of `quorate up` for sites. */
export interface UpSiteOptions extends SiteSettings {
  readonly sites?: SiteSizes | undefined;
  readonly rtt?: number | undefined;
  readonly standby?: string | undefined;
  readonly mode?: StandbySettings["mode"] | undefined;
  readonly arbiter?: boolean | undefined;
}

/** With the default of five minutes, nothing would move during the first minute after each restart. */
export const SITE_ARGUMENTS: readonly string[] = ["--repair-after", "30s"];

/** The default election timeout does not suit longer round trips. */
const RTT_MS_MAX = 200;
const MODE_DEFAULT = "availability";
const POLL_MS = 100;
const LIMIT = { timeoutMs: STALL_TIMEOUT_MS };

/** Adds the options in {@link UpSiteOptions}. */
export function addSiteOptions(command: Command): Command {
  return command
    .option("--sites <list>", "run these sites instead of three nodes, such as east=2,west=2,north=1", parseSiteSizes)
    .option("--rtt <duration>", "delay the links between sites to this round-trip time, such as 80ms", parseRtt)
    .addOption(replicasOption())
    .addOption(leadersOption())
    .addOption(
      new Option("--standby <site>", "make this one of two sites the standby of the other")
        .argParser(parseSite)
        .conflicts("leaders"),
    )
    .addOption(
      new Option("--mode <mode>", `the mode of the standby; ${MODE_DEFAULT} by default`).choices(STANDBY_MODES),
    )
    .option("--arbiter", "run an arbiter on one more port, so that the standby takes over by itself");
}

function parseRtt(text: string): number {
  const ms = parseDurationMs(text);
  if (ms > RTT_MS_MAX) throw new InvalidArgumentError(`it must be at most ${RTT_MS_MAX}ms`);
  return ms;
}

/** @throws QuorateError `BAD_OPTION` for options that do not fit together. */
export function checkSiteOptions(options: UpSiteOptions): void {
  const { sites, standby, leaders = [] } = options;
  const refuse = (why: string): never => {
    throw new QuorateError("BAD_OPTION", why, { outcome: "not-applied" });
  };
  for (const name of ["rtt", "replicas", "leaders", "standby"] as const)
    if (sites === undefined && options[name] !== undefined)
      refuse(`--${name} needs --sites, as in --sites east=2,west=2,north=1`);
  for (const name of ["mode", "arbiter"] as const)
    if (standby === undefined && options[name] !== undefined) refuse(`--${name} needs --standby`);
  for (const site of standby === undefined ? leaders : [standby])
    if (!sites!.has(site)) refuse(`--sites has no site ${site}`);
  if (standby !== undefined && sites!.size !== 2)
    refuse("--standby needs exactly two sites, as in --sites east=3,west=3");
}

/** Returns the name of a folder that no other layout uses; empty without sites. */
export function folderOfSites({ sites = new Map(), standby }: UpSiteOptions): string {
  return [...sites].map(([site, size]) => `${site}=${size}${site === standby ? "-standby" : ""}`).join(",");
}

/** Waits until all nodes have registered their sites, and then stores the settings in the options. */
export async function setUpSites(quorate: Quorate, cluster: UpCluster, options: UpSiteOptions): Promise<void> {
  for (const endMs = performance.now() + STALL_TIMEOUT_MS; ; await delay(POLL_MS)) {
    const { nodes } = await quorate.machine(catalogMachine).read("without-groups", LIMIT);
    const missing = cluster.replicas.filter(
      ({ id, site }) => !nodes.some((each) => each.node === id && each.site === site),
    );
    if (missing.length === 0) break;
    if (performance.now() > endMs)
      throw new QuorateError("DEADLINE", `${nameNodes(missing.map(({ id }) => id))} registered no site`, {
        outcome: "not-applied",
      });
  }
  const { replicas, leaders, standby, mode = MODE_DEFAULT } = options;
  const change = { ...(replicas === undefined ? {} : { replicas }), ...(leaders === undefined ? {} : { leaders }) };
  if (Object.keys(change).length > 0) await changeSiteSettings(quorate, change, LIMIT);
  if (standby !== undefined) await setUpStandby(quorate, cluster, { standby, mode });
}
