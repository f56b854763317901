/**
 * Decides which commands a group takes while its disks or its memory are full (rules 63 and 65).
 *
 * A node counts as full while it still has a margin. Coordination may use that margin, because every way out needs it:
 * a worker claims a job before it deletes it, and a new disk gets its groups through the catalog. The end of the margin
 * is kept for sessions and small machines, such as locks and the catalog, whose commands never count as needing memory.
 *
 * Invariant: once the margin is used up, no admitted command adds data.
 */
import type { Resource, ShortageLevel } from "../../shortage.ts";

/** What the machines say about a command. Each answer may cost a trial run, so only those that matter are asked for. */
export interface CommandTraits {
  freesSpace(): boolean;
  needsMemory(): boolean;
  coordinates(): boolean;
}

/** @param level - at least `full`. */
export function admits(resource: Resource, level: ShortageLevel, command: CommandTraits): boolean {
  if (level === "full" && command.coordinates()) return true;
  if (level === "strained" && command.coordinates() && !command.needsMemory()) return true;
  // A command that keeps the size of the state costs no memory, but it does cost log.
  return resource === "disk" ? command.freesSpace() : !command.needsMemory();
}
