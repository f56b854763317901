import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** The settings of the measurement, which are sent to the process that runs the node. */
export interface SnapshotOrder {
  readonly folder: string;
  readonly keys: number;
  readonly valueBytes: number;
}

/** Write rate and delays of the event loop, in one phase of the measurement. */
export interface LoopStall {
  readonly writesPerSecond: number;
  /**
   * The longest time between two runs of a 1 ms timer. It includes the time in which other
   * processes ran.
   */
  readonly stallMs: number;
  /**
   * The longest turn of the event loop, in processor time of the main thread. It includes garbage
   * collections that pause the thread, but not the time in which other processes ran.
   */
  readonly turnCpuMs: number;
}

/** How a snapshot affects writes and the event loop of its node. */
export interface SnapshotStall {
  readonly keys: number;
  readonly valueBytes: number;
  readonly snapshotMs: number;
  readonly before: LoopStall;
  readonly during: LoopStall;
  /**
   * The phase after the snapshot. In this phase, the garbage collector frees the memory that the
   * snapshot needed.
   */
  readonly after: LoopStall;
}

/**
 * Fills a node in a separate process with keys. Then takes a snapshot of this node, while writes
 * continue.
 */
export async function snapshotStall(folder: string, keys: number, valueBytes: number): Promise<SnapshotStall> {
  const nodeFolder = mkdtempSync(join(folder, "snapshot-stall-"));
  try {
    const child = fork(fileURLToPath(new URL("snapshot-node.ts", import.meta.url)), { execArgv: ["--import", "tsx"] });
    const exited = once(child, "exit");
    const measured = once(child, "message") as Promise<[SnapshotStall]>;
    const order: SnapshotOrder = { folder: nodeFolder, keys, valueBytes };
    child.send(order);
    const failed = exited.then(([code]) => Promise.reject(new Error(`the node ended with exit code ${String(code)}`)));
    const [stall] = await Promise.race([measured, failed as Promise<never>]);
    await exited;
    return stall;
  } finally {
    rmSync(nodeFolder, { recursive: true });
  }
}
