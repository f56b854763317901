import type { Composite, RowTable } from "@quorate/machine";
import type { Part } from "../format/part.ts";
import type { Snapshot } from "./snapshot-chain.ts";

/** Both leave out the indexes of the files. */
export interface SpaceUse {
  /** The images and rows in the files of a snapshot. */
  readonly storedBytes: number;
  /** What a full checkpoint would write now. */
  readonly liveBytes: number;
}

export const NO_SPACE_USE: SpaceUse = { storedBytes: 0, liveBytes: 0 };

/**
 * Estimates how much of a snapshot is dead, without encoding anything. The sizes in memory are rough, so each checkpoint
 * calibrates them. Otherwise, an estimate that is too low would have the same state written again and again.
 */
export class DeadData {
  /** By table: the bytes that a row takes in a file, for each byte in memory. */
  readonly #scales = new Map<string, number>();
  /** The size of the image, less that of the histories in memory. It is negative if their values are small. */
  #otherImageBytes = 0;

  /** Returns the function that must get the snapshot of this state. */
  calibrate(composite: Composite): (snapshot: Snapshot) => void {
    const historyBytes = historyBytesOf(composite);
    const whole = (composite.rows?.tables ?? []).filter((table) => table.isWhole && table.loadedRowBytes > 0);
    const sizes = whole.map(({ name, loadedRowBytes }) => [name, loadedRowBytes] as const);
    return ({ files }) => {
      const part = files[0]!.parts[0];
      this.#otherImageBytes = (part?.imageEnd ?? 0) - historyBytes;
      for (const [name, bytes] of sizes)
        this.#scales.set(name, (part?.tables.get(name)?.totals.bytes ?? bytes) / bytes);
    };
  }

  /** @param composite - must have rows. */
  measure(composite: Composite, snapshot: Snapshot | null): SpaceUse {
    let storedBytes = 0;
    for (const { parts } of snapshot?.files ?? []) for (const part of parts) storedBytes += storedBytesOf(part);
    return { storedBytes, liveBytes: this.#measureLive(composite) };
  }

  /** Estimates by how much a full checkpoint would exceed `snapshot`. */
  measureGrowth(composite: Composite, snapshot: Snapshot | null): number {
    const { storedBytes, liveBytes } = this.measure(composite, snapshot);
    // The live bytes of a cold table count its unchanged rows in memory twice.
    const changedBytes = composite.rows!.tables.reduce((sum, table) => sum + table.changedBytes, 0);
    return Math.min(liveBytes - storedBytes, changedBytes + historyBytesOf(composite));
  }

  #measureLive(composite: Composite): number {
    const imageBytes = Math.max(0, this.#otherImageBytes + historyBytesOf(composite));
    return Math.ceil(composite.rows!.tables.reduce((sum, table) => sum + this.#liveBytesOf(table), imageBytes));
  }

  #liveBytesOf({ name, isWhole, changedCount, unchangedBytes, loadedRowBytes }: RowTable): number {
    if (changedCount === 0) return unchangedBytes;
    const loadedBytes = loadedRowBytes * (this.#scales.get(name) ?? 1);
    // Nobody knows the size of the changed rows. With a mean, overwrites of the largest rows would look like deletes.
    return isWhole ? Math.max(unchangedBytes, loadedBytes) : unchangedBytes + loadedBytes;
  }
}

function storedBytesOf({ imageEnd, tables }: Part): number {
  return [...tables.values()].reduce((sum, { rowBytes }) => sum + rowBytes, imageEnd);
}

export function historyBytesOf(composite: Composite): number {
  return (composite.listHistories?.() ?? []).reduce((sum, { bytes }) => sum + bytes, 0);
}
