import type { Violation } from "../../world/facts/catalogue.ts";

/**
 * A node or a client. The text of a trace has a column for each lane, and the diagram has a
 * vertical line.
 */
export interface Lane {
  /** The id of the node or client. */
  readonly id: number;
  readonly name: string;
  readonly kind: "node" | "client";
}

/**
 * The kind of an event:
 * - `send`, `arrive`, `lost`: a message between nodes was sent, arrived or was lost.
 * - `life`: a process started, died, stopped or resumed.
 * - `role`: a node leads, follows or knows no leader, or a client acquired, released or lost a
 *   lock.
 * - `vote`, `promise`: a node writes a vote or a promise.
 * - `chosen`: a node learned that a value is chosen.
 * - `call`, `answer`: a client call began or ended.
 * - `fault`, `end`: a fault began or ended.
 * - `hit`: a fault that had waited for an event hit a node.
 * - `cut`, `heal`: one direction of a link was cut or restored.
 * - `violation`: an invariant was violated.
 */
export type TraceKind =
  | "send"
  | "arrive"
  | "lost"
  | "life"
  | "role"
  | "vote"
  | "promise"
  | "chosen"
  | "call"
  | "answer"
  | "fault"
  | "hit"
  | "cut"
  | "heal"
  | "end"
  | "violation";

/** One event of a trace. All kinds have all fields; most fields that do not apply are 0 or "". */
export interface TraceEvent {
  readonly kind: TraceKind;
  /** True time in milliseconds since the start of the run. */
  readonly atMs: number;
  /** Id of the node or client; 0 if the event belongs to none. */
  readonly lane: number;
  /** The other end of a message or link. */
  readonly peer: number;
  /**
   * Identifies a message at both ends, or a call and its answer. For a fault, its number in the
   * description of the failure.
   */
  readonly id: number;
  /**
   * The kind of a message, call or fault, or the id of the violated invariant. For events of kind
   * `life`: `starts`, `dies`, `stops` or `resumes`.
   */
  readonly what: string;
  /** Describes the event. */
  readonly text: string;
  /** The group of a vote, promise or chosen value; 1 for other events. */
  readonly group: number;
  readonly slot: number;
  /** The ballot as `counter.node`, for example `7.2`. */
  readonly ballot: string;
  /** A short name for the value of a slot. Equal values have equal names. */
  readonly value: string;
}

/**
 * Limits the length of a trace, so that its page still opens quickly. When a trace has twice as
 * many events, only the latest `EVENTS_MAX` are kept.
 */
export const EVENTS_MAX = 12_000;

/** The recorded events of a failing run. */
export interface Trace {
  readonly lanes: readonly Lane[];
  /** The events in chronological order. */
  readonly events: readonly TraceEvent[];
  /** Number of earlier events that were dropped. */
  readonly droppedEvents: number;
}

/** Creates an event. Fields that are not given are 0 or "", but the group is 1. */
export function traceEvent(
  kind: TraceKind,
  atMs: number,
  lane: number,
  fields: Partial<Omit<TraceEvent, "kind" | "atMs" | "lane">>,
): TraceEvent {
  return { kind, atMs, lane, peer: 0, id: 0, what: "", text: "", group: 1, slot: 0, ballot: "", value: "", ...fields };
}

/** Creates the last event of a failing run's trace. */
export function violationEvent({ invariant, witness, atMs }: Violation): TraceEvent {
  return traceEvent("violation", atMs, 0, { what: invariant, text: witness });
}
