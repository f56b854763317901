import { encodeTimelineBatch, type TimelineStart } from "@quorate/machine";
import type { Engine, KnownMembers, LogEnd, Members } from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import type { Announcement, FormedMember, TimelineName } from "../transport/transport.ts";

/** The timeline of a data folder, as its identity stores it (docs/internals/protocol-standby.md). */
export interface Timeline extends TimelineName {
  /** How the groups begin in this timeline; null while it is not open, and on nodes that joined later. */
  readonly takeover: {
    readonly start: TimelineStart;
    /**
     * The last members of the main group, who may rejoin (standby rule 66). Missing in stored timelines whose members may have run a release that
     * does not remember forced fall-backs.
     */
    readonly oldMembers?: { readonly timeline: number; readonly nodes: readonly number[] };
    /** The voters of each group that began before this timeline, but that no participant knew. */
    readonly participants: readonly FormedMember[];
    /** See `Takeover`. */
    readonly groups: readonly {
      readonly group: number;
      readonly voters: readonly FormedMember[];
      readonly end: LogEnd | null;
      /** See `TimelineStart.lacksStandby`. */
      readonly lacksStandby?: boolean;
      /**
       * Set if no replica has survived, but some participants have left the group. Their logs cannot go back, so
       * all voters begin with an empty state after this slot.
       */
      readonly emptyAt?: number;
    }[];
  } | null;
  /** What the program needs to continue the failover after a restart. The host does not read it. */
  readonly notes: string;
}

/** The timeline of a cluster that has had no failover. */
export const FIRST_TIMELINE: Timeline = { number: 0, id: 0, isOpen: true, takeover: null, notes: "" };

/** What a replica has, for the verdict on a failover. */
export interface ReplicaHoldings extends Omit<KnownMembers, "isDurable"> {
  readonly group: number;
  /** The last revision that the replica has applied. */
  readonly revision: number;
  /** Whether all this is on disk, and can change only by a message of a peer. */
  readonly isSettled: boolean;
}

/** The part of a host that a failover needs. */
export interface Timelines {
  /** Changes only once the new value is durable. */
  readonly current: Timeline;
  /** The same on all nodes that belong to one cluster. A restored cluster has another one. 0 before the node has any. */
  readonly clusterId: number;
  /**
   * Stores `timeline`, and then obeys it. The node ignores the nodes of all other timelines. Its
   * replicas pause until the timeline is open, and then elect leaders. Only one call may run at a time.
   */
  enter(timeline: Timeline, done: Done): void;
  /** Stops the node for good, because `peer` has opened the timeline `number` without it, or else the arbiter has recorded that. */
  yieldTo(number: number, peer?: number): void;
  /** Announces this for as long as the node stays in its present timeline. */
  invite?(invitation: Announcement["invitation"]): void;
  /** Returns what each replica has; or why this node cannot take part in a failover now, for people. */
  describeReplicas(): readonly ReplicaHoldings[] | string;
  /** Returns the groups that this node has left, each with the last slot that it knew to be chosen. */
  describeLeft(): readonly { readonly group: number; readonly slot: number }[];
}

export function isSameTimeline(one: Pick<TimelineName, "number" | "id">, other: typeof one): boolean {
  return one.number === other.number && one.id === other.id;
}

/** See `emptyAt` in `Timeline`; 0 if it is not set. */
export function findEmptyStart({ takeover }: Timeline, group: number): number {
  return takeover?.groups.find((each) => each.group === group)?.emptyAt ?? 0;
}

/** Whether a failover with a loss has replaced these members. */
export function areMembersLost({ number, takeover }: Timeline, { timeline = 0 }: Members): boolean {
  return takeover?.start.isLossy === true && timeline < number;
}

/** Pauses the engine of `group`, or lets it continue, as `timeline` demands. */
export function obey(engine: Engine, group: number, { number, isOpen, takeover }: Timeline): void {
  if (!isOpen) return engine.pause();
  const plan = takeover?.groups.find((each) => each.group === group);
  const lacksStandby = plan === undefined || plan.lacksStandby === true;
  engine.takeOver({
    // A node that joined later is no voter in any membership of an older timeline.
    timeline: takeover === null ? 0 : number,
    voters: (plan?.voters ?? takeover?.participants ?? []).map((disk) => ({ ...disk, zone: 0 })),
    end: plan?.end ?? null,
    firstBatch:
      takeover === null ? new Uint8Array(0) : encodeTimelineBatch(number, { ...takeover.start, lacksStandby }),
  });
}
