import { type Clock, type QuorateError, refusalOf, type RequestId, type StopDetail } from "@quorate/base";
import type { ClientFrame, ErrorFrame, MemberChange, Route, StatusFields } from "@quorate/client";
import type { Done, LeaseHolder, RunDone, SnapshotChunk } from "@quorate/log";
import type { BatchCommand, ReadLevel, Reply, Watcher } from "@quorate/machine";
import type { Counters } from "../counters.ts";
import type { OwnIdentity } from "../handshake.ts";
import type { NetLimits } from "../limits.ts";
import type { GroupLeaders } from "./group-leaders.ts";
import type { WatchPuller } from "./watch-puller.ts";

/** The part of a replica that a client port uses. `Replica` of `@quorate/log` implements it. */
export interface ServedReplica {
  submit(request: RequestId, releasedTo: number, machine: string, command: Uint8Array, done: Done<Reply>): void;
  /** See `GroupReplica.submitRun`. A wrapper that replaces `submit` must replace this too, and decline what concerns it. */
  submitRun?(calls: readonly BatchCommand[], done: RunDone): boolean;
  read(level: ReadLevel, minRevision: number, machine: string, query: Uint8Array, done: Done<Reply>): void;
  watch(minRevision: number, machine: string, request: Uint8Array, wake: () => void, done: Done<ServedWatcher>): void;
  snapshot(slot: number, position: number, minRevision: number, done: Done<SnapshotChunk>, holder?: LeaseHolder): void;
  activate(force: boolean, done: Done): void;
  /**
   * `revision`: the number of the last change that the replica has applied. `leader`: the node that
   * is believed to be the leader; 0 if none.
   */
  status(): { readonly revision: number; readonly leader: number };
  /**
   * Calls `changed` each time that the leader changes, as far as this node knows. `leader` is the
   * new leader; 0 if none is known.
   */
  followLeader(changed: (leader: number) => void): void;
}

/** The events of a watch, as a client port pulls them. */
export interface ServedWatcher extends Watcher<Uint8Array> {
  /**
   * The revision up to which all events have been pulled; 0 if it is not known yet. If this field
   * is missing, the present revision of the replica is used, once `pull` has returned an empty list.
   */
  readonly revision?: number;
}

/** Answers a request to the node itself. See `NodeRequestFrame`. */
export type AnswerNodeRequest = (
  topic: string,
  content: Uint8Array,
  done: Done<Uint8Array>,
  holder?: LeaseHolder,
) => void;

/** The parts of a client port that all its connections use. */
export interface PortContext {
  readonly self: OwnIdentity;
  readonly limits: NetLimits;
  readonly clock: Clock;
  readonly counters: Counters;
  /** Where each node serves clients, by node id. The map may change. */
  readonly endpoints: ReadonlyMap<number, string>;
  /**
   * Returns the replica that answers requests for `group`. If this node has no replica of the
   * group, returns an `AbsentReplica`. Returns null if this node does not know the group.
   *
   * @param passOn - whether the replica may pass requests on to the leader.
   */
  readonly replica: (group: number, passOn: boolean) => ServedReplica | null;
  readonly leaders: GroupLeaders;
  readonly watchPuller: WatchPuller;
  readonly status: () => StatusFields;
  readonly changeMembers: (change: MemberChange, done: Done) => void;
  readonly answerNodeRequest: AnswerNodeRequest;
  /** Must be called when a connection has ended. */
  removeConnection(connection: object): void;
}

/** Whether the log has stored an error as the final result of a request. All other errors lack the request or the revision. */
export function isSettled(error: QuorateError): boolean {
  return error.request !== null && error.detail["revision"] !== undefined;
}

/** Returns the frame that reports `error` to the client as the reply to request `id`. */
export function errorFrame(id: number, error: QuorateError, leader: number): ErrorFrame {
  const hint = error.detail["leader"];
  const { innerReason } = error;
  const refusal = refusalOf(error);
  const stop = findStop(error);
  return {
    kind: "error",
    id,
    code: error.code,
    reason: error.reason,
    outcome: error.outcome,
    settled: isSettled(error),
    message: error.message,
    leader: typeof hint === "number" ? hint : leader,
    ...(innerReason !== undefined && { innerReason }),
    ...(refusal !== null && { refusal }),
    ...(stop !== null && { stop }),
  };
}

function findStop({ code, detail: { machine, revisionFrom, revisionTo } }: QuorateError): StopDetail | null {
  if (code !== "MACHINE_STOPPED" || typeof machine !== "string") return null;
  if (typeof revisionFrom !== "number" || typeof revisionTo !== "number") return null;
  return { machine, revisionFrom, revisionTo };
}

/**
 * A client frame with a route: a request for one group, such as a call or a read. The reply has the
 * same id.
 */
export type RequestFrame = Extract<ClientFrame, Route>;
