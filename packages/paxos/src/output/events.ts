import type { Ballot } from "../ballot.ts";
import type { Message } from "../message.ts";
import type { HeardPeer } from "../acceptor/record.ts";

/**
 * Why the engine ignored a message. `not asked for`: this node did not request it, or no longer
 * needs it. `gap`: an entry of a lower slot is missing. `contradiction`: an entry that another node
 * reports as chosen differs from this node's own vote.
 */
export type IgnoreReason =
  | "stale ballot"
  | "not a voter"
  | "old disk"
  | "not asked for"
  | "already known"
  | "gap"
  | "lease granted"
  | "contradiction"
  | "malformed";

/** Something that happened in an engine, for logs, metrics and tests. */
export type EngineEvent =
  | { readonly kind: "leader-changed"; readonly leader: number; readonly ballot: Ballot }
  | { readonly kind: "ballot-raised"; readonly ballot: Ballot }
  | { readonly kind: "opened"; readonly ballot: Ballot; readonly slot: number }
  | { readonly kind: "resigned"; readonly ballot: Ballot; readonly why: string }
  | { readonly kind: "members-changed"; readonly slot: number; readonly floor: Ballot }
  | { readonly kind: "read-confirmed"; readonly token: number; readonly bound: number }
  | { readonly kind: "change-given-up"; readonly node: number; readonly why: string }
  | { readonly kind: "removed"; readonly slot: number }
  /** The leader has a new request for the arbiter (see `StandbyProgress.mark`). */
  | { readonly kind: "mark-requested"; readonly isInSync: boolean }
  | { readonly kind: "fell-back" }
  /**
   * A message came from a process whose disk is an old copy. This node had heard of write unit
   * number `heard.unit` on this disk. But when the process started, the last write unit on its disk
   * had a lower number. The host must notify the process (`heard.life`). The process then stops,
   * and marks its disk as an old copy (rule 14).
   */
  | { readonly kind: "old-copy"; readonly heard: HeardPeer }
  | { readonly kind: "ignored"; readonly from: number; readonly message: Message["kind"]; readonly why: IgnoreReason };
