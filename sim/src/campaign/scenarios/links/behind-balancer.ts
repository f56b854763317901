import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import { Caller, ledger } from "../overload/caller.ts";
import type { ScenarioRun } from "../scenario.ts";

/** Only a holder whose connection and whose next dial both lead to the failed node is in danger: one in nine. */
const BALANCED_HOLDERS = 24;
const DIRECT_HOLDERS = 3;
/** The holders begin one after the other within this time, so that their renewals are spread. */
const RENEWAL_MS = 3_300;
/** Longer than a session lives. */
const OUTAGE_MS = 12_000;
const CALL_GAP_MS = 500;

/** Each returns the function that ends it. */
const FAILURES: readonly ((cluster: VirtualCluster, node: VirtualNode) => () => void | Promise<void>)[] = [
  (_, node) => {
    node.losePower();
    return () => node.start();
  },
  ({ world }, node) => world.isolate(node),
  (cluster, node) => cluster.world.cut(node, cluster.others(node)),
];

/** One node fails. Clients behind a balancer must keep their locks, as those with the nodes' addresses do (K16). */
export async function holdBehindBalancer(run: ScenarioRun, cluster: VirtualCluster): Promise<void> {
  const { world } = run;
  const random = run.random("balancer");
  const policy = random.pick(["round-robin", "random"] as const);
  const { endpoint } = world.addBalancer(cluster.nodes, { policy, checkMs: random.pick([2_000, 5_000]) });
  const holders: Caller[] = [];
  for (let id = 0; id < DIRECT_HOLDERS + BALANCED_HOLDERS; id++) {
    const isDirect = id < DIRECT_HOLDERS;
    const client = cluster.connect(isDirect ? {} : { endpoints: [endpoint], staysAtEndpoints: true });
    const holder = new Caller(run, client, id, isDirect ? "direct" : "balanced", 0);
    holders.push(holder);
    await holder.hold();
    await world.sleep(RENEWAL_MS / (DIRECT_HOLDERS + BALANCED_HOLDERS));
  }
  const leader = await cluster.leader();
  const failed = random.pick([leader, random.pick(cluster.others(leader))]);
  const recover = random.pick(FAILURES)(cluster, failed);
  // The others stay idle, so that only a renewal tells them of the failure.
  const callers = holders.slice(0, 2 * DIRECT_HOLDERS);
  for (const endMs = world.nowMs + OUTAGE_MS; world.nowMs < endMs; await world.sleep(CALL_GAP_MS))
    for (const caller of callers) caller.begin();
  await eventually(world, "K16", () =>
    callers.some(({ calls }) => calls.some(({ outcome }) => outcome === null)) ? "a call does not end" : "",
  );
  await recover();
  const state = await cluster.connect().machine(ledger).read(null, PATIENT);
  for (const holder of holders) {
    if (holder.loss !== "") run.fail("K16", `${holder.name} has lost ${holder.loss} after node ${failed.id} failed`);
    for (const [index, { outcome }] of holder.calls.entries())
      if (outcome !== "ok") run.fail("K16", `call ${index} of ${holder.name} failed as ${outcome}`);
    holder.verify(state);
  }
}
