/**
 * All kinds of fault, from the least to the most harmful. When fast-check shrinks a schedule of
 * `arbitrarySchedule`, it tries to replace each kind by the first kind of this list.
 */
export const FAULT_KINDS = [
  "delay",
  "slow-link",
  "duplicate",
  "reorder",
  "loss",
  "flap",
  "corrupt-frames",
  "disk-stall",
  "disk-full",
  "shortage",
  "disk-error",
  "wall-jump",
  "clock-drift",
  "starve",
  "pause",
  "sleep",
  "client-clock-steps",
  "client-slow",
  "client-starved",
  "client-stop",
  "client-cut",
  "client-deaf",
  "client-mute",
  "client-reset",
  "client-denied",
  "client-burst",
  "client-watches",
  "client-large",
  "strangers",
  "client-death",
  "transfer",
  "step-down",
  "one-way",
  "partial",
  "isolate",
  "split",
  "kill",
  "upgrade",
  "power-loss",
  "file-crash",
  "leader-cut-off",
  "leader-crash",
  "leader-storm",
  "leader-outrun",
  "blackout",
  "members-add",
  "members-remove",
  "members-replace",
  "members-many",
  "leader-removed",
  "members-crash",
  "members-mistake",
  "read-error",
  "bit-rot",
  "misdirected-write",
  "lost-write",
  "old-copy",
  "wipe",
  "members-return",
  "candidate-removed",
  "short-stack",
  "impure-machine",
  "at-moment",
  "reconfigure",
  "leader-duel",
  "newcomer-removed",
  "leader-overtaken",
  "leader-reelected",
  "old-frames",
  "relay-deaf",
  "late-step",
  "late-reply",
  "repeated-step",
  "unknown-step",
  "workload",
  "site",
  "time-jump",
  "final-error",
  "session-end",
  "row-read-stall",
  "row-read-error",
  "row-rot",
] as const;

/** One of the {@link FAULT_KINDS}. */
export type FaultKind = (typeof FAULT_KINDS)[number];

/** The kinds that only scenarios have. The faults `workload` and `site` are defined by their parts. */
export const SCENARIO_KINDS: readonly FaultKind[] = FAULT_KINDS.slice(FAULT_KINDS.indexOf("late-step"));

/** The kinds that only scenarios with data on disk have. */
export const ROW_KINDS: readonly FaultKind[] = FAULT_KINDS.slice(FAULT_KINDS.indexOf("row-read-stall"));

/** The kinds that can strike in any cluster. The others need the operators, machines or clients of one kind of run. */
export const FAULT_FAMILIES: Readonly<
  Record<"network" | "crash" | "disk" | "clock" | "operator", readonly FaultKind[]>
> = {
  network: [
    ...(["delay", "slow-link", "duplicate", "reorder", "loss", "flap", "corrupt-frames", "old-frames"] as const),
    ...([
      "one-way",
      "partial",
      "isolate",
      "split",
      "relay-deaf",
      "leader-cut-off",
      "leader-storm",
      "leader-outrun",
    ] as const),
    ...(["leader-duel", "leader-overtaken", "leader-reelected"] as const),
    ...(["client-slow", "client-cut", "client-deaf", "client-mute", "client-reset"] as const),
    ...(["late-step", "late-reply", "repeated-step", "unknown-step", "final-error"] as const),
  ],
  crash: [
    ...(["kill", "power-loss", "file-crash", "leader-crash", "blackout", "pause", "starve"] as const),
    ...(["client-stop", "client-starved", "client-death"] as const),
  ],
  disk: [
    ...(["disk-stall", "disk-full", "shortage", "disk-error"] as const),
    ...(["read-error", "bit-rot", "misdirected-write", "lost-write", "old-copy", "wipe"] as const),
  ],
  clock: ["wall-jump", "clock-drift", "sleep", "client-clock-steps", "time-jump"],
  operator: ["transfer", "step-down", "upgrade", "session-end", "client-denied"],
};

/**
 * One fault of a schedule, as plain data.
 *
 * Faults of all kinds have the same fields. The targets are numbers, taken modulo the number of
 * nodes or clients. So a schedule stays valid if faults, nodes or clients are removed.
 */
export interface Fault {
  readonly kind: FaultKind;
  /** True time since the start of the previous fault, in milliseconds. */
  readonly gapMs: number;
  /** Duration in milliseconds. */
  readonly forMs: number;
  /**
   * The target: index of a node or of a client. One in four faults that target a node hits the
   * current leader instead, see {@link hitsLeader}.
   */
  readonly node: number;
  /** The other end of a link: index of another node. */
  readonly peer: number;
  /**
   * Random bits for all other choices, such as the sides of a partition or the sectors that are
   * lost.
   */
  readonly randomBits: number;
  /**
   * A step of a protocol, such as `decide`. The fault then waits for the next one, and hits the node and the group that
   * take it. By default, it strikes at once.
   */
  readonly step?: string;
}

/** Maximum value of `node` and `peer` in a {@link Fault}. */
export const FAULT_NODE_MAX = 1023;

/**
 * Whether a fault that targets a node hits the current leader, if there is one. The highest quarter
 * of the values of `node` stands for the leader, because failures of leaders matter most.
 */
export function hitsLeader({ node }: Pick<Fault, "node">): boolean {
  return node >= (3 * (FAULT_NODE_MAX + 1)) / 4;
}
