import { type Command, Option } from "commander";

import { hasCode, nameNodes, QuorateError, showDuration } from "@quorate/base";
import { QUICK_FAILOVER_AFTER_MS, type StandbySettings } from "@quorate/catalog";
import {
  type FailoverResult,
  type LossReport,
  readClusterView,
  readLossReport,
  StandbyOperator,
  untilRepaired,
} from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { STANDBY_MODES } from "@quorate/paxos";
import { describeStandby, type StandbyStatus } from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import { allowFewerOption, type FewerOptions, refuseFewerCopies, withChange } from "../change.ts";
import { describeReport } from "../../shared/loss-report.ts";
import { printOldDataAdvice } from "../../shared/old-data.ts";
import {
  type CommonOptions,
  durationWithUnitBelow,
  parseDurationMs,
  parseEndpoints,
  timeoutOf,
} from "../../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../../shared/output.ts";
import { parseSite } from "../../shared/site-options.ts";

/** Default of `--timeout` for commands that wait for all groups. The controller looks at the catalog every 5 s. */
const TIMEOUT_MS = 60_000;

/** The options of `site set` for a standby site. Commander sets `false` for `--no-…`. */
export interface StandbyOptions extends Partial<Pick<StandbySettings, "primary" | "mode">> {
  readonly standby?: string | false;
  readonly arbiter?: string | false;
  readonly failoverAfter?: number;
}

interface FailoverOptions extends CommonOptions {
  readonly acceptLoss: boolean;
  readonly force: boolean;
  readonly dryRun: boolean;
  readonly lockPause?: number;
}

export function operatorOf(
  quorate: Quorate,
  { timeout = TIMEOUT_MS }: Pick<CommonOptions, "timeout">,
): StandbyOperator {
  return new StandbyOperator(quorate, createNodeClock(), timeout);
}

/** Adds the options of {@link StandbyOptions}. */
export function withStandbyOptions(command: Command): Command {
  return command
    .option("--primary <site>", "the site with all voters, if there is a standby", parseSite)
    .option("--standby <site>", "the site that has a copy of all data, and can take over", parseSite)
    .option("--no-standby", "make the cluster an ordinary one again")
    .addOption(new Option("--mode <mode>", "whether writes wait for the standby").choices(STANDBY_MODES))
    .option("--arbiter <endpoints>", "another cluster, at a third place, that allows an automatic failover", (text) =>
      parseEndpoints(text).join(","),
    )
    .option("--no-arbiter", "use no arbiter any more")
    .option(
      "--failover-after <duration>",
      `the standby takes over after this silence of the primary, or 'never' (default: ${QUICK_FAILOVER_AFTER_MS / 1_000}s)`,
      (text) => (text === "never" ? 0 : Math.max(1, Math.round(parseDurationMs(text)))),
    );
}

/** Returns the settings that the options change; null if they remove the standby. */
export function standbyChangeOf({
  primary,
  standby,
  mode,
  arbiter,
  failoverAfter,
}: StandbyOptions): Partial<StandbySettings> | null {
  if (standby === false) {
    // Commander's `conflicts` would also apply to `--standby <site>`.
    if ([primary, mode, arbiter, failoverAfter].every((value) => value === undefined)) return null;
    throw new QuorateError("BAD_OPTION", "--no-standby cannot be used with other settings of a standby", {
      outcome: "not-applied",
    });
  }
  const all = { primary, standby, mode, arbiter: arbiter === false ? "" : arbiter, failoverAfterMs: failoverAfter };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

/** Makes `command` the command `quorate site switchover`. */
export function addSiteSwitchover(command: Command): void {
  command
    .description("swap the roles of the primary site and its standby; this loses nothing")
    .argument("<site>", "the new primary", parseSite)
    .addOption(allowFewerOption())
    .action(async (site: string, options: FewerOptions) => {
      const status = await withChange(options, "site status", async (quorate) => {
        const { view } = await readClusterView(quorate, timeoutOf({ timeout: TIMEOUT_MS, ...options }));
        if (site === view.standby?.standby && !options.allowFewer) {
          const roles = { primary: site, standby: view.standby.primary };
          refuseFewerCopies(view, { roles }, `Add nodes in site ${site} first`);
        }
        return operatorOf(quorate, options).switchOver(site);
      });
      printStatus(status, options);
    });
}

/** Makes `command` the command `quorate site fall-back`. */
export function addSiteFallBack(command: Command): void {
  command
    .description("in mode protection: let the primary continue until its silent standby is back")
    .option(
      "--force",
      "without an arbiter that answers: confirm that the standby has not taken over, and will not",
      false,
    )
    .action(async (options: CommonOptions & { readonly force: boolean }) => {
      const status = await withChange(options, "site status", (quorate) =>
        operatorOf(quorate, options).fallBack(options.force),
      );
      printStatus(status, options);
      if (!status.groups["fallen-back"]) printMessage("no group waits for the standby, so none has fallen back");
    });
}

/** Makes `command` the command `quorate site failover`. */
export function addSiteFailover(command: Command): void {
  command
    .description("let the standby site take over from a primary that is gone")
    .argument("<site>", "the new primary", parseSite)
    .option("--dry-run", "only show which writes may be lost", false)
    .option("--accept-loss", "continue although acknowledged writes may be lost", false)
    .option("--force", "continue although the primary leads, or no arbiter confirms that it has not fallen back", false)
    .option(
      "--lock-pause <duration>",
      "after a loss, grant no locks for this time (default: the longest lifetime of a session)",
      (text) => (text === "0" ? 0 : Math.round(durationWithUnitBelow(1_000)(text))),
    )
    .action(async (site: string, options: FailoverOptions) => {
      const { acceptLoss, force, dryRun, lockPause = null } = options;
      const request = { acceptsLoss: acceptLoss, isForced: force, isDryRun: dryRun, lockPauseMs: lockPause };
      let wasJudged = false;
      await withChange(options, "site status", async (quorate) => {
        const operator = operatorOf(quorate, options);
        const result = await operator.failOver(site, request);
        wasJudged = true;
        const { isOpen, losses } = result;
        if (!options.json) printFailover(site, result);
        const advice = isOpen || losses.length === 0 ? "" : await operator.adviseOnLoss(site, result);
        if (!isOpen && !dryRun) {
          const message = `no failover to site ${site}, because writes may be lost in ${losses.length} of its groups. ${advice}`;
          throw new QuorateError("BAD_OPTION", message, {
            outcome: "not-applied",
            detail: {
              groups: losses.map(({ group }) => group).join(", "),
            },
          });
        }
        if (isOpen) await operator.until("the failover", ({ groups }) => !groups["no-leader"]);
        const report = isOpen && losses.length > 0 ? await waitForReport(quorate, options) : null;
        if (options.json) printJson({ ...result, report });
        else if (report !== null) for (const line of describeReport(report)) print(line);
        else if (advice !== "") print(advice);
      }).catch(async (error: unknown) => {
        // Early in its return, a site lacks the catalog or is missing from it, so it cannot even judge a failover.
        if (!wasJudged && !hasCode(error, "DENIED")) await printOldDataAdvice(options, site);
        throw error;
      });
    });
}

async function waitForReport(quorate: Quorate, options: CommonOptions): Promise<LossReport | null> {
  const limit = { timeoutMs: options.timeout ?? TIMEOUT_MS };
  try {
    await untilRepaired(quorate, createNodeClock(), limit);
    return await readLossReport(quorate, limit);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const message = `the failover is open, but keyed groups serve only once they are repaired (${error.message}). Then run: quorate range report`;
    throw new QuorateError(error.code, message, { outcome: "unknown" });
  }
}

function printFailover(site: string, { timeline, participants, isOpen, losses }: FailoverResult): void {
  if (losses.length > 0) {
    printTable(
      ["group", "survives up to revision", "primary last heard", "why it may lose writes"],
      losses.map(({ group, revision, silentMs, why }) => [
        group,
        revision,
        silentMs === null ? "-" : `${showDuration(silentMs)} ago`,
        why,
      ]),
    );
  }
  if (!isOpen) return losses.length === 0 ? print(`A failover to site ${site} would lose nothing.`) : undefined;
  const outcome = losses.length === 0 ? "Nothing was lost." : "All sessions have ended, and their locks are lost.";
  print(`Site ${site} is the primary, in timeline ${timeline}, with ${nameNodes(participants)}. ${outcome}`);
  print(
    "It has no standby now. Stop the other nodes, move their data folders aside, start them with --join, and run: quorate node add <id>",
  );
}

function printStatus(status: StandbyStatus, { json }: CommonOptions): void {
  if (json) return printJson(status);
  for (const line of describeStandby(status)) print(line);
}
