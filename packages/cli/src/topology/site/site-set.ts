import { isDeepStrictEqual } from "node:util";

import type { Command } from "commander";

import type { SiteSettings, StandbySettings } from "@quorate/catalog";
import { changeSiteSettings, readClusterView } from "@quorate/cluster";
import { REPLICAS } from "@quorate/placement";
import { allowFewerOption, type FewerOptions, refuseFewerCopies, withChange } from "../change.ts";
import { timeoutOf } from "../../shared/options.ts";
import { print, printJson, printMessage } from "../../shared/output.ts";
import { leadersOption, replicasOption } from "../../shared/site-options.ts";
import { operatorOf, standbyChangeOf, type StandbyOptions, withStandbyOptions } from "./site-standby.ts";

type SiteSetOptions = FewerOptions & SiteSettings & StandbyOptions;

const HELP = `
Give each node its site first: quorate serve --site <name>. Settings that you leave out stay as they are.
The command stores the settings, and does not wait for the moves of replicas and leaders that they cause.
To follow them, run: quorate site status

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
      const [before, settings] = await withChange(options, "site status", async (quorate) => {
        const { view } = await readClusterView(quorate, timeoutOf(options));
        const { replicas } = change;
        if (replicas !== undefined && replicas !== view.sites?.replicas && !options.allowFewer)
          refuseFewerCopies(view, { replicas }, "Leave out --replicas");
        return [view.sites ?? {}, await changeSiteSettings(quorate, change, timeoutOf(options))] as const;
      });
      if (options.json) printJson(settings);
      else print(describeSettings(settings));
      reportPendingMoves(before, settings, "what the cluster survives now");
    });
}

async function setStandby(change: Partial<StandbySettings> | null, options: FewerOptions): Promise<void> {
  const [before, settings] = await withChange(options, "site status", async (quorate) => {
    const { view } = await readClusterView(quorate, timeoutOf(options));
    const { primary, standby } = change ?? {};
    if (!options.allowFewer && view.standby !== undefined && change === null)
      refuseFewerCopies(view, { roles: null }, "Keep the standby");
    if (!options.allowFewer && view.standby === undefined && primary !== undefined && standby !== undefined)
      refuseFewerCopies(view, { roles: { primary, standby } }, `Add nodes in site ${primary} first`);
    const operator = operatorOf(quorate, { timeout: timeoutOf(options).timeoutMs });
    const after = await (change === null ? operator.remove().then(() => null) : operator.set(change));
    return [view.standby ?? null, after] as const;
  });
  if (options.json) printJson(settings);
  else if (settings === null) print("The cluster is to have no standby, and to spread its voters over all sites.");
  else
    print(
      `Site ${settings.primary} is to be the primary and ${settings.standby} its standby, in mode ${settings.mode}.`,
    );
  reportPendingMoves(
    before,
    settings,
    settings === null ? "what the cluster survives now" : "when the standby is ready",
  );
}

/** @param shown - what `site status` shows about the moves. */
function reportPendingMoves(before: object | null, after: object | null, shown: string): void {
  const state = isDeepStrictEqual(before, after)
    ? "these settings were stored already: nothing was changed"
    : "the settings are stored, but take effect only as replicas and leaders move. This command does not wait for that";
  printMessage(`${state}. To see ${shown}, run: quorate site status`);
}

/** Returns the settings as a sentence. */
export function describeSettings({ replicas = REPLICAS, leaders = [] }: SiteSettings): string {
  return `Groups should have ${replicas} voters, and their leaders in ${leaders.join(" or ") || "any site"}.`;
}

function changeOf({ replicas, leaders }: SiteSetOptions): SiteSettings {
  return { ...(replicas === undefined ? {} : { replicas }), ...(leaders === undefined ? {} : { leaders }) };
}
