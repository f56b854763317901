/** The names of the events in the node's log (docs/reference/events.md). `NodeEvent` of the server describes them. */
export type WarningKind =
  | "nodes-differ"
  | "effect-failed"
  | "room-log"
  | "room-warning"
  | "method-slow"
  | "machine-slow"
  | "runner-busy"
  | "runner-lost"
  | "sessions-evicted"
  | "avoids-leading"
  | "history-shortened"
  | "history-not-shortened"
  | "replay-unchecked"
  | "clock-wrong"
  | "date-stopped"
  | "marks-not-stored"
  | "failover-impossible"
  | "rejoin"
  | "failover-begun";

/** Writes a sentence to the node's log. */
export type Warn = (kind: WarningKind, what: string) => void;
