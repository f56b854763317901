/** The wall clocks of other nodes, as node 1 reads them. */
import { WALL_CLOCK_TOPIC, wallClockCodec } from "../../../packages/cluster/src/dates/majority-clock.ts";
import { delay } from "../../../packages/cluster/src/runtime/timers.ts";
import { bugs, failure, fakeCluster, TestClock } from "../fakes.ts";

/** @param aheadMs - by node: how far its clock is ahead of that of node 1. A node without an entry is down. */
export function startClocks(aheadMs: Record<number, number> = { 2: 0, 3: 0 }, delayMs: Record<number, number> = {}) {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const warnings: string[] = [];
  cluster.on[WALL_CLOCK_TOPIC] = async ({ at }) => {
    if (at in delayMs) await delay(clock, delayMs[at]!);
    return at in aheadMs ? wallClockCodec.encode(clock.wallMs() + aheadMs[at]!) : failure("NO_REPLICA");
  };
  const context = {
    bugs,
    node: 1,
    clock,
    ask: cluster.ask,
    warn: (_kind: string, what: string) => void warnings.push(what),
  };
  return { clock, cluster, warnings, aheadMs, context };
}
