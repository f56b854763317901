/** Helps a report to choose among the lines of connections. */
import type { StoryEvent } from "../story.ts";

/** The second one may be the retry that does the harm. */
const KEPT_AT_START = 2;
const LINES_BEFORE_FAULT = 2;

/** Polls and heartbeats would fill a report. Of equal lines from one sender to one receiver, it keeps only both ends. */
export function withoutRepeats(events: readonly StoryEvent[]): readonly StoryEvent[] {
  const kept: (StoryEvent | null)[] = [...events];
  const latest = new Map<string, { index: number; count: number }>();
  for (const [index, event] of events.entries()) {
    const { kind, who, what } = event;
    // The same line is news again after a fault.
    if (kind === "fault") latest.clear();
    const receiver = receiverOf(event);
    if (receiver === undefined) continue;
    const link = `${who} → ${receiver}`;
    const last = latest.get(link);
    const count = last !== undefined && events[last.index]!.what === what ? last.count + 1 : 1;
    latest.set(link, { index, count });
    if (count <= KEPT_AT_START + 1) continue;
    kept[last!.index] = null;
    kept[index] = { ...event, what: `${what} (the last of ${count} in a row)` };
  }
  return kept.filter((event) => event !== null);
}

/** Returns the indexes of the last requests to or from the process that a fault has hit. */
export function findRequestsBefore(events: readonly StoryEvent[], fault: number): number[] {
  const { who } = events[fault]!;
  const involves = (event: StoryEvent): boolean => {
    const receiver = receiverOf(event);
    return receiver !== undefined && (receiver === who || event.who === who);
  };
  return [...events.keys()].filter((index) => index < fault && involves(events[index]!)).slice(-LINES_BEFORE_FAULT);
}

function receiverOf({ kind, what }: StoryEvent): string | undefined {
  return kind === "traffic" ? /^→ ([^:]*)/u.exec(what)?.[1] : undefined;
}
