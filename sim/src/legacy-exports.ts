/** Names that earlier releases have exported. They stay, so that programs keep working. */

// Internals that earlier releases exported.
export {
  /** @deprecated Internal. */
  COVERAGE_EVENTS,
} from "./facts/coverage.ts";
export {
  /** @deprecated Internal. */
  arbitrarySchedule,
} from "./faults/schedule.ts";
export {
  /** @deprecated Internal. */
  causalPast,
} from "./report/trace/causal-past.ts";
export {
  /** @deprecated Internal. */
  traceEvent,
} from "./report/trace/trace.ts";
export {
  /** @deprecated Internal. */
  type ClockedEvent,
  /** @deprecated Internal. */
  clockedEvents,
  /** @deprecated Internal. */
  SHIVIZ_EXPRESSION,
  /** @deprecated Internal. */
  type VectorClock,
} from "./report/trace/vector-clocks.ts";
export {
  /** @deprecated Internal. */
  recordFailure,
} from "./report/record-failure.ts";
export {
  /** @deprecated Internal. */
  valueIdentity,
} from "./ghost/value-identity.ts";
export {
  /** @deprecated Internal. */
  findNamedLanes,
} from "./report/page/named-lanes.ts";
