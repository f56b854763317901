import type { Kv } from "@quorate/kv";
import type { Report } from "../../world/facts/catalogue.ts";

/** The context of one store operation. */
export interface StoreTurn {
  readonly store: Kv;
  readonly seen: SeenRevisions;
  /** A text that no other operation writes. */
  readonly value: string;
  readonly keyCount: number;
  /**
   * Returns the id of a random node to which the client may send requests. `what` is passed to
   * `randomBits`, whose result determines the node.
   */
  readonly anyNode: (what: number) => number;
  readonly sleep: (ms: number) => Promise<void>;
  /** Reports a result that a correct store never returns. */
  readonly report: Report;
  /**
   * Returns random bits for one decision of the client. `decision` is the number of this decision.
   * The bits of different decisions are independent.
   */
  readonly randomBits: (decision: number) => number;
}

/** The revisions that one client has seen. */
export interface SeenRevisions {
  /** The last known modification revision of each key. */
  readonly modRevisions: Map<string, number>;
  /** The highest revision that the client has seen. */
  revision: number;
}
