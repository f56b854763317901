/**
 * The calls that one turn of the event loop sends to the main group. They share the work that would have the same result
 * for each: the check of the session's lease, the choice of a connection, and a ticket of the `RequestQueue`.
 *
 * 1. A call that is sent while others are in flight opens a group. A lone call never does.
 * 2. Later calls join it if the windows have capacity. Each is still a `Request` with its own number, deadline and signal.
 * 3. The group closes when the turn ends, or when a request in flight is answered, refused, lost or abandoned.
 * 4. The connection writes consecutive calls as one item (see `encodeClientFrames`).
 *
 * Invariants:
 * - A call is sent when it is made, so grouping changes no order.
 * - A closed group takes no further call. Retries are those of single requests.
 */
import type { Link } from "../connections/link.ts";
import type { Request } from "./request.ts";
import type { Session } from "./session.ts";

/** The ticket is returned when the last call has ended, so a slow machine would free the window in lumps of this size. */
const CALLS_MAX = 32;

export class CallGroup {
  readonly first: Request;
  readonly session: Session;
  readonly link: Link;
  #count = 1;

  constructor(first: Request, session: Session, link: Link) {
    this.first = first;
    this.session = session;
    this.link = link;
  }

  /** Counts `request` as a member, if it may be one. The timeout of a call decides how long its ticket may take. */
  take(request: Request): boolean {
    if (this.#count === CALLS_MAX || request.timeoutMs !== this.first.timeoutMs || !mayBeGrouped(request)) return false;
    this.#count += 1;
    return !this.session.isOver && this.link.isUsable;
  }
}

/** The calls of an origin have a window of their own, and a call that begins work may wait at the node for long. */
export function mayBeGrouped({ origin, work }: Request): boolean {
  return origin === undefined && work === undefined;
}
