import type { CatalogExtension } from "./extension.ts";
import { type RangeCommand, rangeCommands, type RangeResult } from "./range-commands.ts";
import { type SetSites, siteCommands, type SitesResult } from "./sites.ts";
import { type StandbyCommand, standbyCommands, type StandbyResult } from "./standby.ts";

export type ExtensionCommand = RangeCommand | SetSites | StandbyCommand;
export type ExtensionResult = RangeResult | SitesResult | StandbyResult;
type AnyExtension = CatalogExtension<ExtensionCommand, ExtensionResult>;

const EXTENSIONS: readonly AnyExtension[] = [rangeCommands, siteCommands, standbyCommands];

/** Returns the family of the commands of this kind; undefined for those of version 1. */
export function findExtension(kind: unknown): AnyExtension | undefined {
  return EXTENSIONS.find(({ kinds }) => (kinds as readonly unknown[]).includes(kind));
}
