/** Stand-ins for damaged data folders, from which `salvageGroup` gets more than from the folders themselves. */
import type { Composite } from "@quorate/machine";
import type { Done } from "../disk/disk.ts";
import { SNAPSHOT_DEFAULTS } from "../store/limits.ts";
import { correctDisk } from "./corrected-disk.ts";
import { readUnmended } from "./mend-copies.ts";
import type { ReadableState } from "./readable-rows.ts";
import { findDisk, findStoredCopy, openSalvage, type SalvagedFolder, sortNewestFirst } from "./salvage.ts";

export interface CorrectedFolder {
  readonly folder: SalvagedFolder;
  /** Describes the place of each corrected bit. */
  readonly places: readonly string[];
}

/** Opens a folder again, with its flipped bits corrected. A folder whose disk is unknown stays as it is. */
export function correctFolder(folder: SalvagedFolder, done: Done<CorrectedFolder>): void {
  const { cluster, node } = folder.identity;
  const original = findDisk(folder);
  if (original === undefined) return done(null, { folder, places: [] });
  correctDisk(original, cluster, (error, { disk, corrections }) => {
    const places = [...corrections].flatMap(([path, bytes]) =>
      [...bytes.keys()].map((offset) => `${path} of node ${node}, at offset ${offset}`),
    );
    if (error !== null || places.length === 0) return done(error, { folder, places });
    openSalvage(disk, (openError, corrected) => done(openError, { folder: corrected, places }));
  });
}

export interface PartialFolder extends Omit<ReadableState, "composite"> {
  /** The first one has the readable state as its snapshot, at `slot`. */
  readonly folders: readonly SalvagedFolder[];
  readonly slot: number;
}

/** Reads what is left of the newest snapshot of a group. `done` gets null unless that has rows, and is above `aboveSlot`. */
export function readPartialFolder(
  all: readonly SalvagedFolder[],
  group: number,
  blank: Composite,
  aboveSlot: number,
  done: Done<PartialFolder | null>,
): void {
  const [newest, ...others] = sortNewestFirst(all, group) as [SalvagedFolder, ...SalvagedFolder[]];
  const [damaged] = findStoredCopy(newest, group);
  if (damaged === undefined || damaged.snapshot.head.slot <= aboveSlot) return done(null, null);
  const { head } = damaged.snapshot;
  const donors = others.flatMap((other) => findStoredCopy(other, group));
  readUnmended(damaged, donors, newest.identity.cluster, blank, (error, state) => {
    if (error !== null) return done(error, null);
    const { composite, hasLostImage, losses } = state;
    const copy = newest.find(group);
    const standIn: SalvagedFolder = {
      ...newest,
      find: () => (hasLostImage ? { ...copy, durable: { ...copy.durable, accepted: [] } } : copy),
      readSnapshot(_group, push, readDone) {
        const { chunkBytes } = SNAPSHOT_DEFAULTS;
        const image = composite.image();
        for (let chunk = image.next(chunkBytes); chunk !== null; chunk = image.next(chunkBytes)) push(chunk);
        readDone(null, head);
      },
    };
    done(null, { folders: hasLostImage ? [standIn] : [standIn, ...others], slot: head.slot, hasLostImage, losses });
  });
}
