import { QuorateError } from "@quorate/base";
import type { Layout } from "./ring.ts";
import type { Vote } from "./vote.ts";

/**
 * The marker says that a store has lost no write. A wiped store lacks it. A restore or failover keeps it, but raises
 * the revision by a jump. So the marker names a revision below any jump, from which on it is void.
 */
export interface Marker {
  /** False while a repair refills the store. */
  readonly isFilled: boolean;
  /** N at epoch 0. It is 0 in a store that has a layout, or is about to be added. */
  readonly stores: number;
  /** New for each refill. It reveals a store that was given twice, or wiped again. */
  readonly id: string;
  readonly voidFrom: number;
  /** The name of this store in `layout`. */
  readonly name?: string;
  readonly layout?: Layout;
  /** On the layout of the next epoch. */
  readonly vote?: Vote | undefined;
}

const HEAD_BYTES = 128;
/** Every stored marker of version 2 begins with these bytes, so they must not change. */
const HEAD = "refilling stores=0 id=ring void-from=".padEnd(HEAD_BYTES, "9");
const VERSION_2 = `${HEAD} v2 `;
/** All markers of version 2 and later are below this value. */
export const MARKERS_END: string = `${HEAD}!`;
const decoder = new TextDecoder();

/** A failover raises the revision by at least this much. */
const JUMP = 1_000_000_000;
/** A second, in revisions: no restore follows another one sooner. */
const HEADROOM_MIN = 1_000_000;

/**
 * Returns `voidFrom` for a store that is at `revision` now. A restore continues at the time in microseconds, which
 * is less than `JUMP` ahead if the store was itself restored in the last 17 minutes.
 */
export function voidFromOf(revision: number, wallMs: number): number {
  const untilClock = Math.floor(wallMs * 1000) - revision;
  return revision + (Math.abs(untilClock) < JUMP ? Math.max(untilClock, HEADROOM_MIN) : JUMP);
}

/** Returns the marker with a later `voidFrom` if other writes have used up half of its headroom, or else null. */
export function renewedMarker(marker: Marker, revision: number, wallMs: number): Marker | null {
  const voidFrom = voidFromOf(revision, wallMs);
  return marker.voidFrom - revision < (voidFrom - revision) / 2 ? { ...marker, voidFrom } : null;
}

/** Returns the value that exactly the markers of this epoch and of higher ones exceed. */
export function markerBoundOf(epoch: number): string {
  return VERSION_2 + String(epoch).padStart(10, "0");
}

/** Keeps to version 1 until the first change of stores. */
export function encodeMarker(marker: Marker): string {
  const { isFilled, stores, id, voidFrom, layout, vote } = marker;
  if (stores === 0 || vote !== undefined) return markerBoundOf(layout?.epoch ?? 0) + JSON.stringify(marker);
  return `${isFilled ? "filled" : "refilling"} stores=${stores} id=${id} void-from=${voidFrom}`;
}

/** Returns null unless the bytes are a marker that is valid at `revision`. */
export function decodeMarker(bytes: Uint8Array, revision: number): Marker | null {
  const text = decoder.decode(bytes);
  const marker = text.startsWith(HEAD) ? decodeVersion2(text) : decodeVersion1(text);
  return marker === null || revision >= marker.voidFrom ? null : marker;
}

function decodeVersion1(text: string): Marker | null {
  const [, state, stores, id, voidFrom] = /^(filled|refilling) stores=(\d+) id=(\w+) void-from=(\d+)$/.exec(text) ?? [];
  if (id === undefined) return null;
  return { isFilled: state === "filled", stores: Number(stores), id, voidFrom: Number(voidFrom) };
}

function decodeVersion2(text: string): Marker {
  if (text.startsWith(VERSION_2)) return JSON.parse(text.slice(markerBoundOf(0).length)) as Marker;
  throw new QuorateError("BAD_OPTION", "a later release has written its marker. Upgrade this client.", {
    outcome: "not-applied",
  });
}
