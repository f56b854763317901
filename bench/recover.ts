import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

import { connect, createNode, freePorts, type NodeLimits, startTestCluster } from "quorate";
import { bytesIn } from "./folder-size.ts";
import { LocalWriter } from "./local-writer.ts";

/** How long a node takes to recover its data when it restarts. */
export interface RecoverTime {
  readonly checkpoints: "as by default" | "none";
  readonly logBytes: number;
  readonly snapshotBytes: number;
  /**
   * Milliseconds from the start of the process until it answers a linearizable read of the key that
   * was written last.
   */
  readonly recoverMs: number;
  /** Processor time that the process used until this answer. */
  readonly cpuMs: number;
}

/** With these limits, a node takes no checkpoint, neither at its end nor because its log is long. */
const NO_CHECKPOINTS: Partial<NodeLimits> = {
  checkpointEntries: 1e12,
  checkpointBytes: 1e15,
  logBytesMax: 1e15,
  replayBytesMax: 1e15,
  closeMsMax: 0,
};
const COMMANDS_PER_BATCH = 16;
const PUTS_IN_FLIGHT = 512;
const CLUSTER = "bench";
const TICKS_PER_SECOND = 100;

/**
 * Measures how long a node takes to recover, first with the default checkpoints, and then without
 * checkpoints. Each time, a node stores `writes` values under `keys` different keys, in batches of
 * 16 commands. Then it is closed, and started again as a separate process.
 */
export async function recoverTimes(
  folder: string,
  writes: number,
  keys: number,
  valueBytes: number,
): Promise<readonly RecoverTime[]> {
  const times: RecoverTime[] = [];
  for (const checkpoints of ["as by default", "none"] as const) {
    const data = mkdtempSync(join(folder, "recover-"));
    try {
      const limits = { batchCommandsMax: COMMANDS_PER_BATCH, ...(checkpoints === "none" ? NO_CHECKPOINTS : {}) };
      await fill(join(data, "1"), limits, writes, keys, valueBytes);
      const logBytes = bytesIn(join(data, "1", "wal"));
      const snapshotBytes = bytesIn(join(data, "1", "snapshot"));
      if (checkpoints === "none" && snapshotBytes > 0)
        throw new Error("the node took a checkpoint. Add the limit that caused it to NO_CHECKPOINTS");
      times.push({ checkpoints, logBytes, snapshotBytes, ...(await restart(data, limits, writes, keys)) });
    } finally {
      rmSync(data, { recursive: true });
    }
  }
  return times;
}

async function fill(
  data: string,
  limits: Partial<NodeLimits>,
  writes: number,
  keys: number,
  valueBytes: number,
): Promise<void> {
  const [port] = await freePorts(1);
  const node = await createNode({
    cluster: CLUSTER,
    id: 1,
    data,
    peers: new Map([[1, `127.0.0.1:${port}`]]),
    limits,
    onError: (error) => {
      // With `NO_CHECKPOINTS`, the node reports that it has taken no last checkpoint.
      if (error.code !== "CLOSED") process.stderr.write(`${error.message}\n`);
    },
  });
  const writer = await LocalWriter.open(node.replica, PUTS_IN_FLIGHT);
  await writer.write(writes - 1, (put) => `key-${put % keys}`, new Uint8Array(valueBytes).fill(120));
  await writer.write(1, () => "last", new TextEncoder().encode(String(writes)));
  await node.close();
}

async function restart(
  data: string,
  limits: Partial<NodeLimits>,
  writes: number,
  keys: number,
): Promise<Pick<RecoverTime, "recoverMs" | "cpuMs">> {
  const startedMs = performance.now();
  const cluster = await startTestCluster({ nodes: 1, data, cluster: CLUSTER, limits });
  const quorate = connect(cluster.endpoints);
  try {
    const last = await quorate.kv.get("last", { timeoutMs: 120_000 });
    const recoverMs = Math.round(performance.now() - startedMs);
    const cpuMs = cpuMsOf(cluster.pid(1));
    const { count } = await quorate.kv.count({ from: "" });
    // The last write has a key of its own.
    if (last?.text !== String(writes) || count !== Math.min(keys, writes - 1) + 1)
      throw new Error(`it recovered ${count} keys, and ${last?.text ?? "nothing"} as the last write`);
    return { recoverMs, cpuMs };
  } finally {
    await quorate.close();
    // The data is not needed any more, so the node need not save it.
    await cluster.kill(1);
    await cluster.stop();
  }
}

/**
 * Returns the processor time of a process in milliseconds. It is the sum of fields 14 and 15 in
 * /proc/PID/stat, in clock ticks (proc(5)). Field 2, the program name in brackets, may contain
 * spaces, so we split only the text after it.
 */
function cpuMsOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return ((Number(fields[11]) + Number(fields[12])) * 1_000) / TICKS_PER_SECOND;
}
