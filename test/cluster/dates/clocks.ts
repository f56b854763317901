/** The wall clocks of other nodes, as node 1 reads them. */
import { pause } from "@quorate/client";
import { WALL_CLOCK_TOPIC, wallClockCodec } from "../../../packages/cluster/src/dates/majority-clock.ts";
import { failure, fakeCluster, fakeNode } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

/** @param aheadMs - by node: how far its clock is ahead of that of node 1. A node without an entry is down. */
export function startClocks(aheadMs: Record<number, number> = { 2: 0, 3: 0 }, delayMs: Record<number, number> = {}) {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  cluster.on[WALL_CLOCK_TOPIC] = async ({ at }) => {
    if (at in delayMs) await pause(clock, delayMs[at]!);
    return at in aheadMs ? wallClockCodec.encode(clock.wallMs() + aheadMs[at]!) : failure("NO_REPLICA");
  };
  const context = fakeNode(clock, cluster);
  return { clock, cluster, warnings: context.warnings, aheadMs, context };
}
