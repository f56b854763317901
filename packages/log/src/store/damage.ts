import type { QuorateError } from "@quorate/base";
import { parseSnapshotName, SNAPSHOT_FOLDER } from "../format/snapshot-format.ts";

/** A place in a finished file of a snapshot. */
export interface Damage {
  readonly file: string;
  readonly offset: number;
}

/**
 * Returns where `error` has found damage; null if it names no finished snapshot. For example, a checkpoint may have
 * failed in the file that it was writing. A shortage of space is no damage, whichever file it names.
 */
export function findDamage({ code, detail: { file, offset = 0 } }: QuorateError): Damage | null {
  if (code === "DISK_FULL") return null;
  if (typeof file !== "string" || parseSnapshotName(file.slice(SNAPSHOT_FOLDER.length + 1)) === null) return null;
  return { file, offset: Number(offset) };
}
