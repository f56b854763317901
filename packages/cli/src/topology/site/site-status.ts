import type { Command } from "commander";

import { createAskNode, probeArbiter, readAvailableCatalog } from "@quorate/cluster";
import { describeLoss, describeSurvival, readSiteStatus, type SiteStatus } from "@quorate/placement";
import { printOldDataAdvice } from "../../shared/old-data.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../../shared/output.ts";
import { describeSettings } from "./site-set.ts";

const HELP = `
The answer counts only the replicas, links and arbiter that work now. It covers all groups,
including the main group. "voters" and "leads" count replicas over all groups.`;

/** Makes `command` the command `quorate site status`. */
export function addSiteStatus(command: Command): void {
  command
    .description("show the sites, the round trips between them, and which failures the cluster survives")
    .addHelpText("after", HELP)
    .action(async (options: CommonOptions) => {
      const status = await withCluster(options, async (quorate) =>
        readSiteStatus(
          await readAvailableCatalog(quorate, timeoutOf(options), printMessage),
          createAskNode(quorate.client),
          probeArbiter,
        ),
      );
      if (options.json) printJson(status);
      else printStatus(status);
      const isStopped = status.standby?.groups["no-leader"] !== undefined;
      if (isStopped && !options.json) await printOldDataAdvice(options);
    });
}

function printStatus(status: SiteStatus): void {
  const { sites, links, settings } = status;
  if (sites.length > 0) {
    printTable(
      ["site", "nodes", "silent", "voters", "leads", "if it is lost"],
      sites.map((site) => [
        site.name,
        site.nodes.join(" "),
        site.silent.join(" ") || "-",
        site.voters,
        site.leadsMainGroup ? `${site.leads} (main)` : site.leads,
        describeLoss(site, status),
      ]),
    );
    print("");
  }
  if (links.length > 0) {
    printTable(
      ["link", "round trip"],
      links.map((link) => [link.sites.join(" - "), link.rttMs === null ? "no answer" : `${link.rttMs} ms`]),
    );
    print("");
  }
  for (const line of [describeSettings(settings), ...describeSurvival(status)]) print(line);
}
