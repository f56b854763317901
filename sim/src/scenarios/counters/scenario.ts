import { QuorateError } from "@quorate/base";
import { fromReducer, keyed } from "@quorate/machine";
import type { VirtualClient } from "../../virtual/virtual-world.ts";
import { clientFaults, nodeFaults } from "../faults.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";

const counter = keyed(
  fromReducer<number, null, number>({ name: "counter", version: 1, initial: 0, apply: (sum) => [sum + 1, sum + 1] }),
);

/** The least and the greatest value that a counter may have. */
interface Bounds {
  least: number;
  greatest: number;
}

/** Clients increment counters in up to 16 keyed groups, of which each node has only some. */
export const counters: Scenario = {
  name: "counters",
  invariants: { V1: "A counter has every acknowledged increment, and none that was refused or never sent." },
  events: ["increment acknowledged", "increment with an unknown outcome"],
  async run(run) {
    const sizes = run.random("sizes");
    const cluster = await run.startCluster({
      nodes: sizes.pick([3, 4, 5]),
      groups: sizes.pick([2, 4, 16]),
      machines: [counter],
      limits: { checkpointEntries: sizes.pick([10, 1000]) },
    });
    const bounds = new Map(["a", "b", "c", "d", "e"].map((key) => [key, { least: 0, greatest: 0 }]));
    const clients = [cluster.connect(), cluster.connect(), cluster.connect({ staysAtOneNode: true })];
    const endMs = run.world.nowMs + 4000;
    await Promise.all([
      run.disturb({ ms: 4000, faults: { ...nodeFaults(cluster.nodes), ...clientFaults(clients) } }),
      ...clients.map(async (client) => {
        const random = run.random(client.owner);
        while (run.world.nowMs < endMs) {
          await increment(run, client, ...random.pick([...bounds]));
          await run.world.sleep(random.below(100));
        }
      }),
    ]);
    const reader = cluster.connect().keyed(counter);
    for (const [key, { least, greatest }] of bounds) {
      const sum = await reader.at(key).call(null, { timeoutMs: 40_000 });
      if (sum <= least || sum > greatest + 1) run.fail("V1", `${key} is ${sum - 1}, not ${least} to ${greatest}`);
    }
  },
};

async function increment(run: ScenarioRun, client: VirtualClient, key: string, bounds: Bounds): Promise<void> {
  const { least } = bounds;
  bounds.greatest += 1;
  try {
    const sum = await client.keyed(counter).at(key).call(null, { timeoutMs: 1000 });
    if (sum <= least) run.fail("V1", `an increment of ${key} returned ${sum} after ${least} were acknowledged`);
    bounds.least += 1;
    run.hit("increment acknowledged");
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    if (error.outcome === "not-applied") bounds.greatest -= 1;
    else run.hit("increment with an unknown outcome");
  }
}
