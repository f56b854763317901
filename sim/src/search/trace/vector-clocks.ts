import type { Trace } from "./trace.ts";

/**
 * The vector clock of an event. For each node and client, it has the number of events there that
 * happened before this event. The event itself counts too.
 */
export type VectorClock = Readonly<Record<string, number>>;

/** An event of a node or client, with its vector clock. */
export interface ClockedEvent {
  readonly lane: string;
  readonly clock: VectorClock;
  readonly text: string;
}

/**
 * Computes the vector clock of each event that belongs to a node or client (F. Mattern, *Virtual
 * Time and Global States of Distributed Systems*, 1989).
 */
export function clockedEvents({ lanes, events }: Trace): ClockedEvent[] {
  const names = new Map(lanes.map(({ id, name }) => [id, name.replaceAll(" ", "")]));
  const clocks = new Map<string, Record<string, number>>();
  const clocksAtSend = new Map<number, VectorClock>();
  const clocked: ClockedEvent[] = [];
  for (const { kind, lane, id, text } of events) {
    const name = names.get(lane);
    if (name === undefined || kind === "lost") continue;
    const clock: Record<string, number> = { ...clocks.get(name) };
    if (kind === "arrive") {
      for (const [other, count] of Object.entries(clocksAtSend.get(id) ?? {})) {
        clock[other] = Math.max(clock[other] ?? 0, count);
      }
    }
    clock[name] = (clock[name] ?? 0) + 1;
    clocks.set(name, clock);
    if (kind === "send") clocksAtSend.set(id, clock);
    clocked.push({ lane: name, clock, text });
  }
  return clocked;
}

/** The regular expression with which ShiViz parses the {@link shivizLog}. */
export const SHIVIZ_EXPRESSION = "(?<host>\\S*) (?<clock>\\{.*\\})\\n(?<event>.*)";

/**
 * Formats a trace as a log for ShiViz (I. Beschastnikh and others, *Debugging Distributed Systems*,
 * 2016). It begins with the parser expression and an empty line, followed by two lines for each
 * event.
 */
export function shivizLog(trace: Trace): string {
  const lines = clockedEvents(trace).map(({ lane, clock, text }) => `${lane} ${JSON.stringify(clock)}\n${text}`);
  return `${SHIVIZ_EXPRESSION}\n\n${lines.join("\n")}\n`;
}
