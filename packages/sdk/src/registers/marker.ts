/**
 * The marker says that a store has lost no write. A wiped store lacks it. A restore or failover keeps it, but raises
 * the revision by a jump. So the marker names a revision below any jump, from which on it is void.
 */
export interface Marker {
  /** False while a repair refills the store. */
  readonly isFilled: boolean;
  /** N. */
  readonly stores: number;
  /** New for each refill. It reveals a store that was given twice, or wiped again. */
  readonly id: string;
  readonly voidFrom: number;
}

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

export function encodeMarker({ isFilled, stores, id, voidFrom }: Marker): string {
  return `${isFilled ? "filled" : "refilling"} stores=${stores} id=${id} void-from=${voidFrom}`;
}

/** Returns null unless the bytes are a marker that is valid at `revision`. */
export function decodeMarker(bytes: Uint8Array, revision: number): Marker | null {
  const text = String.fromCharCode(...bytes.subarray(0, 128));
  const [, state, stores, id, voidFrom] = /^(filled|refilling) stores=(\d+) id=(\w+) void-from=(\d+)$/.exec(text) ?? [];
  if (id === undefined || revision >= Number(voidFrom)) return null;
  return { isFilled: state === "filled", stores: Number(stores), id, voidFrom: Number(voidFrom) };
}
