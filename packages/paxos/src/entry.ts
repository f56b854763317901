import type { Ballot } from "./ballot.ts";

/**
 * The kind of an entry. `batch`: commands for the state machines; `noop`: nothing; `members`: a
 * membership change.
 */
export type EntryKind = "batch" | "noop" | "members";

/**
 * The content of one slot, as one acceptor voted for it. Entries are immutable. Their bytes are
 * stored and forwarded unchanged.
 */
export interface Entry {
  /** Position in the log, from 1. */
  readonly slot: number;
  /**
   * The ballot in which this vote was cast. If this node did not vote, but learned the entry from
   * another node, this is the ballot that the entry had at that node (rule 1).
   */
  readonly ballot: Ballot;
  /**
   * The ballot that first proposed this entry. It stays the same when a later leader proposes the
   * entry again (rule 9).
   */
  readonly origin: Ballot;
  /**
   * Whether every lower slot was already known to be chosen when this entry was first proposed.
   * Like `origin`, this never changes (rule 9).
   */
  readonly anchored: boolean;
  readonly kind: EntryKind;
  /**
   * For a batch: its encoded commands, which the engine does not read. For a membership change: the
   * result of `encodeMembers`. For a no-op: empty.
   */
  readonly bytes: Uint8Array;
}

/** The bytes of a no-op. */
export const NO_BYTES: Uint8Array = new Uint8Array(0);

/** The approximate memory of an entry besides its payload. Limits of memory must count it: most payloads are far smaller. */
export const ENTRY_OVERHEAD_BYTES = 500;

/**
 * Two facts about one slot. They decide whether the entry of the next slot takes effect. An entry
 * takes effect only if the entries before it are those that its first proposer expected. This is
 * called primary order (rule 9). Snapshots contain these facts about their last slot.
 */
export interface OrderState {
  /** The origin of the entry in that slot. */
  readonly origin: Ballot;
  /** Whether the entry in that slot took effect. A no-op never does. */
  readonly tookEffect: boolean;
}

/** The order state before the first slot. */
export const FIRST_ORDER_STATE: OrderState = { origin: 0, tookEffect: false };

/**
 * Whether `entry` takes effect. `preceding` describes the slot before it. A no-op never takes
 * effect. A batch or membership change takes effect in two cases:
 *
 * - It is anchored: when it was first proposed, all lower slots were known to be chosen.
 * - The preceding entry took effect and has the same origin: the same ballot first proposed both.
 *
 * A batch that does not take effect is void: it stays in the log, but no replica applies it.
 *
 * Source: rule 9; F. Junqueira, B. Reed, M. Serafini, *Zab*, section III (primary order).
 */
export function takesEffect(preceding: OrderState, entry: Pick<Entry, "kind" | "origin" | "anchored">): boolean {
  if (entry.kind === "noop") return false;
  return entry.anchored || (preceding.tookEffect && preceding.origin === entry.origin);
}

/** Returns the order state after `entry`. `preceding` is the order state of the preceding slot. */
export function orderStateAfter(preceding: OrderState, entry: Pick<Entry, "kind" | "origin" | "anchored">): OrderState {
  return { origin: entry.origin, tookEffect: takesEffect(preceding, entry) };
}
