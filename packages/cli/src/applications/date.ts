import { resetDates } from "@quorate/cluster";
import type { Command } from "commander";
import { type CommonOptions, timeoutOf, withCluster } from "../shared/options.ts";
import { print, printJson } from "../shared/output.ts";

/** Adds the command `quorate date reset`. */
export function addDate(program: Command, withCommon: (command: Command) => Command): void {
  withCommon(program.command("date").command("reset"))
    .description("set a date that stands still back to the clocks")
    .action(async (options: CommonOptions) => {
      const resets = await withCluster(options, (quorate) => resetDates(quorate, timeoutOf(options)));
      if (options.json) return printJson(resets);
      if (resets.length === 0) return print("no date is ahead of the clocks. If they are wrong, correct them first");
      const show = (ms: number): string => new Date(ms).toISOString();
      for (const { group, fromMs, toMs } of resets) print(`group ${group}: from ${show(fromMs)} back to ${show(toMs)}`);
    });
}
