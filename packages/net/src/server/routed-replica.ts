import { type Clock, type Code, detailWithRefusal, Knob, QuorateError, type RequestId } from "@quorate/base";
import type { ClientFrame, ErrorFrame, Link, ResponseHandler, Route, ServerFrame } from "@quorate/client";
import type { Done, LeaseHolder, RunDone, SnapshotChunk } from "@quorate/log";
import { type BatchCommand, isUrgent, Reader, type ReadLevel, type Reply } from "@quorate/machine";
import type { Counters } from "../counters.ts";
import type { NodeLink } from "./node-link.ts";
import type { ServedReplica, ServedWatcher } from "./port-context.ts";
import type { RelayedEvents } from "./relayed-events.ts";
import { RELAYED_WINDOW_BYTES, RelayedWatch } from "./relayed-watch.ts";

/** The data and functions that a {@link RoutedReplica} gets from its `RequestRouter`. */
export interface RoutingContext {
  /** The id of this node. */
  readonly node: number;
  readonly clock: Clock;
  /** Returns the connection to another node. */
  linkTo(node: number): NodeLink;
  /** Bytes that wait to be sent to another node. */
  queuedBytes(node: number): number;
  readonly counters: Counters;
  readonly relayedEvents: RelayedEvents;
}

/**
 * While more than this many bytes wait to be sent to the leader, new requests are refused. This is
 * more than the entries and snapshots that a lagging node gets may occupy (`supplyQueuedBytesMax` in
 * the log). Otherwise, clients could not use this node until the other one has caught up.
 */
const QUEUED_BYTES_MAX = new Knob("relays.queuedBytesMax", 8 * 1024 * 1024);

/**
 * Maximum total size, in bytes, of the calls and reads that wait for a reply from one node. This
 * limit is needed because many requests may arrive in one turn, before `QUEUED_BYTES_MAX` takes
 * effect.
 */
const UNANSWERED_BYTES_MAX = new Knob("relays.unansweredBytesMax", 4 * 1024 * 1024);

/**
 * A request or watch that this node passes on. It waits for a connection to the leader, or for a
 * reply.
 */
interface PendingForward {
  /** Must be called if the other node no longer leads. The client then sends the request again. */
  end(why: string): void;
}

/**
 * Wraps this node's replica of a group, for clients that allow this node to pass their requests on.
 * Calls go to the leader. Reads and watches go there only if this replica cannot serve them.
 *
 * This class sends each call to the leader at most once, and answers with the outcome of this one
 * copy. If it sent a second copy, the first one might be refused and the second one applied. The
 * client might then wrongly report that the call was not applied (rule 24).
 */
export class RoutedReplica implements ServedReplica {
  readonly #replica: ServedReplica;
  readonly #route: Route;
  readonly #context: RoutingContext;
  /**
   * The id of the leader, if another node leads. 0 if this node leads, or if no leader is known.
   */
  #otherLeader = 0;
  readonly #pendingForwards = new Set<PendingForward>();

  constructor(replica: ServedReplica, group: number, context: RoutingContext) {
    this.#replica = replica;
    // A node that receives a request with this route must answer it itself, or refuse it if it no
    // longer leads.
    this.#route = { group, passOn: false };
    this.#context = context;
    this.#handleLeaderChange(replica.status().leader);
    replica.followLeader((leader) => this.#handleLeaderChange(leader));
  }

  submit(request: RequestId, releasedTo: number, machine: string, command: Uint8Array, done: Done<Reply>): void {
    if (this.#otherLeader === 0) return this.#replica.submit(request, releasedTo, machine, command, done);
    const call = { kind: "call", ...request, releasedTo, machine, command } as const;
    // The bulk data of other clients must not keep out a renewal.
    this.#passRequest(
      isUrgent(machine, command) ? 0 : command.length,
      request,
      (id) => ({ ...call, ...this.#route, id }),
      done,
    );
  }

  /** A relayed run is found again by the leader. */
  submitRun(calls: readonly BatchCommand[], done: RunDone): boolean {
    return this.#otherLeader === 0 && this.#replica.submitRun?.(calls, done) === true;
  }

  read(level: ReadLevel, minRevision: number, machine: string, query: Uint8Array, done: Done<Reply>): void {
    this.#replica.read(level, minRevision, machine, query, (error, reply) => {
      if (!this.#canLeaderServe(error)) return done(error, reply);
      const read = { kind: "read", level, minRevision, machine, query } as const;
      this.#passRequest(query.length, null, (id) => ({ ...read, ...this.#route, id }), done, Reader.of(query));
    });
  }

  watch(minRevision: number, machine: string, request: Uint8Array, wake: () => void, done: Done<ServedWatcher>): void {
    this.#replica.watch(minRevision, machine, request, wake, (error, watcher) => {
      if (!this.#canLeaderServe(error)) return done(error, watcher);
      this.#useLeader(done, (link) => {
        const { relayedEvents } = this.#context;
        const watch = new RelayedWatch(link, relayedEvents, wake, (ended) => this.#pendingForwards.delete(ended));
        const windowBytes = RELAYED_WINDOW_BYTES.value;
        const start = { kind: "watch", minRevision, windowBytes, machine, request } as const;
        watch.setId(link.ask((id) => ({ ...start, ...this.#route, id }), watch));
        this.#pendingForwards.add(watch);
        done(null, watch);
      });
    });
  }

  snapshot(slot: number, position: number, minRevision: number, done: Done<SnapshotChunk>, holder?: LeaseHolder): void {
    this.#replica.snapshot(slot, position, minRevision, done, holder);
  }

  activate(force: boolean, done: Done): void {
    this.#replica.activate(force, done);
  }

  status(): { readonly revision: number; readonly leader: number } {
    return this.#replica.status();
  }

  followLeader(changed: (leader: number) => void): void {
    this.#replica.followLeader(changed);
  }

  /**
   * Records the new leader, and ends all requests and watches that were passed on to the old one,
   * which may have failed. The clients then send them again immediately. Otherwise, they would wait
   * until the connection to the old leader had timed out.
   *
   * The connection stays open, because the old leader may still lead other groups.
   */
  #handleLeaderChange(leader: number): void {
    const oldLeader = this.#otherLeader;
    this.#otherLeader = leader === this.#context.node ? 0 : leader;
    if (oldLeader === this.#otherLeader) return;
    for (const each of [...this.#pendingForwards])
      each.end(`node ${oldLeader} no longer leads group ${this.#route.group}`);
  }

  /**
   * Returns whether the leader may be able to serve a read or a watch that this replica refused.
   * This replica may have refused it because it lags, or because it was removed from the group.
   */
  #canLeaderServe(error: QuorateError | null): boolean {
    return this.#otherLeader !== 0 && (error?.code === "TOO_STALE" || error?.code === "NO_LEADER");
  }

  /**
   * Passes a call or a read on to the leader.
   *
   * @param request - the id of a call; null for a read.
   */
  #passRequest(
    bytes: number,
    request: RequestId | null,
    createFrame: (id: number) => ClientFrame,
    done: Done<Reply>,
    reader?: Reader,
  ): void {
    const leader = this.#context.linkTo(this.#otherLeader);
    if (bytes > 0 && leader.unansweredBytes > 0 && leader.unansweredBytes + bytes > UNANSWERED_BYTES_MAX.value) {
      return this.#refuse("OVERLOADED", "too many requests wait for replies", done);
    }
    leader.unansweredBytes += bytes;
    const finishRequest: Done<Reply> = (error, reply) => {
      leader.unansweredBytes -= bytes;
      done(error, reply);
    };
    this.#useLeader(finishRequest, (link) => {
      const forwarded = new ForwardedRequest(request, this.#context.node, link, (error, reply) => {
        this.#pendingForwards.delete(forwarded);
        finishRequest(error, reply);
      });
      this.#pendingForwards.add(forwarded);
      forwarded.send(createFrame);
      reader?.onGiveUp(() => {
        if (this.#pendingForwards.has(forwarded)) forwarded.end("the client has given up");
      });
    });
  }

  /** Calls `send` with the connection to the leader, or refuses the request. */
  #useLeader<T>(done: Done<T>, send: (link: Link) => void): void {
    const { linkTo, queuedBytes, counters } = this.#context;
    const leader = this.#otherLeader;
    if (queuedBytes(leader) > QUEUED_BYTES_MAX.value) {
      return this.#refuse("OVERLOADED", "too many bytes wait to be sent", done);
    }
    const waiting: PendingForward = {
      end: (why) => {
        this.#pendingForwards.delete(waiting);
        this.#refuse("NO_LEADER", why, done);
      },
    };
    this.#pendingForwards.add(waiting);
    linkTo(leader).whenOpen((link) => {
      // If the leader has changed meanwhile, the request was refused already.
      if (!this.#pendingForwards.delete(waiting)) return;
      if (link === null) return this.#refuse("NO_LEADER", "it does not answer", done);
      counters.add("requests-passed-on");
      send(link);
    });
  }

  #refuse<T>(code: Code, why: string, done: Done<T>): void {
    const { node } = this.#context;
    const leader = this.#otherLeader;
    const message = `node ${node} cannot pass a request on to the leader of group ${this.#route.group}: ${why}`;
    const error = new QuorateError(code, message, { outcome: "not-applied", detail: { leader } });
    // At once, or a smaller call from the same message could overtake this one (see `RefusalFences`).
    done(error, undefined as never);
  }
}

/** A call or read that was passed on and waits for its reply. */
class ForwardedRequest implements ResponseHandler, PendingForward {
  readonly #request: RequestId | null;
  readonly #node: number;
  readonly #link: Link;
  readonly #done: Done<Reply>;
  /** The id of this request on the connection to the leader. */
  #id = 0;

  /** @param request - the id of a call; null for a read. */
  constructor(request: RequestId | null, node: number, link: Link, done: Done<Reply>) {
    this.#request = request;
    this.#node = node;
    this.#link = link;
    this.#done = done;
  }

  send(createFrame: (id: number) => ClientFrame): void {
    this.#id = this.#link.ask(createFrame, this);
  }

  end(why: string): void {
    this.#link.cancel(this.#id);
    this.lost(why);
  }

  received(frame: ServerFrame, link: Link): void {
    if (frame.kind === "reply") {
      const { bytes, revision, logTimeMs } = frame;
      return this.#done(null, { bytes, revision, logTimeMs });
    }
    if (frame.kind === "error") return this.#done(decodeError(frame, this.#request), undefined as never);
    link.fail(`answered a request with a ${frame.kind}`);
    this.lost(`it answered with a ${frame.kind}`);
  }

  lost(why: string): void {
    const outcome = this.#request === null ? "not-applied" : "unknown";
    const message = `node ${this.#node} has passed the request on to the leader, and then got no answer: ${why}`;
    this.#done(new QuorateError("NO_LEADER", message, { outcome, detail: { leader: 0 } }), undefined as never);
  }
}

/**
 * Converts an error frame from another node to an error. `errorFrame` converts this error back to
 * the same frame, for the client.
 *
 * @param request - the id of a call; null for a read.
 */
function decodeError(
  { code, reason, innerReason, refusal, stop, outcome, settled, message, leader }: ErrorFrame,
  request: RequestId | null,
): QuorateError {
  // A newer release may send a code that this program does not know. Pass it on unchanged.
  const detail = settled ? { ...stop, leader, revision: 0 } : { ...stop, leader };
  return new QuorateError(code as Code, message, {
    outcome,
    detail: refusal === undefined ? detail : detailWithRefusal(detail, refusal),
    request: settled ? request : null,
    reason,
    innerReason,
  });
}
