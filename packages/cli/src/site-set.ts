import type { Command } from "commander";

import type { SiteSettings, StandbySettings } from "@quorate/catalog";
import { changeSiteSettings, readClusterView } from "@quorate/cluster";
import { findFewerCopies, REPLICAS } from "@quorate/placement";
import { allowFewerOption, type FewerOptions, refuseFewer, withChange } from "./change.ts";
import { timeoutOf } from "./options.ts";
import { print, printJson } from "./output.ts";
import { leadersOption, replicasOption } from "./site-options.ts";
import { operatorOf, standbyChangeOf, type StandbyOptions, withStandbyOptions } from "./site-standby.ts";

type SiteSetOptions = FewerOptions & SiteSettings & StandbyOptions;

const HELP = `
Give each node its site first: quorate serve --site <name>. Settings that you leave out stay as they are.
The cluster then moves replicas and leaders by itself. To follow it, run: quorate site status

With --replicas, the cluster also chooses the voters of the main group: it gives votes to non-voters
until there are that many, and takes away further votes while one site has half of them.`;

/** Makes `command` the command `quorate site set`. */
export function addSiteSet(command: Command): void {
  withStandbyOptions(command)
    .description("choose how many replicas each group has, in which sites the leaders are, or a standby site")
    .addOption(replicasOption())
    .addOption(leadersOption())
    .addOption(allowFewerOption())
    .addHelpText("after", HELP)
    .action(async (options: SiteSetOptions) => {
      const change = changeOf(options);
      const standbyChange = standbyChangeOf(options);
      if (standbyChange === null || Object.keys(standbyChange).length > 0) {
        if (Object.keys(change).length > 0)
          command.error("error: set --replicas and --leaders by a command of their own");
        return setStandby(standbyChange, options);
      }
      if (Object.keys(change).length === 0) command.error("error: no setting given");
      const settings = await withChange(options, "site status", async (quorate) => {
        const { view } = await readClusterView(quorate, timeoutOf(options));
        const { replicas = view.replicas } = change;
        if (replicas < view.replicas && !options.allowFewer)
          refuseFewer(findFewerCopies(view, { replicas }), `Keep ${view.replicas} replicas`);
        return changeSiteSettings(quorate, change, timeoutOf(options));
      });
      if (options.json) return printJson(settings);
      print(describeSettings(settings));
      print("The cluster moves replicas and leaders by itself. To see what it survives, run: quorate site status");
    });
}

async function setStandby(change: Partial<StandbySettings> | null, options: FewerOptions): Promise<void> {
  const settings = await withChange(options, "site status", async (quorate) => {
    const { view } = await readClusterView(quorate, timeoutOf(options));
    const { primary, standby } = change ?? {};
    if (!options.allowFewer && view.standby !== undefined && change === null)
      refuseFewer(findFewerCopies(view, { roles: null }), "Keep the standby");
    if (!options.allowFewer && view.standby === undefined && primary !== undefined && standby !== undefined)
      refuseFewer(findFewerCopies(view, { roles: { primary, standby } }), `Add nodes in site ${primary} first`);
    const operator = operatorOf(quorate, { timeout: timeoutOf(options).timeoutMs });
    return change === null ? operator.remove().then(() => null) : operator.set(change);
  });
  if (options.json) return printJson(settings);
  if (settings === null) return print("The cluster has no standby, and spreads its voters over all sites.");
  print(`Site ${settings.primary} is to be the primary and ${settings.standby} its standby, in mode ${settings.mode}.`);
  print("The cluster moves its replicas by itself. To see when the standby is ready, run: quorate site status");
}

/** Returns the settings as a sentence. */
export function describeSettings({ replicas = REPLICAS, leaders = [] }: SiteSettings): string {
  return `Groups should have ${replicas} voters, and their leaders in ${leaders.join(" or ") || "any site"}.`;
}

function changeOf({ replicas, leaders }: SiteSetOptions): SiteSettings {
  return { ...(replicas === undefined ? {} : { replicas }), ...(leaders === undefined ? {} : { leaders }) };
}
