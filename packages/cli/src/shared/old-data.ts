import { QuorateError } from "@quorate/base";
import { StandbyOperator } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { type CommonOptions, timeoutOf, withCluster } from "./options.ts";
import { printMessage } from "./output.ts";

/**
 * Prints how to use the data that a returning site has set aside, if the site still needs it. It has a connection of
 * its own, so that it can follow a command that has failed.
 */
export async function printOldDataAdvice(options: CommonOptions, site?: string): Promise<void> {
  try {
    const advice = await withCluster(options, (quorate) =>
      new StandbyOperator(quorate, createNodeClock(), timeoutOf(options).timeoutMs).adviseOnOldData(site),
    );
    if (advice !== "") printMessage(advice);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    printMessage(`could not look for data that nodes have set aside: ${error.message}`);
  }
}
