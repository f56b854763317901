import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { Caller } from "../overload/caller.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt } from "../workloads/workload.ts";

const VALUE = new Uint8Array(60_000);

/** A client with a lock writes and reads a value that travels for longer than a session lives (K17). */
export async function sendOverSlowClientLink(run: ScenarioRun, cluster: VirtualCluster): Promise<void> {
  const random = run.random("slow link");
  const holder = new Caller(run, cluster.connect({ staysAtOneNode: random.below(2) === 0 }), 0, "slow", 0);
  const { client } = holder;
  await holder.hold();
  const travelMs = random.pick([12_000, 20_000]);
  const speedUp = cluster.network.limitBandwidth(client.address, VALUE.length / travelMs);
  await expectOneTrip(run, "the put", travelMs, (timeoutMs) => client.kv.put("large", VALUE, { timeoutMs }));
  await expectOneTrip(run, "the get", travelMs, (timeoutMs) => client.kv.get("large", { timeoutMs }));
  if (holder.loss !== "") run.fail("K17", `${holder.name} has lost ${holder.loss}`);
  speedUp();
}

/** A follower relays a value that travels to the leader for longer than a link between nodes may be silent (K17). */
export async function sendOverSlowRelay(run: ScenarioRun, cluster: VirtualCluster): Promise<void> {
  const random = run.random("slow relay");
  const leader = await cluster.leader();
  const relay = random.pick(cluster.others(leader));
  const client: VirtualClient = cluster.connect({ endpoints: [relay.endpoint], staysAtEndpoints: true });
  await client.kv.put("small", "");
  const travelMs = 5_500 + random.below(1_000);
  const speedUp = cluster.network.limitDirection(relay.address, leader.address, VALUE.length / travelMs);
  await expectOneTrip(run, "the relayed put", travelMs, (timeoutMs) => client.kv.put("large", VALUE, { timeoutMs }));
  speedUp();
}

async function expectOneTrip(
  run: ScenarioRun,
  what: string,
  travelMs: number,
  call: (timeoutMs: number) => Promise<unknown>,
): Promise<void> {
  const timeoutMs = travelMs + 900;
  const { outcome } = await attempt(() => call(timeoutMs));
  if (outcome !== "ok") run.fail("K17", `${what} needs ${travelMs} ms, but has not succeeded within ${timeoutMs} ms`);
}
