/**
 * Distant clients ask for one lock far more often than it can pass on, for longer than their timeout. So the first waiter
 * is always about to give up. The lock must still pass on at nearly its full rate (K14), and no holder may lose it (K12).
 */
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt } from "../workloads/workload.ts";

const RTT_MS = 40;
const HOLD_MS = 20;
const TIMEOUT_MS = 1_000;
const CAPACITY = { callers: 3, ms: 1_000 };
/** Grants count in the last part. */
const FLOOD = { ms: 3_500, lateMs: 2_000, successShareMin: 0.7 };

export async function floodHotLock(run: ScenarioRun, cluster: VirtualCluster): Promise<void> {
  const { world } = run;
  const random = run.random("hot lock");
  const load = random.pick([3, 10]);
  const clients = Array.from({ length: random.pick([1, 4, 16]) }, () => cluster.connect());
  const shape = `${clients.length} clients ask for ${load} times the capacity of one lock`;
  for (const client of clients) world.delay(client, cluster.nodes, RTT_MS / 2);
  const grantsMs: number[] = [];
  const countGrants = (ms: number): number => grantsMs.filter((atMs) => atMs > world.nowMs - ms).length;

  const ask = async (index: number): Promise<void> => {
    const work = (): Promise<void> => {
      grantsMs.push(world.nowMs);
      return world.sleep(HOLD_MS);
    };
    const { lock } = clients[index % clients.length]!;
    const { outcome } = await attempt(() => lock.withLock("hot", work, { timeoutMs: TIMEOUT_MS }));
    if (outcome !== "ok" && outcome !== "not-applied") run.fail("K12", `a holder has lost its lock (${shape})`);
  };

  await Promise.all(clients.map(({ client }) => client.session({ timeoutMs: 0 })));
  const measuredMs = world.nowMs + CAPACITY.ms;
  const repeat = async (_: unknown, index: number): Promise<void> => {
    while (world.nowMs < measuredMs) await ask(index);
  };
  await Promise.all(Array.from({ length: CAPACITY.callers }, repeat));
  const grantsPerMs = countGrants(CAPACITY.ms) / CAPACITY.ms;
  if (grantsPerMs === 0) run.fail("K14", "a lock with few waiters is never granted");

  const calls: Promise<void>[] = [];
  for (const endMs = world.nowMs + FLOOD.ms; world.nowMs < endMs; await world.sleep(1 / (load * grantsPerMs)))
    calls.push(ask(calls.length));
  const [grants, possible] = [countGrants(FLOOD.lateMs), Math.round(grantsPerMs * FLOOD.lateMs)];
  if (grants < FLOOD.successShareMin * possible)
    run.fail("K14", `in the last ${FLOOD.lateMs} ms, ${grants} grants were used, but ${possible} could be (${shape})`);
  await Promise.all(calls);
  await Promise.all(clients.map((client) => client.close()));
  run.hit("overload of one lock");
}
