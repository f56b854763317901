/** The entries of a log that stores do not get. They share one tag, which is part of the stored format. */
import { encodeLogValue, type StoredEntry, toLogEntry } from "../../logs/entries.ts";

const TAG = "compare";

/** Announces that a snapshot is about to replace the state of a store (log rule 18). */
export interface SeedMarker {
  /** The writer of that snapshot. */
  readonly seed: string;
  readonly store: string;
}

/** @param seed - null for the marker of `compare`. */
export function encodeMarker(seed: SeedMarker | null): Uint8Array {
  return encodeLogValue(seed, TAG);
}

export function isMarker({ tag }: StoredEntry): boolean {
  return tag === TAG;
}

export function readMarker(entry: StoredEntry): SeedMarker | null {
  return toLogEntry<SeedMarker | null>(entry, null).value;
}
