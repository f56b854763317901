import type { CatalogExtension } from "./extension.ts";
import { type RangeCommand, rangeCommands, type RangeResult } from "./range-commands.ts";

export type ExtensionCommand = RangeCommand;
export type ExtensionResult = RangeResult;
type AnyExtension = CatalogExtension<ExtensionCommand, ExtensionResult>;

const EXTENSIONS: readonly AnyExtension[] = [rangeCommands];

/** Returns the family of the commands of this kind; undefined for those of version 1. */
export function findExtension(kind: unknown): AnyExtension | undefined {
  return EXTENSIONS.find(({ kinds }) => (kinds as readonly unknown[]).includes(kind));
}
