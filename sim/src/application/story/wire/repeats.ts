import type { StoryEvent } from "../story.ts";

/** The second one may be the retry that does the harm. */
const KEPT_AT_START = 2;

/** Polls and heartbeats would fill a report. Of equal lines from one sender to one receiver, it keeps only both ends. */
export function withoutRepeats(events: readonly StoryEvent[]): readonly StoryEvent[] {
  const kept: (StoryEvent | null)[] = [...events];
  const latest = new Map<string, { index: number; count: number }>();
  for (const [index, event] of events.entries()) {
    const { kind, who, what } = event;
    if (kind !== "traffic" || !what.startsWith("→ ")) continue;
    const link = `${who} ${what.slice(0, what.indexOf(":"))}`;
    const last = latest.get(link);
    const count = last !== undefined && events[last.index]!.what === what ? last.count + 1 : 1;
    latest.set(link, { index, count });
    if (count <= KEPT_AT_START + 1) continue;
    kept[last!.index] = null;
    kept[index] = { ...event, what: `${what} (the last of ${count} in a row)` };
  }
  return kept.filter((event) => event !== null);
}
