import { raiseRevisions } from "@quorate/cluster";
import { readRestoreTime, restoredRevision } from "@quorate/server";

import { listLocks } from "./lock-list.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage } from "../../shared/output.ts";

export interface RaiseOptions extends CommonOptions {
  readonly above?: number;
}

/** Runs `quorate lock raise-tokens`. */
export async function raiseTokens(options: RaiseOptions): Promise<void> {
  const above = options.above ?? restoredRevision(0, readRestoreTime("no fencing token was raised"));
  const limit = timeoutOf(options);
  const lowLocks: string[] = [];
  const raised = await withCluster(options, async (quorate) => {
    const hasRaised = await raiseRevisions(quorate, above, Date.now(), limit);
    for await (const { name, occupants } of listLocks(quorate.lock, limit))
      if (occupants.some(({ token }) => token > 0 && token <= above)) lowLocks.push(name);
    return hasRaised;
  });
  if (options.json) return printJson({ above, raised, lowLocks });
  print(`new fencing tokens are ${raised ? "now" : "already"} above ${above}`);
  for (const name of lowLocks) printMessage(`${name} is still held with a lower fencing token`);
  if (lowLocks.length > 0) printMessage("restart these holders, or run: quorate lock release NAME --force");
}
