import { InvalidArgumentError, Option } from "commander";

import { isSiteName, REPLICA_COUNTS, SITE_NAME_RULE } from "@quorate/catalog";
import { splitList } from "./options.ts";

/** The value of `--leaders` that lets all sites lead. No site can have this name. */
const ALL_SITES = "*";

/** Returns the option for `SiteSettings.replicas`. */
export function replicasOption(): Option {
  const description = "voters of each group: 3, or 5 to survive two failed nodes";
  return new Option("--replicas <number>", description).argParser(parseReplicas);
}

/** Returns the option for `SiteSettings.leaders`. */
export function leadersOption(): Option {
  const description = `sites that should lead all groups, separated by commas; '${ALL_SITES}' for any`;
  return new Option("--leaders <sites>", description).argParser(parseLeaders);
}

/** Parses the name of a site. */
export function parseSite(text: string): string {
  const name = text.trim();
  if (!isSiteName(name)) throw new InvalidArgumentError(`the name of a site has ${SITE_NAME_RULE}`);
  return name;
}

function parseReplicas(text: string): number {
  const count = REPLICA_COUNTS.find((each) => `${each}` === text.trim());
  if (count === undefined) throw new InvalidArgumentError(`it must be ${REPLICA_COUNTS.join(" or ")}`);
  return count;
}

function parseLeaders(text: string): readonly string[] {
  if (text.trim() === ALL_SITES) return [];
  const sites = splitList(text).map(parseSite);
  if (sites.length === 0) throw new InvalidArgumentError(`not a list of sites such as east,west, or '${ALL_SITES}'`);
  return sites;
}
