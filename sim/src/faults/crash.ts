import type { DiskOperation } from "@quorate/log";
import type { ClientMachine } from "../world/virtual-world.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import type { Fault } from "../world/facts/fault.ts";
import { cutPower, killNode, pauseProcess, shutDownNode } from "./effects.ts";
import { undoAll, type FaultDefinition, describeDuration, DO_NOTHING, type Undo } from "./strike.ts";

const LOG_FOLDER = "wal/";
/** Approximate time that a disk takes to create a file. */
const FILE_CREATION_MS = 6;
/** Approximate time that a disk takes to write and sync one write unit of the log. */
const UNIT_WRITE_MS = 2;
/**
 * If a process gets little processor time, some turns of its event loop last at least
 * `LONG_TURN_MS_MIN`. A random time of up to `LONG_TURN_MS_SPREAD` is added.
 */
const LONG_TURN_MS_MIN = 10;
const LONG_TURN_MS_SPREAD = 200;

/**
 * Gives a process little processor time: it stops repeatedly, as if some turns of its event loop
 * took very long.
 */
export function starveProcess(
  { time }: VirtualCluster,
  { process }: VirtualNode | ClientMachine,
  randomBits: number,
): Undo {
  if (process === null) return DO_NOTHING;
  const longTurnMs = LONG_TURN_MS_MIN + (randomBits % LONG_TURN_MS_SPREAD);
  const betweenTurnsMs = 1 + ((randomBits >>> 8) % 20);
  let isOver = false;
  let isInLongTurn = false;
  const beginLongTurn = (): void => {
    if (isOver) return;
    isInLongTurn = true;
    process.stop();
    time.after(longTurnMs, endLongTurn);
  };
  const endLongTurn = (): void => {
    if (!isInLongTurn) return;
    isInLongTurn = false;
    process.resume();
    time.after(betweenTurnsMs, beginLongTurn);
  };
  beginLongTurn();
  return () => {
    isOver = true;
    endLongTurn();
  };
}

/** Makes some turns of a node's event loop take too long. */
export const starve: FaultDefinition = {
  strike: ({ cluster, node, fault: { randomBits } }) => starveProcess(cluster, node, randomBits),
  describe: ({ node }, fault) => `${node} gets little processor time ${describeDuration(fault)}`,
};

/** Stops a process while its clocks continue. */
export const pause: FaultDefinition = {
  strike: ({ cluster, node }) => pauseProcess(cluster, node),
  describe: ({ node }, fault) => `${node} stops ${describeDuration(fault)}`,
};

/**
 * Puts a machine to sleep, which stops its monotonic clock. In one case out of four it is the
 * machine of a client, otherwise that of a node.
 */
export const sleep: FaultDefinition = {
  strike: ({ cluster, node, client, fault }) => {
    if (hitsClientMachine(fault)) {
      const { process } = client;
      process.clocks.sleep();
      return undoAll(() => process.clocks.wake(), pauseProcess(cluster, client));
    }
    if (node.process !== null) node.clocks.sleep();
    return undoAll(() => node.clocks.wake(), pauseProcess(cluster, node));
  },
  describe: ({ node, client }, fault) =>
    `the machine of ${hitsClientMachine(fault) ? client : node} sleeps ${describeDuration(fault)}`,
};

function hitsClientMachine({ randomBits }: Fault): boolean {
  return randomBits % 4 === 0;
}

/** Kills a node, or one time in four shuts it down. */
export const kill: FaultDefinition = {
  strike: ({ node, fault }) => (isOrderly(fault) ? shutDownNode(node) : killNode(node)),
  describe: ({ node }, fault) =>
    `${node} ${isOrderly(fault) ? "shuts down" : "is killed"}, and restarts ${describeDuration(fault).replace("for", "after")}`,
};

function isOrderly({ randomBits }: Fault): boolean {
  return (randomBits >>> 8) % 4 === 3;
}

/**
 * Cuts the power of a machine. Each unsynced sector is kept, lost, or only partly written. Three
 * times out of four, the power fails while the machine writes its log. A power loss at a random
 * moment would rarely hit a write.
 */
export const powerLoss: FaultDefinition = {
  strike: ({ cluster, config, node, fault: { randomBits } }) => {
    if (!isDuringWrite(randomBits)) return cutPower(node, randomBits);
    // Most writes have only one sector, which is seldom torn.
    const bytesMin = randomBits % 4 === 1 ? 0 : (config.valueBytes ?? 0);
    const isSuchWrite = (writer: VirtualNode, operation: DiskOperation): boolean =>
      writer === node && isLogWrite(operation) && operation.bytes >= bytesMin;
    return losePowerDuring(cluster, isSuchWrite, UNIT_WRITE_MS, randomBits);
  },
  describe: ({ node }, fault) =>
    isDuringWrite(fault.randomBits)
      ? `${node} loses power while it writes its log, and restarts ${describeDuration(fault).replace("for", "after")}`
      : `${node} loses power ${describeDuration(fault)}`,
};

export function isLogWrite({ kind, path }: DiskOperation): boolean {
  return kind === "write" && path.startsWith(LOG_FOLDER);
}

function isDuringWrite(randomBits: number): boolean {
  return randomBits % 4 !== 0;
}

/**
 * Waits until a node creates a log segment or a snapshot file, and cuts the power of its machine at
 * that moment or a few milliseconds later.
 */
export const fileCrash: FaultDefinition = {
  strike: ({ cluster, fault: { randomBits } }) => {
    const folder = folderOf(randomBits);
    const isFileCreation = (_who: VirtualNode, { kind, path }: DiskOperation): boolean =>
      kind === "create" && path.startsWith(folder);
    return losePowerDuring(cluster, isFileCreation, FILE_CREATION_MS, randomBits, () =>
      cluster.coverage.hit("power lost while a file was created"),
    );
  },
  describe: (_names, fault) =>
    `the next node that creates a file in ${folderOf(fault.randomBits)} loses power while it does so, and restarts ${describeDuration(fault).replace("for", "after")}`,
};

function folderOf(randomBits: number): string {
  return randomBits % 2 === 0 ? LOG_FOLDER : "snapshot/";
}

/** Cuts the power of a machine within `withinMs` after its disk begins a matching operation. */
function losePowerDuring(
  cluster: VirtualCluster,
  matches: (node: VirtualNode, operation: DiskOperation) => boolean,
  withinMs: number,
  randomBits: number,
  onPowerLost: () => void = DO_NOTHING,
): Undo {
  let isOver = false;
  let start: Undo = DO_NOTHING;
  const disarm = cluster.whenDiskOperates(matches, (node) => {
    cluster.time.after((withinMs * ((randomBits >>> 4) % 64)) / 64, () => {
      if (isOver) return;
      onPowerLost();
      start = cutPower(node, randomBits);
    });
  });
  return () => {
    isOver = true;
    disarm();
    start();
  };
}

/** Cuts the power of all machines at the same time. */
export const blackout: FaultDefinition = {
  strike: ({ cluster, fault }) => undoAll(...cluster.nodes.map((node) => cutPower(node, fault.randomBits))),
  describe: (_names, fault) => `all nodes lose power ${describeDuration(fault)}`,
};
