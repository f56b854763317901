import type { Trace } from "../trace/trace.ts";

/**
 * Kinds of events that show involvement. A node or client was involved in a violation if one of its
 * events of these kinds may have influenced the violation.
 */
const INVOLVEMENT_KINDS: ReadonlySet<string> = new Set(["vote", "chosen", "role", "hit", "call", "answer"]);

/**
 * Returns the ids of the nodes and clients that were not involved in the violation, such as spare
 * machines. The diagram draws their lanes narrow.
 *
 * @param past - for each event, whether it may have influenced the violation.
 * @param named - the lanes that the violation's description names. They count as involved, unless
 *   `named` has all lanes.
 */
export function findUninvolvedLanes(
  { lanes, events }: Trace,
  past: readonly boolean[],
  named: readonly number[],
): Set<number> {
  // The processes of a user's protocol may do nothing but pass messages.
  if (lanes.every(({ kind }) => kind !== "node")) return new Set();
  const isAboutAll = named.length === lanes.length;
  const involved = new Set(
    events.filter(({ kind }, at) => past[at] === true && INVOLVEMENT_KINDS.has(kind)).map(({ lane }) => lane),
  );
  return new Set(lanes.map(({ id }) => id).filter((id) => !involved.has(id) && (isAboutAll || !named.includes(id))));
}
