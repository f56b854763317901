import type { AsyncClosable } from "@quorate/base";
import type { Caller, CallOptions } from "@quorate/machine";
import type { MemberChange } from "./connections/dial.ts";
import type { SnapshotPart, SnapshotPlace } from "./groups/endpoint-requests.ts";
import type { GroupCallers } from "./groups/group-callers.ts";
import type { EndpointStatus } from "./connections/link.ts";
import type { ReplicaReport } from "./connections/replica-report.ts";

/**
 * Sends calls, reads and watches to a cluster of replicas, and retries them. A client that was
 * declared with `await using` is closed at the end of the block.
 *
 * If `connect` has made the client, each `endpoint` may be a URL or `host:port`.
 */
export interface Client extends Caller, AsyncClosable {
  /**
   * Callers for keyed machines, whose keys are distributed over many groups. All other methods of
   * this client concern the main group, except `settle`, which works for the requests of all
   * groups.
   */
  readonly groups: GroupCallers;
  /**
   * Returns the state of the replica at one endpoint. Throws `NO_REPLICA` if the first attempt to
   * connect to it fails.
   */
  status(endpoint: string, options?: CallOptions): Promise<ReplicaReport>;
  /**
   * Brings the newest versions of all state machines into force, and resolves once they are in
   * force. By default, the leader does this automatically. `endpoint` must be the leader's address.
   *
   * @param force - whether to go ahead without voters that are down or run an older release, as
   *   long as a quorum supports the new versions. These voters cannot serve again before they run
   *   the new release.
   * @throws QuorateError `NO_LEADER`: ask another endpoint; `NOT_ACTIVE`: the message names the
   *   nodes that lack the new versions; `NO_REPLICA`.
   */
  activateVersions(endpoint: string, force: boolean, options?: CallOptions): Promise<void>;
  /**
   * Changes the members of the cluster. `endpoint` must be the leader's address. Resolves once the
   * change has begun; `status` shows which members are in force. A node must be running before it
   * is added. Usually, it gets its vote when it has caught up with the log. A node is removed once
   * each keyed group has a majority without it, and its replicas are then replaced.
   *
   * @throws QuorateError `NO_LEADER`: ask another endpoint; `BAD_OPTION`: the change is refused,
   *   and the message says why; `NO_REPLICA`.
   */
  changeMembers(endpoint: string, change: MemberChange, options?: CallOptions): Promise<void>;
  /**
   * Reads a part of a snapshot from the replica at one endpoint. For the first part, pass slot 0
   * and position 0. For each later part, pass the slot that was returned. The position is then the
   * number of bytes read so far.
   *
   * @throws QuorateError `NO_REPLICA` if the first attempt to reach the replica fails; `COMPACTED`
   * if that snapshot was deleted, so the caller must start again; `TOO_STALE` if the replica has
   * not reached `minRevision`; `DISK_FULL` if the replica has no space to create a snapshot.
   */
  snapshotPart(endpoint: string, place: SnapshotPlace, options?: CallOptions): Promise<SnapshotPart>;
  /**
   * Sends a request to a node itself, not to a state machine, and returns its answer. The request
   * is sent only once.
   *
   * @param endpoint - the address of the node; null if any node may answer.
   * @param topic - what the request is about. It defines the bytes of `content` and of the answer.
   * @throws QuorateError `BAD_COMMAND` if the node does not know the topic; `NO_REPLICA` if it does
   * not answer. If the outcome is `unknown`, the request may have had an effect.
   */
  askNode(endpoint: string | null, topic: string, content: Uint8Array, options?: CallOptions): Promise<Uint8Array>;
  /** Returns every known endpoint with the state of its connection. */
  endpoints(): readonly EndpointStatus[];
  /**
   * Closes the client. If functions run under its locks, it first aborts them, and waits up to 5 s for them.
   * Next, all open calls fail with `CLOSED`. Then the client asks the log to
   * close the session, and closes its connections. It closes its sessions
   * in other groups, too, unless they expire by themselves.
   */
  close(): Promise<void>;
}
