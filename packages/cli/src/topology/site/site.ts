import type { Command } from "commander";

import { addSiteSet } from "./site-set.ts";
import { addSiteFailover, addSiteFallBack, addSiteSwitchover } from "./site-standby.ts";
import { addSiteStatus } from "./site-status.ts";

/** Adds the commands `quorate site …`. */
export function addSite(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("site");
  addSiteStatus(withCommon(group.command("status")));
  addSiteSet(withCommon(group.command("set")));
  addSiteSwitchover(withCommon(group.command("switchover")));
  addSiteFailover(withCommon(group.command("failover")));
  addSiteFallBack(withCommon(group.command("fall-back")));
}
