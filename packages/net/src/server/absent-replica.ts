import { type Clock, QuorateError, type RequestId } from "@quorate/base";
import type { Done, SnapshotChunk } from "@quorate/log";
import type { ReadLevel, Reply } from "@quorate/machine";
import type { GroupLeaders } from "./group-leaders.ts";
import type { ServedReplica, ServedWatcher } from "./port-context.ts";

/** Options of an {@link AbsentReplica}. */
export interface AbsentReplicaOptions {
  readonly group: number;
  /** The id of this node. */
  readonly node: number;
  readonly leaders: GroupLeaders;
  readonly clock: Clock;
  /** See `ClientPortOptions.whyStopped`. */
  readonly whyStopped?: (group: number) => QuorateError | null;
}

/**
 * Answers requests to a group of which this node has no replica: it refuses every request, and
 * names the leader. If the client allows it, `RoutedReplica` then passes the request on to that
 * leader.
 */
export class AbsentReplica implements ServedReplica {
  readonly #options: AbsentReplicaOptions;

  constructor(options: AbsentReplicaOptions) {
    this.#options = options;
  }

  submit(_request: RequestId, _releasedTo: number, _machine: string, _command: Uint8Array, done: Done<Reply>): void {
    this.#refuse(done);
  }

  read(_level: ReadLevel, _minRevision: number, _machine: string, _query: Uint8Array, done: Done<Reply>): void {
    this.#refuse(done);
  }

  watch(_revision: number, _machine: string, _request: Uint8Array, _wake: () => void, done: Done<ServedWatcher>): void {
    this.#refuse(done);
  }

  snapshot(_slot: number, _position: number, _minRevision: number, done: Done<SnapshotChunk>): void {
    this.#refuse(done);
  }

  activate(_force: boolean, done: Done): void {
    this.#refuse(done);
  }

  status(): { readonly revision: number; readonly leader: number } {
    const { leaders, group } = this.#options;
    return { revision: 0, leader: leaders.leaderOf(group) };
  }

  followLeader(changed: (leader: number) => void): void {
    const { leaders, group } = this.#options;
    leaders.follow(group, changed);
  }

  #refuse<T>(done: Done<T>): void {
    const { group, node, clock, whyStopped } = this.#options;
    const { leader } = this.status();
    const hint = leader === 0 ? "no leader is known here; ask another node" : `ask node ${leader}`;
    const message = `node ${node} has no replica of group ${group}: ${hint}`;
    const reason = leader === 0 ? whyStopped?.(group) : null;
    const error =
      reason ?? new QuorateError("NO_LEADER", message, { outcome: "not-applied", detail: { group, leader } });
    clock.endOfTurn(() => done(error, undefined as never));
  }
}
