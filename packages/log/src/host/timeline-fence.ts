import type { QuorateError } from "@quorate/base";
import type { Sender } from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import { closed, superseded } from "../errors.ts";
import type { Announcement, PeerMessage, TimelineName } from "../transport/transport.ts";
import type { ClusterFormation } from "./cluster-formation.ts";
import type { Groups } from "./groups.ts";
import type { HostOptions } from "./host-options.ts";
import { clusterIdOf, writeIdentityInOrder } from "./identity.ts";
import type { SnapshotTransfers } from "./snapshot-transfers.ts";
import {
  findEmptyStart,
  FIRST_TIMELINE,
  isSameTimeline,
  obey,
  type ReplicaHoldings,
  type Timeline,
  type Timelines,
} from "./timeline.ts";

/** Delay before a node that joins tries again to store the timeline, for example on a full disk. */
const ADOPT_RETRY_MS = 1_000;

/** What {@link TimelineFence} needs from the host. */
export interface FenceContext extends Pick<SnapshotTransfers, "snapshotReceiver" | "missingSnapshots"> {
  readonly options: Pick<HostOptions, "id" | "disk" | "clock">;
  readonly formation: ClusterFormation;
  readonly groups: Groups;
  /** Why the host has stopped; `null` while it runs. */
  stopError(): QuorateError | null;
  /** Must announce the timeline to all peers, before the node sends them anything else. */
  announce(): void;
  /** Stops the node, and marks its folder as superseded. */
  retire(error: QuorateError): void;
}

/** Keeps the nodes of different timelines apart (standby rules 7 and 11). */
export class TimelineFence implements Timelines {
  /** Whether `admits` need not be asked: no failover is known, and the folder has data. */
  isIdle = false;
  /** Due while the timelines of the peers must be compared with that of this node. */
  dueMs: number = Infinity;
  invitation: Announcement["invitation"];
  readonly #context: FenceContext;
  readonly #peers = new Map<number, { readonly life: number; readonly timeline: TimelineName }>();
  /** Whether no group has ever had data in this folder, so that it fits any timeline. */
  #isEmpty: boolean;
  #isAdopting = false;

  constructor(context: FenceContext) {
    this.#context = context;
    this.#isEmpty = context.formation.identity.state !== "formed" && context.groups.findStored().length === 0;
    this.#update();
  }

  get current(): Timeline {
    return this.#context.formation.identity.timeline ?? FIRST_TIMELINE;
  }

  get clusterId(): number {
    return clusterIdOf(this.#context.formation.identity);
  }

  invite(invitation: Announcement["invitation"]): void {
    this.invitation = invitation;
    if (this.#context.stopError() === null) this.#context.announce();
  }

  /** A peer announces its timeline before it sends anything else in it. */
  hear({ node, life }: Sender, { timeline = FIRST_TIMELINE }: Announcement): void {
    const known = this.#peers.get(node);
    // The hello of a request to be dialled has its own connection, so later announcements can overtake it.
    if (known?.life === life && rankOf(timeline) < rankOf(known.timeline)) return;
    this.#peers.set(node, { life, timeline });
    this.#update();
  }

  /** Whether the host may handle a message. `group` is 0 for one that concerns the whole node. */
  admits(from: Sender, group: number, { kind }: PeerMessage): boolean {
    if (kind === "announcement" || kind === "forming") return true;
    const { current } = this;
    const peer = this.#peers.get(from.node);
    const timeline = peer?.life === from.life || current.number === 0 ? (peer?.timeline ?? FIRST_TIMELINE) : null;
    const isSame = timeline !== null && isSameTimeline(timeline, current);
    // The nodes agree on a failover by relayed requests. But the old controller must not reach new leaders.
    if (kind === "relay") return isSame || !current.isOpen || (timeline?.number ?? 0) >= current.number;
    if (!isSame || !current.isOpen || this.#isAdopting) return false;
    if (group !== 0 && this.#isEmpty) {
      this.#isEmpty = false;
      this.#update();
    }
    return true;
  }

  /** Adopts a newer timeline that is open, or stops the node because of it. */
  turn(): void {
    if (this.dueMs === Infinity || this.#isAdopting || !this.#context.formation.isSettled) return;
    this.dueMs = Infinity;
    const { current } = this;
    const [newest] = [...this.#peers]
      .filter(([, { timeline }]) => timeline.isOpen && !isSameTimeline(timeline, current))
      .filter(([, { timeline }]) => timeline.number + (current.isOpen ? 0 : 1) > current.number)
      .sort(([, one], [, other]) => other.timeline.number - one.timeline.number);
    if (newest === undefined) return;
    const [peer, { timeline }] = newest;
    if (this.#isEmpty && current.isOpen) this.#adopt(timeline);
    else this.#context.retire(superseded(this.#context.options.id, peer, timeline.number));
  }

  enter(timeline: Timeline, done: Done): void {
    const { options, formation, groups, missingSnapshots, stopError, announce } = this.#context;
    const createClosedError = (): QuorateError => closed(`node ${options.id}`, "unknown", null);
    if (stopError() !== null) return options.clock.endOfTurn(() => done(createClosedError(), undefined));
    const identity = { ...formation.identity, timeline };
    writeIdentityInOrder(options.disk, identity, (error) => {
      if (error !== null || stopError() !== null) return done(error ?? createClosedError(), undefined);
      const { current } = this;
      options.clock.reached?.(timeline.isOpen ? "timeline-opened" : "timeline-entered");
      formation.adopt(identity);
      this.invitation = undefined;
      this.#update();
      announce();
      if (!isSameTimeline(current, timeline) || current.isOpen !== timeline.isOpen)
        for (const [group, replica] of groups.replicas) replica.steer((engine) => obey(engine, group, timeline));
      // Nobody is left to send these snapshots.
      for (const group of missingSnapshots.groups)
        if (findEmptyStart(timeline, group) > 0) missingSnapshots.complete(group);
      done(null, undefined);
    });
  }

  yieldTo(number: number, peer?: number): void {
    const { options, stopError, retire } = this.#context;
    if (stopError() === null) retire(superseded(options.id, peer ?? "arbiter", number));
  }

  describeReplicas(): readonly ReplicaHoldings[] | string {
    const { groups, snapshotReceiver } = this.#context;
    const closedGroup = groups
      .findStored()
      .find(({ group, hasLeft }) => (hasLeft ? groups.findLeftAt(group) < 0 : !groups.replicas.has(group)));
    if (closedGroup !== undefined) return `its replica of group ${closedGroup.group} does not run`;
    const holdings: ReplicaHoldings[] = [];
    for (const [group, replica] of groups.replicas) {
      const { damage, error, halt } = replica.state();
      if (damage.faulty > 0 || damage.abstains) return `its log of group ${group} is damaged`;
      if ((error ?? halt ?? null) !== null) return `its replica of group ${group} has stopped`;
      const { isSettled, ...rest } = replica.holdings;
      holdings.push({ ...rest, group, isSettled: isSettled && !snapshotReceiver.isWriting });
    }
    return holdings;
  }

  describeLeft(): readonly { readonly group: number; readonly slot: number }[] {
    const { groups } = this.#context;
    const left = groups.findStored().filter(({ hasLeft }) => hasLeft);
    return left.map(({ group }) => ({ group, slot: groups.findLeftAt(group) })).filter(({ slot }) => slot >= 0);
  }

  /** Describes each peer that has opened another timeline with the same number. */
  describeRivals(): readonly string[] {
    const { current } = this;
    return [...this.#peers]
      .filter(([, { timeline }]) => timeline.isOpen && timeline.number === current.number && timeline.id !== current.id)
      .map(
        ([node]) =>
          `there are two primaries: node ${node} and node ${this.#context.options.id} were opened by different failovers. ` +
          `Each may have writes that the other lacks. Stop the nodes of one, move their data folders aside, and start them with --join`,
      );
  }

  #adopt({ number, id }: TimelineName): void {
    this.#isAdopting = true;
    this.enter({ ...FIRST_TIMELINE, number, id }, (error) => {
      const end = (): void => {
        this.#isAdopting = false;
        this.#update();
      };
      if (error === null) end();
      else if (error.code !== "CLOSED") this.#context.options.clock.after(ADOPT_RETRY_MS, end);
    });
  }

  #update(): void {
    const mustCompare = [...this.#peers.values()].some(({ timeline }) => timeline.number > 0);
    this.dueMs = mustCompare ? -Infinity : Infinity;
    this.isIdle = !mustCompare && !this.#isEmpty && !this.#isAdopting && this.current.number === 0;
  }
}

/** Rises with each change of the timeline of a node. */
function rankOf({ number, isOpen }: TimelineName): number {
  return 2 * number + Number(isOpen);
}
