import type { TraceEvent } from "../trace/trace.ts";

const PIXELS_PER_MS = 8;
/** Minimum distance between two events that are not simultaneous, in pixels. */
const DISTANCE_MIN = 2;
/** Maximum distance between two consecutive events, in pixels. */
const DISTANCE_MAX = 30;

/**
 * Returns the vertical position of each event. Distances are proportional to time, but long gaps
 * are shortened. Simultaneous events share a position.
 */
export function positionEvents(events: readonly TraceEvent[], top: number): number[] {
  let height = top;
  let beforeMs = events[0]?.atMs ?? 0;
  return events.map(({ atMs }) => {
    const gapMs = atMs - beforeMs;
    if (gapMs > 0) height += Math.min(DISTANCE_MAX, Math.max(DISTANCE_MIN, gapMs * PIXELS_PER_MS));
    beforeMs = atMs;
    return Math.round(height * 10) / 10;
  });
}
