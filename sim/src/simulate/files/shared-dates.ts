/**
 * The dates of the files in shared folders. The real ones are years ahead of the simulated clocks, so a lock file would
 * never look stale. A file that this run has not changed dates from the start of the run at the latest, as in an overlay.
 */
import { WALL_START_MS } from "../../world/machine-clocks.ts";
import type { Status } from "./file-system.ts";

export type Dates = Pick<Status, "atimeMs" | "mtimeMs" | "ctimeMs" | "birthtimeMs">;

export function datesAt(ms: number): Dates {
  return { atimeMs: ms, mtimeMs: ms, ctimeMs: ms, birthtimeMs: ms };
}

export class SharedDates {
  /** By device and inode, so that they follow renames and hard links. The creation of a file replaces all four. */
  readonly #changed = new Map<string, Dates>();

  /** @param real - from the real file system. */
  find(real: Status): Dates {
    return this.#changed.get(keyOf(real)) ?? datesAt(Math.min(real.mtimeMs, WALL_START_MS));
  }

  set(real: Status, dates: Partial<Dates>): void {
    this.#changed.set(keyOf(real), { ...this.find(real), ...dates });
  }
}

function keyOf({ dev, ino }: Status): string {
  return `${dev} ${ino}`;
}
