import type { Clock } from "@quorate/base";
import type { Host, Replica, ReplicaState, SnapshotProgress } from "@quorate/log";
import type { SupportedMachine } from "@quorate/machine";
import { REPAIR_AFTER_MS } from "../limits.ts";
import { type GroupReport, NO_MEMBERSHIP, type NodeReport } from "../view.ts";
import { CommandRates } from "./command-rates.ts";
import { SpaceShortage } from "./space-shortage.ts";

/** Options of {@link NodeReporter}. */
export interface NodeReporterOptions {
  readonly clock: Clock;
  readonly host: Pick<Host, "status">;
  /** Returns the open replicas of this node. */
  readonly replicas: () => Iterable<Pick<Replica, "state" | "estimateBytes">>;
  /** The state machines that this program supports, also those of groups that are not open here. */
  readonly machines: readonly SupportedMachine[];
  /**
   * After a snapshot did not fit on the disk, the node reports a full disk for this many
   * milliseconds. So it does not get the same replica again at once. The default is that of
   * `View.repairAfterMs`.
   */
  readonly repairAfterMs?: number;
}

/**
 * Creates the reports of one node. Reads only values in memory, so it does not wake idle groups.
 */
export class NodeReporter {
  readonly #options: NodeReporterOptions;
  readonly #spaceShortage: SpaceShortage;
  readonly #startedMs: number;
  readonly #rates = new CommandRates();

  constructor(options: NodeReporterOptions) {
    this.#options = options;
    this.#spaceShortage = new SpaceShortage(options.repairAfterMs ?? REPAIR_AFTER_MS);
    this.#startedMs = options.clock.nowMs();
  }

  report(): NodeReport {
    const { clock, host, replicas, machines } = this.#options;
    const status = host.status();
    const { node, incarnation, life, votesInNewGroups, silences, fetching, arriving } = status;
    const nowMs = clock.nowMs();
    const allStates = [...replicas()].map((replica) => {
      const state = replica.state();
      return { ...state, bytes: replica.estimateBytes?.() ?? state.snapshotBytes };
    });
    const states = allStates.filter(({ error }) => error === null);
    const stopped = allStates.filter(({ error }) => error !== null);
    const rates = this.#rates.measure(
      nowMs,
      new Map(states.map(({ group, commandsApplied }) => [group, commandsApplied])),
    );
    // A passing shortage must move neither replicas nor leaders.
    const isFull = status.diskShortage?.isPassing === false || status.memoryFull;
    const snapshots = new Map(arriving.map((snapshot) => [snapshot.group, snapshot]));
    return {
      node,
      incarnation,
      life,
      upMs: Math.round(nowMs - this.#startedMs),
      silences: silences.map((silence) => ({ node: silence.node, silentMs: Math.round(silence.silentMs) })),
      diskFull: this.#spaceShortage.lasts(nowMs, nowMs - status.noSpaceAgeMs) || isFull,
      hasLostPromises: !votesInNewGroups,
      machines,
      groups: [
        ...states.map((state) => reportReplica(state, rates.get(state.group)!, snapshots.get(state.group))),
        ...fetching.map((group) => reportWithoutState(group, "fetching", snapshots.get(group))),
        ...stopped.map(({ group }) => reportWithoutState(group, "stopped", undefined)),
      ],
    };
  }
}

function reportReplica(
  state: ReplicaState & Pick<GroupReport, "bytes">,
  commandsPerSecond: number,
  snapshot: SnapshotProgress | undefined,
): GroupReport {
  const { group, role, leadingMs, membership, membershipMs, durableTo, appliedTo, versions, bytes, damage } = state;
  // If a transfer stops, the replica may get the same slots from the log of a peer.
  const isNeeded = snapshot !== undefined && snapshot.slot > appliedTo;
  return {
    group,
    role,
    leadingMs: Math.round(leadingMs),
    membership,
    membershipMs: Math.round(membershipMs),
    chosenTo: durableTo,
    versions: [...versions],
    bytes,
    commandsPerSecond,
    arriving: progressOf(isNeeded ? snapshot : undefined),
    canVote: !damage.abstains,
  };
}

function reportWithoutState(
  group: number,
  role: "fetching" | "stopped",
  snapshot: SnapshotProgress | undefined,
): GroupReport {
  return {
    group,
    role,
    leadingMs: 0,
    membership: NO_MEMBERSHIP,
    membershipMs: 0,
    chosenTo: 0,
    versions: [],
    bytes: 0,
    commandsPerSecond: 0,
    arriving: progressOf(snapshot),
    canVote: true,
  };
}

function progressOf(snapshot: SnapshotProgress | undefined): GroupReport["arriving"] {
  return snapshot === undefined ? [0, 0] : [snapshot.receivedBytes, snapshot.totalBytes];
}
