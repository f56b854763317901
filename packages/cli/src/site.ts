import type { Command } from "commander";

import { addSiteSet } from "./site-set.ts";
import { addSiteStatus } from "./site-status.ts";

/** Adds the commands `quorate site status` and `set`. */
export function addSite(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("site");
  addSiteStatus(withCommon(group.command("status")));
  addSiteSet(withCommon(group.command("set")));
}
