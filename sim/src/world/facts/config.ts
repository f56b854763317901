import type { FaultKind } from "./fault.ts";

/** The name of the simulated cluster, which every disk stores. */
export const CLUSTER = "simulated";

/** The settings of the simulated world in one run. It is plain data, so that it can be saved to a file. */
export interface WorldConfig {
  /** Number of initial voters, at most 9. */
  readonly nodes: number;
  /** Kinds of fault that the schedule may contain. */
  readonly kinds: readonly FaultKind[];
  /**
   * Whether the nodes use the production transport, over simulated sockets. Otherwise they pass messages as
   * objects, which the network can also lose, repeat and reorder.
   */
  readonly wire: boolean;
  /**
   * Further limits that are far below their defaults, by names such as `log.readsMax`. A quarter of the
   * processes of nodes ignore them, so they differ between nodes and change at restarts.
   */
  readonly lowLimits?: Readonly<Record<string, number>>;
  /**
   * While faults strike, this share of the operations of all disks takes 1 to 500 ms longer, and later operations
   * overtake them. The default is 0.
   */
  readonly slowDiskShare?: number;
  /** A power loss during a write mostly waits for a write of this size, which may be torn. The default is 0. */
  readonly valueBytes?: number;
}
