import type { ErrorFrame } from "../connections/dial.ts";
import type { Link } from "../connections/link.ts";

/**
 * Chooses the connections for calls and linearizable reads in one group. Only the leader of the
 * group can answer these requests.
 */
export interface CallLinks {
  /**
   * Returns the open link. Returns null if there is none now, and dials a replica if that may help.
   */
  choose(): Link | null;
  /** Returns the open links whose replicas may answer other requests, the best choice first. */
  listOpen(): readonly Link[];
  /**
   * Returns whether the replica at `link` should pass requests on to the leader if it does not
   * lead.
   */
  passesOn(link: Link): boolean;
  /**
   * Handles a refused request. The replica at `link` does not lead, or cannot serve now. Requests
   * that were sent together are refused together. These refusals count only once.
   */
  handleRefusal(link: Link, refusal: ErrorFrame): void;
  /** Handles a reply: the replica at `link` works. */
  handleReply(link: Link): void;
}
