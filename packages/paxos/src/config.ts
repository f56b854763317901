/** Limits of one engine. They bound the length of its queues, messages and loops. */
export interface EngineLimits {
  /**
   * Maximum number of slots that are proposed and not yet chosen. The default is 256. With a higher
   * limit, a new leader takes longer to recover. With a lower limit, the round-trip time of the
   * network limits the throughput.
   *
   * If the end of the log is damaged, recovery assumes that at most four times this many slots are
   * lost there. So do not lower this limit while the log still has entries that were written under
   * a higher limit.
   */
  readonly windowSlots: number;
  /**
   * Maximum number of bytes that are proposed and not yet chosen. If a batch would exceed it,
   * `propose` returns `overloaded`. If no other entry is in flight, a batch of any size is
   * accepted. The default is 16 MiB.
   */
  readonly windowBytesMax: number;
  /** Maximum number of entries in one `accept`, `promise` or `learn` message. The default is 64. */
  readonly messageEntriesMax: number;
  /**
   * Maximum payload of one `accept`, `promise` or `learn` message, in bytes. A larger entry is sent
   * in a message of its own. The default is 1 MiB.
   */
  readonly messageBytesMax: number;
  /**
   * Maximum number of reads that wait until the leader has confirmed that it still leads. Reads
   * beyond this limit are refused. The default is 65,536.
   */
  readonly readsMax: number;
}

/**
 * Returns the maximum number of slots by which an entry may be ahead of the last slot that a node
 * knows to be chosen. The node does not accept entries of higher slots. If an entry arrives before
 * the entry of a lower slot, the node buffers it.
 */
export function slotsAheadMax(limits: Pick<EngineLimits, "windowSlots">): number {
  return limits.windowSlots * 4;
}

/**
 * The configuration of one engine. The same configuration and the same inputs give the same
 * outputs, byte for byte.
 */
export interface EngineConfig {
  /** This node's id, 1 … 1023. */
  readonly self: number;
  /** The number that identifies this node's disk (see `Member.incarnation`). */
  readonly incarnation: number;
  /**
   * Random id of this process, new at each start. It distinguishes replies to this process from
   * replies to an earlier one (rule 18).
   */
  readonly life: number;
  /** Seed for the random part of election timeouts, and of the pauses between two campaigns. */
  readonly seed: number;
  /**
   * Election timeout in milliseconds. The default is 300. If a node hears nothing from the leader
   * for this long, it may start an election. If a leader hears nothing from a quorum for this long,
   * it resigns. While messages arrive late, the timeout grows by itself to up to eight times this
   * value.
   */
  readonly electionTimeoutMs: number;
  /**
   * Interval between heartbeats in milliseconds. The default is 50. It must be at most a third of
   * the election timeout.
   */
  readonly heartbeatMs: number;
  /**
   * The disk counts as stalled if records wait for it, and none has become durable for this many
   * milliseconds. The default is 1,000. If recent writes were slow, the limit is four times the time of
   * the slowest one, up to 30 seconds. A leader with a stalled disk resigns, and a follower with a
   * stalled disk supports no candidate.
   */
  readonly diskStallMs: number;
  /**
   * Maximum error in the speed of any node's clock, as a fraction. The default is 0.02: a clock may
   * run up to 2 % too fast or too slow. Leases rely on this limit (ρ in rule 19). For sessions,
   * clients have an option with the same name (rule 25).
   */
  readonly drift: number;
  /**
   * Election priority, 0 … 7. A node with a higher priority waits for a shorter time before it
   * starts an election. The default is 0.
   */
  readonly priority: number;
  /**
   * Whether this engine was started only because a member addressed this node. If no leader does so
   * again, the engine finds out whether it is a member, and reports `removed` if it is not. By
   * default, a node that has never been a member waits to be added.
   */
  readonly isPresumedMember?: boolean;
  readonly limits: EngineLimits;
}

/** Default configuration. `windowSlots` was chosen by measurement (see docs/internals/protocol-paxos.md). */
export const ENGINE_DEFAULTS: Omit<EngineConfig, "self" | "incarnation" | "life" | "seed"> = {
  electionTimeoutMs: 300,
  heartbeatMs: 50,
  diskStallMs: 1_000,
  drift: 0.02,
  priority: 0,
  limits: {
    windowSlots: 256,
    windowBytesMax: 16 * 1024 * 1024,
    messageEntriesMax: 64,
    messageBytesMax: 1024 * 1024,
    readsMax: 65_536,
  },
};

/** @throws RangeError with the code `BAD_OPTION` for a field that the engine would ignore. */
export function refuseUnknownSettings(config: EngineConfig): void {
  const refuseOthers = (given: object, known: readonly string[]): void => {
    const unknown = Object.keys(given).find((name) => !known.includes(name));
    if (unknown === undefined) return;
    const message = `createEngine: the setting "${unknown}" is unknown. Known are ${known.join(", ")}.`;
    throw Object.assign(new RangeError(message), { code: "BAD_OPTION" });
  };
  refuseOthers(config, ["self", "incarnation", "life", "seed", "isPresumedMember", ...Object.keys(ENGINE_DEFAULTS)]);
  refuseOthers(config.limits, Object.keys(ENGINE_DEFAULTS.limits));
}
