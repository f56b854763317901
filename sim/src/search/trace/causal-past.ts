import type { TraceEvent } from "./trace.ts";

/**
 * Finds the events that may have influenced the event at `index`: earlier events of the same node
 * or client, the sending of the messages that arrived there, and so on (L. Lamport, *Time, Clocks,
 * and the Ordering of Events in a Distributed System*, 1978).
 *
 * Faults are always included. So are the commands of clients and their results, because a trace
 * does not show which node received them.
 *
 * @param lanes - the nodes and clients that may have influenced the event at `index`. Used only if
 *   this event belongs to no node or client itself, for example if it is a violation.
 * @returns for each event up to and including `index`, whether it may have influenced that event.
 */
export function causalPast(events: readonly TraceEvent[], index: number, lanes: readonly number[]): boolean[] {
  const isInPast = new Array<boolean>(index + 1).fill(false);
  /** Lanes that the backward scan has reached: all their earlier events are included. */
  const reachedLanes = new Set<number>(events[index]!.lane === 0 ? lanes : [events[index]!.lane]);
  /**
   * Ids of the messages whose arrival is included. The events that sent them must be included too.
   */
  const sent = new Set<number>();
  isInPast[index] = true;
  for (let at = index; at >= 0; at--) {
    const { kind, lane, id, what } = events[at]!;
    if (kind === "fault" || kind === "end") isInPast[at] = true;
    else if (lane !== 0 && reachedLanes.has(lane)) isInPast[at] = true;
    else if ((kind === "send" && sent.has(id)) || what === "call") {
      isInPast[at] = true;
      reachedLanes.add(lane);
    }
    if (isInPast[at] === true && kind === "arrive") sent.add(id);
  }
  return isInPast;
}
