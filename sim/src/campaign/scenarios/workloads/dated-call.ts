import { QuorateError } from "@quorate/base";
import { WRONG_MS } from "@quorate/cluster";
import { findWallSpreadMs } from "../../../world/machine-clocks.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import { attempt, type Tried } from "./workload.ts";

/** The leader of a group without a date compares the clocks each second. Faults may delay that. */
const NOTICE_MS = 5_000;

/** Like `attempt`, for a call that needs the date. A new group has none until the clocks of its nodes agree. */
export async function attemptDated<T>(cluster: VirtualCluster, call: () => Promise<T>): Promise<Tried<T>> {
  const sinceMs = cluster.world.time.trueMs - NOTICE_MS;
  try {
    return await attempt(call);
  } catch (error) {
    if (!(error instanceof QuorateError) || error.reason !== "date-unknown") throw error;
    const clocks = cluster.nodes.map((node) => node.clocks);
    if (findWallSpreadMs(clocks, sinceMs, cluster.world.time.trueMs) <= WRONG_MS) throw error;
    return { outcome: "not-applied" };
  }
}
