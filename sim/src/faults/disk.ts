import type { WorldConfig } from "../world/facts/config.ts";
import type { Fault } from "../world/facts/fault.ts";
import { keyedBits, Purpose } from "../world/facts/keyed-random.ts";
import type { SpaceShortage } from "../world/faulty-disk.ts";
import { REPAIR_AFTER_MS } from "../world/node-options.ts";
import { cutOffOnceOpened } from "./partition.ts";
import {
  type FaultDefinition,
  type FaultTargets,
  describeDuration,
  DO_NOTHING,
  MISSED,
  undoAll,
  type Undo,
} from "./strike.ts";

/** Gives half of the seeds slow disks. */
export function slowDisksOf(seed: number): Pick<WorldConfig, "slowDiskShare"> {
  const slowDiskShare = [0, 0, 0.05, 0.2][keyedBits(seed, Purpose.diskTail, 0) % 4]!;
  return slowDiskShare === 0 ? {} : { slowDiskShare };
}

/** Stalls a disk: no operation completes. */
export const diskStall: FaultDefinition = {
  strike: ({ node }) => node.disk.stall(),
  describe: ({ node }, fault) => `the disk of ${node} completes no operation ${describeDuration(fault)}`,
};

/** The free space that a `disk-full` fault may leave, in bytes. */
const FREE_BYTES = [0, 1024, 8 * 1024, 64 * 1024] as const;

/** Suffix of the name of a file that a node is receiving from another one. */
const RECEIVED_SUFFIX = ".part";

/**
 * The disks that a `disk-full` fault may fill. Often no node receives a snapshot while the fault is
 * active, so this choice comes twice.
 */
const FILLED_DISKS = ["receiver", "target", "receiver", "all"] as const;

/**
 * Leaves little or no free space on one disk or on all disks. The fault may also wait until a node
 * receives a snapshot, and fill the disk of this node then. Half of the time, overwriting existing
 * data needs free space too, as on a copy-on-write file system.
 */
export const diskFull: FaultDefinition = {
  strike: ({ cluster, node, fault }) => {
    const { disks, shortage } = readShortage(fault);
    if (disks === "target") return node.disk.fill(shortage);
    if (disks === "all") return undoAll(...cluster.nodes.map((each) => each.disk.fill(shortage)));
    let free: Undo = DO_NOTHING;
    const disarm = cluster.whenDiskOperates(
      (_who, { kind, path }) => kind === "write" && path.endsWith(RECEIVED_SUFFIX),
      (who) => {
        cluster.coverage.hit("disk full while a snapshot arrived");
        free = who.disk.fill(shortage);
      },
    );
    return () => {
      disarm();
      free();
    };
  },
  describe: ({ node }, fault) => {
    const { disks, shortage } = readShortage(fault);
    const where = {
      target: `the disk of ${node}`,
      receiver: "the disk of the next node that receives a snapshot",
      all: "each disk",
    }[disks];
    const space = shortage.freeBytes === 0 ? "no free space" : `only ${shortage.freeBytes} bytes of free space`;
    const overwriting = shortage.copiesOnWrite ? ", and even overwriting needs some" : "";
    return `${where} has ${space} ${describeDuration(fault)}${overwriting}`;
  },
};

function readShortage({ randomBits }: Fault): {
  readonly disks: (typeof FILLED_DISKS)[number];
  readonly shortage: SpaceShortage;
} {
  return {
    disks: FILLED_DISKS[(randomBits >>> 4) % FILLED_DISKS.length]!,
    shortage: { freeBytes: FREE_BYTES[(randomBits >>> 1) % FREE_BYTES.length]!, copiesOnWrite: randomBits % 2 === 1 },
  };
}

/**
 * Makes one sync fail. Half of the time this is the next sync of a given node, usually of its log.
 * Otherwise it is the next sync of a snapshot, on any node.
 */
export const diskError: FaultDefinition = {
  strike: ({ cluster, node, fault: { randomBits } }) => {
    if (!isForSnapshot(randomBits)) return node.supervisor.failSync(() => true);
    const isSnapshot = (path: string): boolean => path.startsWith("snapshot/");
    return cluster.whenDiskOperates(
      (_who, { kind, path }) => kind === "sync" && isSnapshot(path),
      (who) => {
        who.supervisor.failSync(isSnapshot);
      },
    );
  },
  describe: ({ node }, { randomBits }) =>
    isForSnapshot(randomBits) ? "the next sync of a snapshot fails, on any node" : `the next sync of ${node} fails`,
};

function isForSnapshot(randomBits: number): boolean {
  return randomBits % 2 === 1;
}

/**
 * Creates a fault that damages data on a disk. Afterwards the node restarts and reads the damaged
 * data. If chosen entries could get lost, the fault does nothing.
 */
function createDamageFault(what: string, strike: (hit: FaultTargets) => void): FaultDefinition {
  return {
    strike: (hit) => {
      const { cluster, node } = hit;
      const wasLost = cluster.dataLossGuard.isLost(node.id, node.incarnation);
      if (!cluster.dataLossGuard.tryLose(node)) return MISSED;
      strike(hit);
      // A node that is down has no write to spoil. Nobody would repair or replace its intact disk.
      if (!wasLost && !node.supervisor.hasDamage) cluster.dataLossGuard.repaired(node);
      return () => {
        node.kill();
        node.supervisor.start();
      };
    },
    describe: ({ node }, fault) => `${what} ${node}, which restarts ${describeDuration(fault).replace("for", "after")}`,
  };
}

/**
 * Leaves a process without file descriptors: it cannot open, create or rename files, and refuses
 * connections.
 */
export const descriptorShortage: FaultDefinition = {
  strike: ({ node }) => node.disk.lackDescriptors(),
  describe: ({ node }, fault) => `${node} has no file descriptor left ${describeDuration(fault)}`,
};

/** Makes a synced block unreadable. */
export const readError: FaultDefinition = createDamageFault(
  "a block becomes unreadable on the disk of",
  ({ node, fault }) => node.supervisor.spoilBlock(fault.randomBits),
);

/** Flips bits in synced data. */
export const bitRot: FaultDefinition = createDamageFault("bits rot on the disk of", ({ node, fault }) =>
  node.supervisor.flipSyncedBits(fault.randomBits),
);

/** Loses the next write to the log, although its sync succeeds. */
export const lostWrite: FaultDefinition = createDamageFault("a write is lost on the disk of", ({ node, fault }) =>
  node.supervisor.spoilWrite("lost", fault.randomBits),
);

/** Puts the next write to the log at a wrong position, although its sync succeeds. */
export const misdirectedWrite: FaultDefinition = createDamageFault(
  "a write lands in the wrong place on the disk of",
  (hit) => hit.node.supervisor.spoilWrite("misdirected", hit.fault.randomBits),
);

/** Time in which the new disk opens a group, and controllers replace the replicas of the lost one. */
const REPLACEMENT_MS = 4 * REPAIR_AFTER_MS;

function isCutOffAfterWipe({ randomBits }: Pick<Fault, "randomBits">): boolean {
  return randomBits % 2 === 1;
}

/** Replaces a disk by an empty one. Does nothing if chosen entries could get lost. */
export const wipe: FaultDefinition = {
  strike: ({ cluster, node, fault }) => {
    if (!cluster.dataLossGuard.tryLose(node)) return MISSED;
    node.supervisor.wipe();
    if (!isCutOffAfterWipe(fault)) return () => node.supervisor.start();
    node.supervisor.start();
    return cutOffOnceOpened(node, cluster.groups.slice(1));
  },
  durationMs: (fault) => fault.forMs + (isCutOffAfterWipe(fault) ? REPLACEMENT_MS : 0),
  describe: ({ node }, fault) =>
    isCutOffAfterWipe(fault)
      ? `${node} loses its disk, starts with an empty one, and is cut off as soon as it opens a keyed group`
      : `${node} loses its disk, and starts with an empty one ${describeDuration(fault).replace("for", "after")}`,
};

/**
 * A copy is put back at least this long after it was made. Earlier, the other nodes have rarely
 * recorded that the disk contains more than the copy.
 */
const PEERS_INFORMED_MS = 1000;

/**
 * Copies the disk of a node. When the fault ends, this old copy replaces the disk.
 *
 * The copy is put back only if the other voters can recognize that it is old, and if no chosen
 * entries could get lost. Otherwise, the copy is kept. The next `old-copy` fault of this node then
 * first tries to put the kept copy back. If this is still not allowed, the fault makes a new copy.
 * Once the cluster heals, no disk is replaced any more.
 */
export const oldCopy: FaultDefinition = {
  strike: ({ cluster, node }) => {
    node.supervisor.swapCopy();
    return () => {
      if (cluster.world.areFaultsActive) node.supervisor.putBackCopy();
    };
  },
  durationMs: ({ forMs }) => PEERS_INFORMED_MS + forMs,
  describe: ({ node }, { forMs }) =>
    `the disk of ${node} is copied, and the copy is put back ${describeDuration({ forMs: PEERS_INFORMED_MS + forMs }).replace("for", "after")}`,
};
