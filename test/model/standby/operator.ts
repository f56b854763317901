/** An operator who reaches one site, and adds a flag to `site failover` only when its answer names that flag. */
import { QuorateError } from "@quorate/base";
import type { TwoSites } from "../../../sim/src/campaign/scenarios/standby/two-sites.ts";
import type { Site } from "./commands.ts";

export interface Flags {
  readonly acceptsLoss: boolean;
  readonly isForced: boolean;
}

const ATTEMPTS = 6;
const TIMEOUT_MS = 8_000;

/** Returns "open", or else the last answer. `onCommand` is called before each attempt. */
export async function takeOver(sites: TwoSites, site: Site, onCommand: (flags: Flags) => void): Promise<string> {
  const flags = { acceptsLoss: false, isForced: false };
  let answer = "the site is down";
  for (let attempt = 0; attempt < ATTEMPTS && sites[site].some(({ isUp }) => isUp); attempt++) {
    onCommand(flags);
    answer = await runCommand(sites, site, flags);
    if (answer === "open" || answer.includes("is the primary already")) break;
    flags.acceptsLoss ||= answer.includes("--accept-loss");
    flags.isForced ||= answer.includes("--force");
    await sites.world.sleep(300);
  }
  return answer;
}

async function runCommand(sites: TwoSites, site: Site, flags: Flags): Promise<string> {
  try {
    const request = { ...flags, lockPauseMs: 0 };
    const result = await sites.operate((operator) => operator.failOver(site, request), sites[site], TIMEOUT_MS);
    return result.isOpen ? "open" : `it needs --accept-loss: ${result.losses[0]!.why}`;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return error.message;
  }
}
