import { keyedBits, Purpose } from "../world/facts/keyed-random.ts";
import type { SimulatedGroup } from "../world/simulated-group.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import type { Fault } from "../world/facts/fault.ts";
import { breakConnections } from "./client.ts";
import { cutLinks, cutPower, killNode } from "./effects.ts";
import { scripted } from "./script.ts";
import { undoAll, type FaultDefinition, describeDuration, DO_NOTHING, once, type Undo } from "./strike.ts";

/** Minimum duration of the fault `leader-storm`, in milliseconds. */
const STORM_MS_MIN = 500;

/**
 * After `leaderStorm` has cut off a leader, it waits for a random time before it reconnects the
 * previous leader. This is the maximum of that time, in election timeouts.
 */
const RECONNECT_TIMEOUTS_MAX = 3;

/**
 * Cuts the leader of a group off from all non-voters and most voters, so that only a minority
 * receives its entries. The next leader may not know these entries.
 */
export function cutOff({ operator }: SimulatedGroup, leader: VirtualNode, randomBits: number): Undo {
  const voters = operator.targetVoterIds().filter((voter) => voter !== leader.id);
  const reachedVoterCount = randomBits % Math.max(1, Math.ceil(voters.length / 2));
  const first = (randomBits >>> 8) % Math.max(1, voters.length);
  const reachedVoters = new Set(voters.filter((_, index) => (index + first) % voters.length < reachedVoterCount));
  return cutLinks(
    leader,
    leader.cluster.nodes.filter(({ id }) => id !== leader.id && !reachedVoters.has(id)),
  );
}

/** Waits until a leader sends accept messages, and cuts it off from a majority. */
export const leaderCutOff: FaultDefinition = {
  strike: ({ cluster, group, fault: { randomBits } }) => {
    let heal = DO_NOTHING;
    const disarm = cluster.whenAccepts(group.id, (leader) => {
      heal = cutOff(group, leader, randomBits);
    });
    return () => undoAll(disarm, () => heal())();
  },
  describe: (_names, fault) =>
    `the next leader that sends accepts is cut off from a majority ${describeDuration(fault)}`,
};

/**
 * Cuts off each leader when it sends accept messages, and reconnects it shortly after the next
 * leader was cut off.
 *
 * So several ballots follow each other, and the entries of each reach only a minority. A later
 * leader then finds votes of several ballots in one slot. If leaders were reconnected without a
 * delay, the same few nodes would win every election.
 */
export const leaderStorm: FaultDefinition = {
  strike: ({ cluster, group, fault: { randomBits } }) => {
    let lastCutOff = 0;
    const heals: Undo[] = [];
    let disarm = DO_NOTHING;
    const armForNextLeader = (): void => {
      disarm = cluster.whenAccepts(group.id, (leader) => {
        armForNextLeader();
        if (leader.id === lastCutOff) return;
        lastCutOff = leader.id;
        const bits = keyedBits(randomBits, Purpose.storm, heals.length);
        const reconnectPrevious = heals.at(-1) ?? DO_NOTHING;
        heals.push(once(cutOff(group, leader, bits)));
        cluster.time.after(
          (RECONNECT_TIMEOUTS_MAX * cluster.electionTimeoutMs * (bits >>> 24)) / 256,
          reconnectPrevious,
        );
      });
    };
    armForNextLeader();
    return () => undoAll(disarm, ...heals)();
  },
  durationMs: stormMs,
  describe: (_names, fault) =>
    `each leader that sends accepts is cut off from a majority, until shortly after the next leader is, ${describeDuration({ forMs: stormMs(fault) })}`,
};

/** Returns a duration that is long enough for a few elections. */
function stormMs({ forMs }: Pick<Fault, "forMs">): number {
  return STORM_MS_MIN + 2 * forMs;
}

/** Waits until a leader sends accept messages, and crashes it right afterwards. */
export const leaderCrash: FaultDefinition = {
  strike: ({ cluster, group, fault: { randomBits } }) => {
    let isOver = false;
    let start: Undo = () => undefined;
    const disarm = cluster.whenAccepts(group.id, (leader) => {
      cluster.time.after(randomBits % 4, () => {
        if (isOver) return;
        start = randomBits % 8 < 4 ? cutPower(leader, randomBits) : killNode(leader);
      });
    });
    return () => {
      isOver = true;
      disarm();
      start();
    };
  },
  describe: (_names, fault) =>
    `the next leader that sends accepts dies right after it, and restarts ${describeDuration(fault).replace("for", "after")}`,
};

/**
 * Interval at which {@link leaderOutrun} checks the other nodes and delivers their last heartbeat
 * answers to the cut-off leader again. It is much shorter than the election timeout, so that this
 * leader does not resign.
 */
const OUTRUN_CHECK_MS = 10;
/** A leader hands over only to a node that has answered it recently. */
const HAND_BACK_ATTEMPTS = 5;

/**
 * Keeps a cut-off leader leading while the others elect a new one and overtake it.
 *
 * The next leader that sends accept messages is cut off. The fault delivers old heartbeat answers
 * to it again, so it believes that it still has followers. After an election timeout, the fault also
 * reports to the other nodes that the leader's process refuses connections. So they consider this
 * process dead, and elect another leader. Half of the clients then lose their connections, and find that one.
 *
 * Once another node has applied newer entries and taken a checkpoint, the fault sends it a `fetch`
 * message in the name of the cut-off leader. The node answers with a snapshot of the newer state.
 * Snapshot messages can pass the cut links.
 *
 * When the leader has resigned, its links heal, and the operator hands the leadership back to it. Its log time
 * is ahead of its successor's, which stood still during the election.
 */
export const leaderOutrun: FaultDefinition = {
  strike: scripted((script, { cluster, group: { id: group, operator } }) => {
    const disarm = cluster.whenAccepts(group, (leader) => {
      const { id, process } = leader;
      const others = cluster.nodes.filter((node) => node !== leader);
      const heal = script.untilEnd(undoAll(cutLinks(leader, others), cluster.strayFrames.letSnapshotsPass(id)));
      const handBack = (attempts: number): void => {
        if (attempts === 0 || operator.leader() === leader) return script.end();
        operator.transferTo(id);
        script.after(OUTRUN_CHECK_MS, () => handBack(attempts - 1));
      };
      const electsFromMs = cluster.time.nowMs + cluster.electionTimeoutMs;
      const moveClients = once(() => {
        for (const client of cluster.clients) if (client.address % 2 === 0) breakConnections(cluster, client);
      });
      const checkNodes = (): void => {
        if (leader.process !== process) return;
        if (leader.openBallotIn(group) === 0) {
          heal();
          return handBack(HAND_BACK_ATTEMPTS);
        }
        for (const other of others)
          if (other.replicaOf(group) !== null) cluster.strayFrames.repeatLastAnswer(group, other.id, id);
        if (cluster.time.nowMs >= electsFromMs) helpOthersOvertake(cluster, group, leader, others);
        if (operator.leader() !== leader) moveClients();
        script.after(OUTRUN_CHECK_MS, checkNodes);
      };
      script.after(OUTRUN_CHECK_MS, checkNodes);
    });
    script.untilEnd(disarm);
  }),
  durationMs: stormMs,
  describe: (_names, fault) =>
    `the next leader that sends accepts is cut off but still believes that it leads, receives a snapshot of newer state, and leads again, ${describeDuration({ forMs: stormMs(fault) })}`,
};

/**
 * One step of {@link leaderOutrun}: makes the other nodes elect a leader, take a checkpoint and send it.
 */
function helpOthersOvertake(
  { peers, strayFrames }: VirtualCluster,
  group: number,
  leader: VirtualNode,
  others: readonly VirtualNode[],
): void {
  const { openBallot, appliedTo } = leader.replicaOf(group)!.state();
  // The others have overtaken this leader once they have applied two more slots: the first no-op of
  // the next leader, and one batch.
  const overtakenAt = appliedTo + 2;
  const isLed = others.some((node) => node.openBallotIn(group) > openBallot);
  for (const other of others) {
    const { id, process } = other;
    const replica = other.replicaOf(group);
    if (process === null || replica === null) continue;
    const state = replica.state();
    process.enter(() => {
      if (!isLed) peers.refuse(id, leader.id);
      else if (state.checkpointTo >= overtakenAt)
        peers.inject(leader.id, id, strayFrames.createFetchRequest(leader.id, group));
      // Requesting a snapshot, as for a backup, makes the node take a checkpoint.
      else if (state.appliedTo >= overtakenAt) replica.snapshot(0, 0, state.revision, () => undefined);
    });
  }
}
