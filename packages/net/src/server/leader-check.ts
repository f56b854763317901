import type { QuorateError } from "@quorate/base";
import type { Counters } from "../counters.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { GroupLeaders } from "./group-leaders.ts";
import type { ServedReplica } from "./port-context.ts";

/**
 * No state machine has this name, so a linearizable read from it always fails. The error is
 * `UNKNOWN_MACHINE` if a leader has confirmed the read, and a different one otherwise.
 */
export const NO_MACHINE = "";

/** In this group, the check is a read. See `LeaderCheck`. */
const PROBED_GROUP = 1;

/**
 * Finds out whether the replica would answer a linearizable read now.
 *
 * @param done - called with null if so, otherwise with the error of such a read.
 */
export function probeRead(replica: Pick<ServedReplica, "read">, done: (error: QuorateError | null) => void): void {
  replica.read("linearizable", 0, NO_MACHINE, new Uint8Array(0), (error) =>
    done(error === null || error.code === "UNKNOWN_MACHINE" ? null : error),
  );
}

/**
 * Ends the watches of a group if this node has lost contact with its leader, for example because
 * the node was cut off or removed. The watches would then get no more events. The clients start
 * them again on other nodes.
 *
 * A watch ends only if two checks in a row find no leader, because a single failure may be due to
 * an election.
 *
 * In the main group, a check is a linearizable read, because only a leader can confirm such a read.
 * In keyed groups, a check only asks the local replica which node leads, and whether this node still
 * hears from a leader of the group. A read each second would prevent that these groups become idle.
 */
export class LeaderCheck {
  readonly #replica: (group: number) => ServedReplica | null;
  readonly #leaders: GroupLeaders;
  readonly #connections: ReadonlyMap<ClientConnection, unknown>;
  readonly #counters: Counters;
  #isProbing = false;
  /** The number of consecutive checks that found no leader, by group. */
  readonly #checksWithoutLeader = new Map<number, number>();

  constructor(
    replica: (group: number) => ServedReplica | null,
    leaders: GroupLeaders,
    connections: ReadonlyMap<ClientConnection, unknown>,
    counters: Counters,
  ) {
    this.#replica = replica;
    this.#leaders = leaders;
    this.#connections = connections;
    this.#counters = counters;
  }

  /**
   * Checks each group that has watches. If this check and the previous one find no leader, ends the
   * watches of the group that started at `nowMs` or before.
   *
   * @param nowMs - the present time, in milliseconds.
   */
  run(nowMs: number): void {
    const groups = new Set<number>();
    for (const connection of this.#connections.keys()) connection.addWatchedGroups(groups);
    for (const group of groups) {
      const replica = this.#replica(group);
      if (replica === null) continue;
      if (group === PROBED_GROUP) this.#probe(replica, nowMs);
      else this.#count(group, replica.status().leader !== 0 && this.#leaders.leaderOf(group) !== 0, nowMs);
    }
  }

  #probe(replica: ServedReplica, nowMs: number): void {
    if (this.#isProbing) return;
    this.#isProbing = true;
    probeRead(replica, (error) => {
      this.#isProbing = false;
      this.#count(PROBED_GROUP, error?.code !== "NO_LEADER", nowMs);
    });
  }

  #count(group: number, hasLeader: boolean, nowMs: number): void {
    if (hasLeader) return void this.#checksWithoutLeader.delete(group);
    const checks = (this.#checksWithoutLeader.get(group) ?? 0) + 1;
    this.#checksWithoutLeader.set(group, checks);
    if (checks < 2) return;
    this.#counters.add("watches-ended-without-leader");
    for (const connection of this.#connections.keys()) connection.endWatches(group, nowMs);
  }
}
